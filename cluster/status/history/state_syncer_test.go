package history

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// fakeNode is a lease and holdings whose state a test sets.
type fakeNode struct {
	status     lease.Status
	extended   bool
	granted    time.Duration
	unrecorded []state.Move
	changed    loop.Topic
}

func (n *fakeNode) Status() lease.Status                 { return n.status }
func (n *fakeNode) Changes() *loop.Topic                 { return &n.changed }
func (n *fakeNode) ExtensionOver() bool                  { return !n.extended }
func (n *fakeNode) LongestGrant() time.Duration          { return n.granted }
func (n *fakeNode) Unrecorded(*state.State) []state.Move { return n.unrecorded }
func (n *fakeNode) ActiveChanged() *loop.Topic           { return &n.changed }

// syncerOf returns the syncer of node a.
func syncerOf(view *state.State, node *fakeNode) *StateSyncer {
	replica := clustertest.ReplicaOf(view)
	return NewStateSyncer(StateSyncerOptions{
		Self:     state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a", Gossip: "a:1", Address: "a:2"},
		Clock:    platform.HostClock(),
		Log:      clustertest.Quiet(),
		Replica:  replica,
		Proposer: replica,
		Reports:  parttest.Reports(view),
		Lease:    node,
		Holdings: node,
	})
}

func TestDueCommand(t *testing.T) {
	running := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	extended := clustertest.Grow(t, running, state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: time.Minute}})
	stopped := clustertest.Grow(t, running, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("a")}}})
	nothing := func(*StateSyncer, *fakeNode) {}
	tookOver := func(_ *StateSyncer, n *fakeNode) { n.unrecorded = clustertest.Give(running, "a", "web").Assign.Moves }
	for _, tt := range []struct {
		name  string
		view  *state.State
		setup func(*StateSyncer, *fakeNode)
		want  string
	}{
		{"up to date", running, nothing, ""},
		{"not registered", stopped, nothing, "started"},
		{"restarted", running, func(s *StateSyncer, _ *fakeNode) { s.opts.Self.Incarnation = "next" }, "started"},
		{"not a member", running, func(s *StateSyncer, _ *fakeNode) { s.opts.Self.DataDirID = "other" }, ""},
		{"replaced by another process", stopped, func(_ *StateSyncer, n *fakeNode) { n.status.Replaced = true }, ""},
		{"stopping", stopped, func(s *StateSyncer, _ *fakeNode) { s.SetStopping(true) }, ""},
		{"at another address", stopped, func(s *StateSyncer, _ *fakeNode) { s.opts.Self.Address = "elsewhere:2" }, ""},
		{"restart-hold in use", extended, func(_ *StateSyncer, n *fakeNode) { n.extended = true }, ""},
		{"restart-hold over", extended, nothing, "extend lease"},
		{"restart-hold erased", running, func(_ *StateSyncer, n *fakeNode) { n.granted = 10 * time.Second }, "extend lease"},
		{"took over a group", running, tookOver, "assign"},
		{"registration comes first", stopped, tookOver, "started"},
	} {
		node := &fakeNode{}
		s := syncerOf(tt.view, node)
		tt.setup(s, node)
		got := ""
		if cmd := s.due(tt.view); cmd != nil {
			got = cmd.Name()
			clustertest.Grow(t, tt.view, *cmd) // fails the test if the state rejects the command
		}
		clustertest.Diff(t, tt.name, tt.want, got)
	}
}

// A node that was replaced explains why once it has a quorum again.
func TestExplanation(t *testing.T) {
	s := syncerOf(clustertest.ClusterOf(t, "a", "b"), &fakeNode{})
	stalled := state.Reason{Cause: state.DaemonStalled, Node: "a"}
	clustertest.Diff(t, "without a quorum", state.Reason{}, s.explanation(lease.QuorumLoss{Why: stalled, Since: 1}))
	ended := lease.QuorumLoss{Why: stalled, Since: 1, Until: clustertest.BootNow()}
	clustertest.Diff(t, "with a quorum again", stalled, s.explanation(ended))
	clustertest.Diff(t, "without a loss of quorum", state.NodeUnhealthy, s.explanation(lease.QuorumLoss{}).Cause)
}

// refusingLeader rejects every command, and counts them.
type refusingLeader struct{ proposals int }

func (l *refusingLeader) Propose(context.Context, state.Command) (state.Result, error) {
	l.proposals++
	return state.Result{Err: errors.New("rejected")}, nil
}

func TestRejectedCommandsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := syncerOf(clustertest.ClusterOf(t, "a", "b"), &fakeNode{})
		s.opts.Self.Incarnation = "next"
		leader := &refusingLeader{}
		s.opts.Proposer = leader
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		clustertest.Check(t, s.Run(ctx))
		if leader.proposals < 12 || leader.proposals > 20 {
			t.Errorf("%d proposals in a minute", leader.proposals)
		}
	})
}
