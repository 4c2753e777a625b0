package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/health"
	"vipd/cluster/leader"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// Admitter decides on behalf of a member which hosts join.
type Admitter struct {
	Log      *slog.Logger
	Proposer *leader.Proposer
	Reports  *health.Reports
	Keyring  *trust.Keyring       // has the secret for hosts with a join token
	Attempts *machine.RateLimiter // limits how often a host may show a join token, see TokenRate
	Refusals rate.Sometimes       // limits how often a refused join token is logged
}

// AdmissionRequest asks a member to record a node as a member, or to record its new address.
type AdmissionRequest struct {
	Node state.Node `json:"node"`
	By   string     `json:"by,omitempty"` // who ran `vipctl join`, in the form of Command.By
	// Reads is the newest version of commands that the node reads.
	MaxCommandVersion int `json:"max_command_version,omitempty"`
	// Replaces is the node's former instance, whose disk lost data. It is removed first.
	Replaces string `json:"replaces,omitempty"`
	// Run identifies the process that asks.
	Incarnation string `json:"incarnation,omitempty"`
	// Member says that the node is a member, with a new address or other labels. If it was removed meanwhile, this call must not add it
	// again.
	Member bool `json:"member,omitempty"`
	// Moved is how vipd 1.0.0 says that, of a new address only.
	Moved bool `json:"moved,omitempty"`
}

// LetIn records a node as a member. The leader's voter selection then adds it to Raft's configuration.
func (a *Admitter) Admit(ctx context.Context, r AdmissionRequest) (struct{}, error) {
	if a.view().Cluster == "" {
		return struct{}{}, fmt.Errorf("%s does not know the cluster's state yet", a.Proposer.Node)
	}
	if witness := trust.CallingWitness(ctx); witness != "" {
		if witness != r.Node.Name {
			return struct{}{}, trust.ErrWitness
		}
		r.Node.Wanted = state.Witness
	}
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	a.awaitEnd(limited, r.Node)
	switch is := a.view().Nodes[r.Node.Name]; {
	case (r.Member || r.Moved) && (is == nil || is.DataDirID != r.Node.DataDirID || is.Leaving):
		return struct{}{}, fmt.Errorf("%w: %s is not a member, or is leaving, so it cannot get another address or other labels", state.ErrUnknownNode, r.Node.Name)
	case is.Live() && !is.IsAt(r.Node) && is.DataDirID != r.Node.DataDirID && r.Replaces == "" && a.Reports.HeardOtherProcess(is.Name, is.DataDirID, r.Incarnation, replaceAfter):
		return struct{}{}, fmt.Errorf("%w: %s, at %s, is running; give one of the hosts another name, by `node: NAME` in its node file or by hostnamectl, and restart its vipd",
			state.ErrWrongDataDir, is.Name, is.Address)
	case is.Live() && !is.IsAt(r.Node) && a.Reports.HeardOtherProcess(is.Name, is.DataDirID, r.Incarnation, replaceAfter):
		return struct{}{}, fmt.Errorf("%s was heard of a moment ago, at %s: %w", is.Name, is.Address, state.ErrRunning)
	}
	if err := a.replace(limited, r); err != nil {
		return struct{}{}, err
	}
	if state.ParseActor(r.By) == nil {
		r.By = a.Proposer.Node
	}
	if err := errors.Join(refuseVirtual(a.view(), r.Node), a.Proposer.CheckCommandVersion(r.Node.Name, r.MaxCommandVersion)); err != nil {
		return struct{}{}, err
	}
	result, err := a.Proposer.Propose(limited, state.Command{At: time.Now(), By: r.By, Join: &state.Join{Node: r.Node}})
	return struct{}{}, errors.Join(err, result.Err)
}

// awaitEnd waits for a moment while a node that moved may still run at its former address: the leader has yet to record the end of that
// process.
func (a *Admitter) awaitEnd(ctx context.Context, n state.Node) {
	moment, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = loop.Await(moment, func() (bool, error) { return !a.view().RunsElsewhere(n), nil }, a.Proposer.Raft.Commits())
}

func (a *Admitter) view() *state.State { return a.Proposer.Raft.View() }

// replaceAfter is how long a node must have been silent before another data directory may take its place.
const replaceAfter = 5 * time.Second

// replace removes the former instance of a host whose disk lost data. A copy of a member's disk on another host would ask for
// the same, so the former instance must have been silent for a while.
func (a *Admitter) replace(ctx context.Context, r AdmissionRequest) error {
	is := a.view().Nodes[r.Node.Name]
	if is == nil || r.Replaces == "" || is.DataDirID != r.Replaces || is.Leaving {
		return nil
	}
	if a.Reports.HeardOtherProcess(is.Name, is.DataDirID, r.Incarnation, replaceAfter) {
		return fmt.Errorf("%w: %s was heard of a moment ago, at %s; this host is admitted when that one is silent. If two hosts have copies of one data "+
			"directory, give one of them another name: `vipctl leave --force` there, and `node` in its node file", state.ErrRunning, is.Name, is.Address)
	}
	if is.Live() {
		return fmt.Errorf("%w: it takes a majority of the voters to declare it dead; if there is none, see \"The majority is lost\" in operations.md",
			state.ErrRunning)
	}
	if err := placement.CheckRemovable(a.view(), is.Name); err != nil {
		return err
	}
	return a.Proposer.Commit(ctx, state.Command{Leave: &state.Leave{Node: is.Name, DataDirID: is.DataDirID}})
}

// refuseVirtual returns an error if a node's own address is a virtual address of a group.
func refuseVirtual(view *state.State, n state.Node) error {
	for _, ip := range n.IPs() {
		if g := view.GroupOf(ip); g != nil {
			return fmt.Errorf("%w address of %s: %v belongs to group %s, which may be on any node: give the node another `listen` address, or the group another one",
				state.ErrInvalid, n.Name, ip, g.Name)
		}
	}
	return nil
}
