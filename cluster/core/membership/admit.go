package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"vipd/cluster/core/progress"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

const (
	admitTimeout = 5 * time.Second
	// moveTimeout is how long a node with a new address waits for the leader to record the end of its old process.
	moveTimeout = 2 * time.Second
	// replaceAfter is how long a member must have been silent before another process may take its place.
	replaceAfter = 5 * time.Second
)

// AdmissionRequest asks a member to record a node as a member, or to update its address and labels.
type AdmissionRequest struct {
	Node state.Node `json:"node"`
	By   string     `json:"by,omitempty"` // who ran `vipctl join`, in the format of state.Command.By
	// MaxCommandVersion is the newest command version that the node can decode.
	MaxCommandVersion int `json:"max_command_version,omitempty"`
	// Replaces is the ID of the node's previous data directory, which lost data. That member is removed first.
	Replaces string `json:"replaces,omitempty"`
	// Incarnation identifies the requesting process.
	Incarnation string `json:"incarnation,omitempty"`
	// HasAdopted is set if that process has adopted the restart-hold of the previous one.
	HasAdopted bool `json:"has_adopted,omitempty"`
	// Member marks an update. If the node has been removed meanwhile, the request fails instead of adding it again.
	Member bool `json:"member,omitempty"`
}

// Admitter handles the AdmissionRequests of authenticated nodes. Every member runs one.
type Admitter struct {
	Proposer *proposer.Proposer
	Progress *progress.Tracker
}

// Admit records a node as a member. The leader then adds it to Raft's configuration.
func (a *Admitter) Admit(ctx context.Context, r AdmissionRequest) (struct{}, error) {
	return struct{}{}, a.admit(ctx, r)
}

func (a *Admitter) admit(ctx context.Context, r AdmissionRequest) error {
	if a.view().Cluster == "" {
		return fmt.Errorf("%s has not loaded the cluster's state yet", a.Proposer.Node)
	}
	if witness := trust.CallingWitness(ctx); witness != "" {
		if witness != r.Node.Name {
			return trust.ErrWitness
		}
		r.Node.Wanted = state.Witness
	}
	if state.ParseActor(r.By) == nil {
		r.By = a.Proposer.Node
	}
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()

	predecessor := a.predecessorOf(r)
	if predecessor == "" {
		a.awaitOldProcess(ctx, r.Node)
		if err := a.checkIdentity(r); err != nil {
			return err
		}
		if err := a.endProcessOnSameHost(ctx, r.Node); err != nil {
			return err
		}
	}
	if err := a.removeReplaced(ctx, r); err != nil {
		return err
	}
	if err := checkNotVirtual(a.view(), r.Node); err != nil {
		return err
	}
	if err := checkAddressFree(a.view(), r.Node); err != nil {
		return err
	}
	if err := a.Proposer.CheckCommandVersion(r.Node.Name, r.MaxCommandVersion); err != nil {
		return err
	}
	join := &state.Join{Node: r.Node, Predecessor: predecessor}
	result, err := a.Proposer.Propose(ctx, state.Command{At: time.Now(), By: r.By, Join: join})
	return errors.Join(err, result.Err)
}

func (a *Admitter) view() *state.State { return a.Proposer.Raft.View() }

// predecessorOf returns the process from which the requester has adopted a restart-hold at another address, or "". The cluster never
// sees that process end, because the requester keeps renewing its lease.
func (a *Admitter) predecessorOf(r AdmissionRequest) string {
	view := a.view()
	member := view.Member(r.Node.Name, r.Node.DataDirID)
	isUnderHold := r.HasAdopted && member.Live() && !member.Leaving && member.ExtendedLease != 0
	if !isUnderHold || member.IsAt(r.Node) || view.Version < state.LinksVersion {
		return ""
	}
	return member.Incarnation
}

// awaitOldProcess waits briefly while the state says that the node still runs at another address.
func (a *Admitter) awaitOldProcess(ctx context.Context, node state.Node) {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	// After a timeout, the Join command fails with a more precise error.
	_ = a.Proposer.WaitFor(ctx, func(s *state.State) bool { return !s.RunsElsewhere(node) })
}

