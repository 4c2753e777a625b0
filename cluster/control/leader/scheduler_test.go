package leader

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/e2e/poll"
)

// newTestScheduler returns the scheduler of node a, with a clock that the test advances.
func newTestScheduler(raft *consensus.Node, nodes NodeHealth) (*Scheduler, *manualClock) {
	clock := &manualClock{now: uptime.Instant(time.Hour)}
	return NewScheduler(SchedulerOptions{
		Log:     clustertest.Quiet(),
		Health:  health.NewStore("a", clock, raft.View),
		Commits: raft.Commits(),
		Commit:  parttest.ProposerOf("a", raft).CommitHere,
		Nodes:   nodes,

		ConfirmLeadership: raft.ConfirmLeadership,
	}), clock
}

// decideIn calls decide with the given state.
func (s *Scheduler) decideIn(view *state.State) (*state.Command, time.Duration) {
	return s.decide(s.Health.Cluster().Assuming(view, nil))
}

// healthyNodes reports every node as healthy, except that the listed processes have failed.
type healthyNodes struct{ failed []state.Process }

func (healthyNodes) Health(c health.Cluster) placement.Health { return healthy(c.State) }
func (w *healthyNodes) Failed(health.Cluster) []state.Process { return w.failed }

type manualClock struct {
	platform.Clock
	now uptime.Instant
}

func (c *manualClock) Now() uptime.Instant { return c.now }

func healthy(view *state.State) placement.Health {
	h := placement.Health{}
	for name, n := range view.Nodes {
		h[name] = placement.NodeHealth{Incarnation: n.Incarnation}
		if !n.Live() {
			h[name] = placement.NodeHealth{Suspect: "its report is overdue"}
		}
	}
	return h
}

// The leader gives a failed node's successor time to record its takeover, and assigns the group itself if it does not.
func TestGroupsOfFailedNode(t *testing.T) {
	alone := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"),
		clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	alone = clustertest.Grow(t, alone, clustertest.Give(alone, "b", "web"))
	withSuccessor := clustertest.Grow(t, alone, state.Command{
		SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}},
	})
	for name, c := range map[string]struct {
		view  *state.State
		waits bool
	}{"no successor": {alone, false}, "with a successor": {withSuccessor, true}} {
		t.Run(name, func(t *testing.T) {
			all := &healthyNodes{failed: []state.Process{clustertest.ProcessOf("b")}}
			s, clock := newTestScheduler(clustertest.IdleRaft(t), all)
			cmd, _ := s.decideIn(c.view)
			if cmd == nil || cmd.Ended == nil {
				t.Fatalf("decide() = %+v, want an Ended command", cmd)
			}
			view := clustertest.Grow(t, c.view, *cmd)
			all.failed = nil
			if c.waits {
				for range 2 {
					cmd, wait := s.decideIn(view)
					if cmd != nil || wait > orphanGrace {
						t.Fatalf("decide() = %+v, %v; want no command, and a wait of at most %v", cmd, wait, orphanGrace)
					}
					clock.now = clock.now.Add(orphanGrace / 2)
				}
			}
			if cmd, _ = s.decideIn(view); cmd == nil || cmd.Assign == nil {
				t.Fatalf("decide() = %+v, want an Assign command", cmd)
			}
			clustertest.Diff(t, "holder", "a", clustertest.Grow(t, view, *cmd).Assignments["web"].Holder)
		})
	}
}

// The leader changes nothing about a group while its holder yields it, unless the successor fails to take over.
func TestLeaderLeavesYieldedGroupToSuccessor(t *testing.T) {
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Priorities = map[string]int{"c": 200}
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(web))
	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"),
		state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a", "c"}}}})
	nodes := &carrierLossNodes{groups: []state.Group{web}}
	nodes.Store(true)
	s, clock := newTestScheduler(clustertest.IdleRaft(t), nodes)

	if cmd, _ := s.decideIn(view); cmd != nil {
		t.Fatalf("decide() = %+v, want no command", cmd)
	}
	clock.now = clock.now.Add(orphanGrace)
	cmd, _ := s.decideIn(view)
	if cmd == nil || cmd.Assign == nil {
		t.Fatalf("decide() = %+v, want an Assign command", cmd)
	}
	clustertest.Diff(t, "holder", "a", clustertest.Grow(t, view, *cmd).Assignments["web"].Holder)
}

// After all hosts restart, the successors wait for one lease. Their order is outdated, so the leader must decide
// first, whenever it is woken.
func TestLeaderAssignsBeforeSuccessorsAfterRestart(t *testing.T) {
	view := clustertest.ClusterOf(t, strings.Split("abcdefghijklmnopq", "")...)
	view = clustertest.Grow(t, view, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"),
		state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}},
		state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("b")}}})
	s, clock := newTestScheduler(clustertest.IdleRaft(t), &healthyNodes{})
	for began := clock.now; ; clock.now = clock.now.Add(10 * time.Millisecond) {
		cmd, wait := s.decideIn(view)
		if cmd != nil && cmd.Assign != nil {
			return
		}
		if due := clock.now.Sub(began) + wait; due > view.Profile.Lease*3/4 {
			t.Fatalf("the leader decides after %v, too close to the successors' takeover after %v",
				due, view.Profile.Lease)
		}
	}
}

