package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http/httptrace"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/storage"
)

// JoinerOptions configure a Joiner.
type JoinerOptions struct {
	Request  AdmissionRequest // how this node wants to be recorded
	Log      *slog.Logger
	Raft     *consensus.Node
	Peers    *mesh.Peers
	Calls    *trust.CallClient
	Keyring  *trust.Keyring
	Admitter *Admitter // used directly while this node is the only member, or the leader
}

// Joiner asks the cluster to record this node: first as a member, and later with new addresses or labels.
type Joiner struct {
	JoinerOptions
	Changed loop.Topic // notified when Status changes

	// turn selects the member to ask, modulo their number. It starts at a random value, so that repeated joins do not always
	// ask the same lagging member first. The field needs no lock, because only RequestJoin's goroutine uses it.
	turn uint

	mu     sync.Mutex
	labels map[string]string
	status JoinStatus
	asked  bool   // a member received the request, and may have accepted it without responding
	logged string // the last refusal that was logged
}

// JoinStatus is the progress of a join.
type JoinStatus struct {
	Joining  bool  // this data directory has never been admitted, and the node is asking for that
	Accepted bool  // a member has confirmed the admission
	Refused  error // why the cluster refuses this node, or nil
}

// NewJoiner returns a Joiner. joining is true if the data directory has never been admitted.
func NewJoiner(o JoinerOptions, joining bool) *Joiner {
	return &Joiner{JoinerOptions: o, turn: rand.Uint(), labels: o.Request.Node.Labels, status: JoinStatus{Joining: joining}}
}

// Status returns the progress of this node's join.
func (j *Joiner) Status() JoinStatus {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.status
}

// SetLabels changes this node's labels. The next RequestJoin tells the cluster.
func (j *Joiner) SetLabels(labels map[string]string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.labels = labels
}

// Stop keeps a node that has been admitted, or is leaving the cluster, from asking to be admitted again.
func (j *Joiner) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.status.Joining = false
}

// RequestJoin asks a member to record this node, its new address or its new labels, unless the state already has them.
// It is idempotent. Call it from one goroutine.
func (j *Joiner) RequestJoin(ctx context.Context) {
	r := j.Request
	self := j.entry()
	j.mu.Lock()
	r.Node.Labels = j.labels
	j.status.Joining = j.status.Joining && self == nil
	joining := j.status.Joining
	accepted := j.status.Accepted
	j.mu.Unlock()
	r.Member = !joining
	switch {
	case self == nil && (accepted || (!joining && !j.Peers.SelfMoved())):
		return // the view has not caught up yet, or this node was removed
	case self != nil && self.IsAt(r.Node) && maps.Equal(self.Labels, r.Node.Labels):
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	// The others would forward the request to the leader, and may know only its former address.
	if self != nil && (len(j.Peers.List()) == 0 || j.Raft.Leads()) {
		_, err := j.Admitter.Admit(ctx, r)
		j.recordResponse(err)
		return
	}
	j.recordResponse(j.askAny(ctx, r))
}

// entry returns this node's entry in the state, or nil if it is not a member.
func (j *Joiner) entry() *state.Node {
	return j.Raft.View().Member(j.Request.Node.Name, j.Request.Node.DataDirID)
}

// askAny sends the request to one member after another until one responds. A member that hangs or has no leader may use up
// the whole timeout, so the next call continues with the member after that one.
func (j *Joiner) askAny(ctx context.Context, r AdmissionRequest) error {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { j.setAsked(true) },
	})
	err := errors.New("no other member is known")
	members := j.Peers.List()
	for range members {
		member := j.nextMember(members)
		err = j.Calls.Call(ctx, member.Address, "join", r, nil)
		var refused *trust.CallError
		if err == nil || errors.As(err, &refused) {
			j.setAsked(err == nil)
			return err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// nextMember advances the turn and returns the member to ask. The list must not be empty.
func (j *Joiner) nextMember(members []storage.Peer) storage.Peer {
	j.turn++
	return members[j.turn%uint(len(members))]
}

func (j *Joiner) setAsked(asked bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.asked = asked
}

// MayBeAdmitted reports whether the cluster has admitted this node, or may have.
func (j *Joiner) MayBeAdmitted() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.asked || j.status.Accepted || j.entry() != nil
}

// recordResponse records a member's response to a join request.
func (j *Joiner) recordResponse(err error) {
	var refused *trust.CallError
	if err != nil && (!errors.As(err, &refused) || refused.Unwrap() == nil) {
		j.Log.Debug("join request failed", "error", err)
		return
	}
	j.mu.Lock()
	j.status.Accepted = j.status.Accepted || err == nil
	j.status.Refused = err
	if err != nil && err.Error() != j.logged {
		j.logged = err.Error()
		j.Log.Warn("join refused", "error", err)
	}
	j.mu.Unlock()
	j.Changed.Notify()
}

// Await waits until the state lists this node as a member, or the cluster refuses it. Earlier responses are discarded,
// because an operator may since have removed this node or the reason for a refusal.
func (j *Joiner) Await(ctx context.Context, progress func(string)) error {
	j.mu.Lock()
	j.status.Accepted = false
	j.status.Refused = nil
	j.mu.Unlock()
	reported := false
	err := loop.Await(ctx, func() (bool, error) {
		status := j.Status()
		if status.Accepted && !reported {
			reported = true
			progress(fmt.Sprintf("waiting for a member to connect to this node at %s (TCP) and %s (TCP and UDP); "+
				"`vipctl doctor` checks the firewall",
				j.Request.Node.Address, j.Request.Node.Gossip))
		}
		switch {
		case j.entry() != nil:
			return true, nil
		case status.Refused == nil && status.Joining && j.Keyring.Outdated():
			return false, ErrFormerToken
		}
		return false, status.Refused
	}, j.Raft.Commits().Later(), &j.Changed, &j.Keyring.Changed)
	if err != nil && errors.Is(err, context.Cause(ctx)) {
		return fmt.Errorf("none of the token's members (%s) admitted this node; "+
			"check that one is reachable on its gossip and cluster ports, and that it can reach this node at %s "+
			"(`listen` or `advertise` in the node file): %w", j.Peers, j.Request.Node.Address, err)
	}
	return err
}

// ErrFormerToken is returned for a join token that predates a rotation of the cluster secret.
var ErrFormerToken = errors.New("the token is from before the cluster's secret was rotated; " +
	"make a new one with `vipctl token` on a member")
