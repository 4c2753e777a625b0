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

	"vipd/cluster/api"
	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/mesh"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// JoinerOptions configure a Joiner.
type JoinerOptions struct {
	Request  AdmissionRequest // how this node should be recorded
	Log      *slog.Logger
	Raft     *consensus.Node
	Peers    *mesh.Peers
	Calls    *trust.CallClient
	Keyring  *trust.Keyring
	Admitter *Admitter // decides while this node is the only member
}

// Joiner asks the cluster to record this node: as a member, and later its new addresses and labels.
type Joiner struct {
	JoinerOptions
	Changed loop.Topic // the status has changed

	mu     sync.Mutex
	labels map[string]string
	status JoinStatus
	asked  bool   // a member has the request, and may have accepted it although no answer came
	logged string // the last refusal
}

// JoinStatus is the progress of a join.
type JoinStatus struct {
	Joining  bool  // it was never a member, and asks to become one
	Accepted bool  // a member has confirmed that the cluster accepted it
	Refused  error // why the cluster refuses it; nil: it does not
}

// NewJoiner returns a Joiner that has not asked yet. joining: this node was never a member.
func NewJoiner(o JoinerOptions, joining bool) *Joiner {
	return &Joiner{JoinerOptions: o, labels: o.Request.Node.Labels, status: JoinStatus{Joining: joining}}
}

// Status returns the progress of this node's join.
func (j *Joiner) Status() JoinStatus {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.status
}

// SetLabels changes this node's labels. The next Ask tells the cluster.
func (j *Joiner) SetLabels(labels map[string]string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.labels = labels
}

// Stop ends joining, so that a node that leaves the cluster does not ask to be admitted again.
func (j *Joiner) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.status.Joining = false
}

// Ask asks a member to record this node, or its new address or labels, unless that is done. Asking twice does no harm.
func (j *Joiner) RequestJoin(ctx context.Context) {
	r, me := j.Request, j.entry()
	j.mu.Lock()
	r.Node.Labels = j.labels
	j.status.Joining = j.status.Joining && me == nil
	joining, accepted := j.status.Joining, j.status.Accepted
	j.mu.Unlock()
	r.Member = !joining
	switch {
	case me == nil && (accepted || !joining && !j.Peers.SelfMoved()):
		return // a member whose state has not caught up yet, or that was removed
	case me != nil && me.IsAt(r.Node) && maps.Equal(me.Labels, r.Node.Labels):
		return
	}
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if len(j.Peers.List()) == 0 && me != nil {
		_, err := j.Admitter.Admit(limited, r)
		j.note(err)
		return
	}
	j.note(j.askAny(limited, r))
}

// entry returns this node's entry in the state; nil: it is not a member.
func (j *Joiner) entry() *state.Node {
	return j.Raft.View().Member(j.Request.Node.Name, j.Request.Node.DataDirID)
}

// askAny asks the known members one after the other, until one answers. The order is random, because a member that hangs or
// is cut off may take all the time.
func (j *Joiner) askAny(ctx context.Context, r AdmissionRequest) error {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { j.setAsked(true) }})
	err := errors.New("no other member is known")
	members := j.Peers.List()
	rand.Shuffle(len(members), func(i, k int) { members[i], members[k] = members[k], members[i] })
	for _, p := range members {
		err = j.Calls.Call(ctx, p.Address, "join", r, nil)
		if refused := (*trust.CallError)(nil); err == nil || errors.As(err, &refused) {
			j.setAsked(err == nil)
			return err
		}
	}
	return err
}

func (j *Joiner) setAsked(is bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.asked = is
}

// MayBeAdmitted reports whether the cluster knows this node, or might.
func (j *Joiner) MayBeAdmitted() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.asked || j.status.Accepted || j.entry() != nil
}

// note records the answer of a member.
func (j *Joiner) note(err error) {
	var refused *trust.CallError
	if err != nil && (!errors.As(err, &refused) || refused.Unwrap() == nil) {
		j.Log.Debug("ask to join", "error", err)
		return
	}
	j.mu.Lock()
	j.status.Accepted, j.status.Refused = j.status.Accepted || err == nil, err
	if err != nil && err.Error() != j.logged {
		j.logged = err.Error()
		j.Log.Warn("the cluster does not let this node in", "error", err)
	}
	j.mu.Unlock()
	j.Changed.Notify()
}

// Await waits until the state lists this node as a member, or the cluster refuses it. Earlier answers do not count: somebody may
// have removed the reason of a refusal, or this node.
func (j *Joiner) Await(ctx context.Context, progress api.Progress) error {
	j.mu.Lock()
	j.status.Accepted, j.status.Refused = false, nil
	j.mu.Unlock()
	told := false
	err := loop.Await(ctx, func() (bool, error) {
		is := j.Status()
		if is.Accepted && !told {
			told = true
			progress(fmt.Sprintf("waiting for a member to connect to this node at %s (TCP; and %s, TCP and UDP; `vipctl doctor` looks at the firewall)",
				j.Request.Node.Address, j.Request.Node.Gossip))
		}
		switch {
		case j.entry() != nil:
			return true, nil
		case is.Refused == nil && is.Joining && j.Keyring.Outdated():
			return false, ErrFormerToken
		}
		return false, is.Refused
	}, j.Raft.Commits().Later(), &j.Changed, &j.Keyring.Changed)
	if err != nil && errors.Is(err, context.Cause(ctx)) {
		return fmt.Errorf("none of the token's members (%s) let this node in: is one reachable from here, on its gossip and its cluster port? %w", j.Peers, err)
	}
	return err
}

// ErrFormerToken says that a join token contains a secret that is no longer in use.
var ErrFormerToken = errors.New("the token is from before the cluster's secret was rotated; make a new one with `vipctl token` on a member")