func TestSuccessorsFollowChanges(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	for _, name := range []string{"b", "c"} {
		clustertest.Commit(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed(name)}},
			clustertest.StartedCommand(name))
	}
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Priorities = map[string]int{"a": 90, "b": 200}
	clustertest.Commit(t, a, clustertest.Groups(g))
	s, _ := newTestScheduler(a, &healthyNodes{})
	settle(t, s)
	web := a.View().Assignments["web"]
	clustertest.Diff(t, "holder and successors", []string{"b", "c", "a"}, append([]string{web.Holder}, web.Next...))
	clustertest.Commit(t, a, state.Command{Drain: &state.Drain{Node: "c", On: true}})
	settle(t, s)
	clustertest.Diff(t, "successors without c", []string{"a"}, a.View().Assignments["web"].Next)
}

// settle runs a scheduler until nothing is due.
func settle(t *testing.T, s *Scheduler) {
	t.Helper()
	poll.Until(t, "nothing is left to do", func() bool { return s.step(t.Context()) > proposalRetry })
}

// A fault that affects many groups causes one command, however often the scheduler is woken.
func TestABurstIsOneDecision(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	clustertest.Commit(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}}, clustertest.StartedCommand("b"))
	var list []state.Group
	for i := range 50 {
		list = append(list, clustertest.Group(fmt.Sprintf("g%d", i), fmt.Sprintf("10.0.0.%d/24", i+1)))
	}
	clustertest.Commit(t, a, clustertest.Groups(list...))
	clustertest.Commit(t, a, clustertest.Give(a.View(), "b", names(list)...))
	// The fault precedes the first step. Otherwise the scheduler could put node a in line, and would then leave the groups
	// to that node for orphanGrace, which never ends on the test's clock.
	nodes := &carrierLossNodes{groups: list}
	nodes.Store(true)
	c, _ := newTestScheduler(a, nodes)
	clustertest.Runs(t, c.Run)
	for i := range 1000 {
		parttest.Deliver(t, c.Health, "b", health.Report{
			Interfaces: map[string]string{"eth0": fmt.Sprint("problem ", i)},
		})
	}
	poll.Until(t, "a holds all groups", func() bool { return len(a.View().AssignedTo("a")) == len(list) })
	commands := map[time.Time]bool{} // identified by their timestamps
	for _, assignment := range a.View().Assignments {
		commands[assignment.Since] = true
	}
	clustertest.Diff(t, "commands", 1, len(commands))
}

// carrierLossNodes reports that b has lost its carrier once the flag is set.
type carrierLossNodes struct {
	healthyNodes
	atomic.Bool
	groups []state.Group
}

func (i *carrierLossNodes) Health(c health.Cluster) placement.Health {
	view := c.State
	h := healthy(view)
	if !i.Load() {
		return h
	}
	why := map[string]string{}
	for _, g := range i.groups {
		why[g.Name] = "its interface eth0 has no carrier"
	}
	h["b"] = placement.NodeHealth{Incarnation: view.Nodes["b"].Incarnation, Ineligible: why}
	return h
}

func names(list []state.Group) []string {
	var all []string
	for _, g := range list {
		all = append(all, g.Name)
	}
	return all
}

// A node that failed twice while holding a group is flapping. Its new process learns that from the state.
func TestRepeatedlyFailingNodeFlaps(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	clustertest.Commit(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Priorities = map[string]int{"b": 200}
	clustertest.Commit(t, a, clustertest.Groups(g))
	all := &flappingNodes{}
	s, clock := newTestScheduler(a, all)
	holder := func() string { return a.View().Assignments["web"].Holder }
	for range 2 {
		clustertest.Commit(t, a, clustertest.StartedCommand("b"))
		settle(t, s)
		clustertest.Diff(t, "holder while b runs", "b", holder())
		clustertest.Commit(t, a, state.Command{
			Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("b")}, Failed: true},
		})
		settle(t, s)
		clock.now = clock.now.Add(orphanGrace)
		settle(t, s)
		clustertest.Diff(t, "holder after b failed", "a", holder())
	}
	clustertest.Commit(t, a, clustertest.StartedCommand("b"))
	settle(t, s)
	clustertest.Diff(t, "holder after b's second return", "a", holder())
	clustertest.Diff(t, "flaps", []string{"web"}, all.flaps)
}

// flappingNodes are healthy, and b flaps if the state says so.
type flappingNodes struct {
	healthyNodes
	flaps []string
}

func (f *flappingNodes) Health(c health.Cluster) placement.Health {
	view := c.State
	h := healthy(view)
	b := h["b"]
	f.flaps = new(placement.Flaps).Update(view, "b", func() placement.NodeHealth { return b }, 0)
	b.Flapping = f.flaps
	h["b"] = b
	return h
}