// endProcessOnSameHost records the end of a member's silent process if the member returns with only its ports changed. That is a
// restart like any other. The leader may be unable to declare the failure, because that can take this member's vote.
func (a *Admitter) endProcessOnSameHost(ctx context.Context, node state.Node) error {
	view := a.view()
	old := view.Member(node.Name, node.DataDirID)
	if old == nil || !view.RunsElsewhere(node) || hostOf(old.Address) != hostOf(node.Address) {
		return nil
	}
	ended := &state.Ended{Processes: []state.Process{{Node: old.Name, Incarnation: old.Incarnation}}}
	return a.Proposer.Commit(ctx, state.Command{Ended: ended})
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address) // A node derives its address from a host and a port.
	return host
}

// checkIdentity rejects an update from a non-member, and a request for the name of a member that is running elsewhere.
func (a *Admitter) checkIdentity(r AdmissionRequest) error {
	member := a.view().Nodes[r.Node.Name]
	sameDataDir := member != nil && member.DataDirID == r.Node.DataDirID
	if r.Member && (!sameDataDir || member.Leaving) {
		return fmt.Errorf("%w: %s is not a member, or is leaving, so it cannot change its address or labels",
			state.ErrUnknownNode, r.Node.Name)
	}
	runsElsewhere := member.Live() && !member.IsAt(r.Node) && a.wasSeenRecently(member, r)
	switch {
	case !runsElsewhere:
		return nil
	case !sameDataDir && r.Replaces == "":
		return nameInUseError(member)
	}
	return fmt.Errorf("%s was running at %s a moment ago: %w", member.Name, member.Address, state.ErrRunning)
}

// wasSeenRecently reports whether a process other than the requester has recently sent its progress as the member.
func (a *Admitter) wasSeenRecently(member *state.Node, r AdmissionRequest) bool {
	return a.Progress.OtherProcessSeen(member.Name, member.DataDirID, r.Incarnation, replaceAfter)
}

// removeReplaced removes the member whose data directory the request replaces. A copy of a member's disk on another
// host would make the same request, so the member must have been down for a while.
func (a *Admitter) removeReplaced(ctx context.Context, r AdmissionRequest) error {
	member := a.view().Member(r.Node.Name, r.Replaces)
	if member == nil || member.Leaving {
		return nil
	}
	if a.wasSeenRecently(member, r) {
		return fmt.Errorf("%w: %s was running at %s a moment ago; this host is admitted once that one is down. "+
			"If two hosts have copies of one data directory, rename one of them: "+
			"run `vipctl leave --force` there, and set `node` in its node file",
			state.ErrRunning, member.Name, member.Address)
	}
	if member.Live() {
		return fmt.Errorf("%w: only a quorum can declare it failed; if there is none, see `vipctl recover --help`",
			state.ErrRunning)
	}
	if err := CheckRemovable(a.view(), member.Name); err != nil {
		return err
	}
	return a.Proposer.Commit(ctx, state.Command{Leave: &state.Leave{Node: member.Name, DataDirID: member.DataDirID}})
}

// nameInUseError is the error for a second host that wants to join under the name of a running member.
func nameInUseError(member *state.Node) error {
	return fmt.Errorf("%w: %s is a member already, and is running at %s; give one of the hosts another name, "+
		"with `node: NAME` in its node file or with hostnamectl, and restart its vipd",
		state.ErrWrongDataDir, member.Name, member.Address)
}

// checkAddressFree returns an error if a new node has the address of a member, which Raft's configuration does not allow. Members
// are not checked, because they may be exchanging their addresses.
func checkAddressFree(view *state.State, node state.Node) error {
	if view.Nodes[node.Name] != nil {
		return nil
	}
	for name, member := range view.Nodes {
		if member.Address == node.Address && !member.Leaving {
			return fmt.Errorf("%w address of %s: the member %s has %s; if %[2]s replaces that host, "+
				"first run `vipctl remove %[3]s` on a member", state.ErrInvalid, node.Name, name, node.Address)
		}
	}
	return nil
}

// checkNotVirtual returns an error if a node's own address is one of the cluster's virtual IPs.
func checkNotVirtual(view *state.State, node state.Node) error {
	for _, ip := range node.IPs() {
		if group := view.GroupOf(ip); group != nil {
			return fmt.Errorf("%w address of %s: %v belongs to group %s, which may be on any node: "+
				"change the node's `listen` address, or the group's address",
				state.ErrInvalid, node.Name, ip, group.Name)
		}
	}
	return nil
}
