package leader

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// scheduler returns one with a clock that the test moves.
func scheduler(raft *consensus.Node, all nodes) (*Scheduler, *manualClock) {
	clock, b := &manualClock{now: promise.Instant(time.Hour)}, parttest.Base(state.New())
	b.Clock, b.Raft = clock, raft
	return NewScheduler(b, proposerOf("a", raft), all), clock
}

// wellNodes are healthy and heard, but for one that fell silent.
type wellNodes struct{ silent []state.Process }

func (wellNodes) Health(view *state.State) placement.Health { return healthy(view) }
func (w *wellNodes) Silent(*state.State) []state.Process    { return w.silent }

type manualClock struct {
	machine.Clock
	now promise.Instant
}

func (c *manualClock) Now() promise.Instant { return c.now }

func healthy(view *state.State) placement.Health {
	h := placement.Health{}
	for name, n := range view.Nodes {
		h[name] = placement.NodeHealth{Incarnation: n.Incarnation}
	}
	return h
}

// The next in line has already taken over the groups of a member that fell silent, and has that written into the log. If it
// does not, the leader decides.
func TestGroupsOfASilentMember(t *testing.T) {
	alone := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	alone = clustertest.Grow(t, alone, clustertest.Give(alone, "b", "web"))
	inLine := clustertest.Grow(t, alone, state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	for name, c := range map[string]struct {
		view  *state.State
		waits bool
	}{"nobody is in line": {alone, false}, "somebody is in line": {inLine, true}} {
		t.Run(name, func(t *testing.T) {
			all := &wellNodes{silent: []state.Process{clustertest.RunOf("b")}}
			s, clock := scheduler(clustertest.IdleRaft(t), all)
			cmd, _ := s.decide(c.view)
			if cmd == nil || cmd.Ended == nil {
				t.Fatalf("decided %+v", cmd)
			}
			view := clustertest.Grow(t, c.view, *cmd)
			all.silent = nil
			if c.waits {
				for range 2 {
					cmd, wait := s.decide(view)
					if cmd != nil || wait > takeoverTime {
						t.Fatalf("decided %+v at once, and looks again after %v", cmd, wait)
					}
					clock.now = clock.now.Add(takeoverTime / 2)
				}
			}
			if cmd, _ = s.decide(view); cmd == nil || cmd.Assign == nil {
				t.Fatalf("decided %+v in the end", cmd)
			}
			clustertest.Diff(t, "holder", "a", clustertest.Grow(t, view, *cmd).Assignments["web"].Holder)
		})
	}
}

// In a large cluster the next in line wait for a lease after a start of all. The leader knows better than their old lines, so it comes first,
// whenever it is woken meanwhile.
func TestLeaderIsBeforeTheLinesAfterAStart(t *testing.T) {
	view := clustertest.ClusterOf(t, strings.Split("abcdefghijklmnopq", "")...)
	view = clustertest.Grow(t, view, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "b", "web"), state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}},
		state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("b")}}})
	s, clock := scheduler(clustertest.IdleRaft(t), &wellNodes{})
	for began := clock.now; ; clock.now = clock.now.Add(10 * time.Millisecond) {
		cmd, wait := s.decide(view)
		if cmd != nil && cmd.Assign != nil {
			return
		}
		if due := clock.now.Sub(began) + wait; due > view.Profile.Lease*3/4 {
			t.Fatalf("decides after %v, and the next in line take over after %v", due, view.Profile.Lease)
		}
	}
}

// The voters go by the lines, so these follow each change.
func TestNamesWhoIsNextInLine(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	for _, name := range []string{"b", "c"} {
		proposed(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed(name)}}, clustertest.Registering(name))
	}
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Priorities = map[string]int{"a": 90, "b": 200}
	proposed(t, a, clustertest.Groups(g))
	s, _ := scheduler(a, &wellNodes{})
	settle(t, s)
	web := a.View().Assignments["web"]
	clustertest.Diff(t, "holder and line", []string{"b", "c", "a"}, append([]string{web.Holder}, web.Next...))
	proposed(t, a, state.Command{Drain: &state.Drain{Node: "c", On: true}})
	settle(t, s)
	clustertest.Diff(t, "line without c", []string{"a"}, a.View().Assignments["web"].Next)
}

// settle has a scheduler do all that is due.
func settle(t *testing.T, s *Scheduler) {
	t.Helper()
	clustertest.Eventually(t, "nothing is left to do", func() bool { return s.step(t.Context()) > proposalRetry })
}

// proposed has commands committed.
func proposed(t testing.TB, raft *consensus.Node, commands ...state.Command) {
	t.Helper()
	for _, cmd := range commands {
		result, err := raft.Propose(t.Context(), cmd)
		clustertest.Check(t, err)
		clustertest.Check(t, result.Err)
	}
}

// However often the scheduler is woken, and however many groups a fault concerns, it is one command.
func TestABurstIsOneDecision(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	proposed(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}}, clustertest.Registering("b"))
	var list []state.Group
	for i := range 50 {
		list = append(list, clustertest.Group(fmt.Sprintf("g%d", i), fmt.Sprintf("10.0.0.%d/24", i+1)))
	}
	proposed(t, a, clustertest.Groups(list...))
	proposed(t, a, clustertest.Give(a.View(), "b", names(list)...))
	ill := &illNodes{groups: list}
	c, _ := scheduler(a, ill)
	clustertest.Runs(t, c.Run)
	ill.Store(true)
	for i := range 1000 {
		parttest.Hear(t, c.Base, "b", health.Report{Interfaces: map[string]string{"eth0": fmt.Sprint("problem ", i)}})
	}
	clustertest.Eventually(t, "a has all", func() bool { return len(a.View().AssignedTo("a")) == len(list) })
	commands := map[time.Time]bool{} // by when they were made
	for _, assignment := range a.View().Assignments {
		commands[assignment.Since] = true
	}
	clustertest.Diff(t, "commands", 1, len(commands))
}

// illNodes are healthy, but for b once it is ill.
type illNodes struct {
	wellNodes
	atomic.Bool
	groups []state.Group
}

func (i *illNodes) Health(view *state.State) placement.Health {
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
func TestMembersThatFallSilentFlap(t *testing.T) {
	t.Parallel()
	a := clustertest.RaftOfOne(t)
	proposed(t, a, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Priorities = map[string]int{"b": 200}
	proposed(t, a, clustertest.Groups(g))
	all := &flappingNodes{}
	s, clock := scheduler(a, all)
	holder := func() string { return a.View().Assignments["web"].Holder }
	for range 2 {
		proposed(t, a, clustertest.Registering("b"))
		settle(t, s)
		clustertest.Diff(t, "holder when b is there", "b", holder())
		proposed(t, a, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("b")}, Failed: true}})
		settle(t, s)
		clock.now = clock.now.Add(takeoverTime)
		settle(t, s)
		clustertest.Diff(t, "holder when b is silent", "a", holder())
	}
	proposed(t, a, clustertest.Registering("b"))
	settle(t, s)
	clustertest.Diff(t, "holder when b is there again", "a", holder())
	clustertest.Diff(t, "flaps", []string{"web"}, all.flaps)
}

// flappingNodes are healthy, and b flaps if the state says so.
type flappingNodes struct {
	wellNodes
	flaps []string
}

func (f *flappingNodes) Health(view *state.State) placement.Health {
	h := healthy(view)
	b := h["b"]
	f.flaps = new(placement.Flaps).Update(view, "b", func() placement.NodeHealth { return b }, 0)
	b.Flapping = f.flaps
	h["b"] = b
	return h
}
