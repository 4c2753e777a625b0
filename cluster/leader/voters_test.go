package leader

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// The leader records the version of commands that all members read. So the version stays in use if a member dies, and a node
// that cannot read it stops.
func TestVoterSelectionSetsTheVersion(t *testing.T) {
	t.Parallel()
	broken := loop.NewFatal()
	a, _ := clustertest.RaftNode(t, "a", true, func(o *consensus.Options) { o.Fatal = broken })
	clustertest.Eventually(t, "a leads", a.Leads)
	result, err := a.Propose(t.Context(), clustertest.Founding("a"))
	clustertest.Check(t, errors.Join(err, result.Err))
	before := a.View().Index
	s := selectionOf(a)
	s.begin(a.View())
	parttest.Hear(t, s.Base, "a", health.Report{CommandVersion: state.CommandVersion})
	s.step(t.Context())
	clustertest.Diff(t, "index while there is nothing new", before, a.View().Index)
	s.setVersion(t.Context(), next)
	var old *state.TooOldError
	if err := clustertest.Await(t, "what a makes of a newer version", broken); !errors.As(err, &old) || old.Needs != next {
		t.Errorf("it stops with %v", err)
	}
}

func TestVoterSelection(t *testing.T) {
	type server struct {
		name string
		role state.Role
	}
	v := func(name string) server { return server{name, state.Voter} }
	l := func(name string) server { return server{name, state.Learner} }
	type servers []server
	for _, c := range []struct {
		name    string
		members []string
		servers servers
		shut    bool   // the gate
		lags    string // who has not caught up
		dead    string // who does not run
		want    string // what it says; empty: nothing is done
		acts    bool
	}{
		{"one is enough for one", []string{"a"}, servers{v("a")}, false, "", "", "", false},
		{"a new member becomes a learner", []string{"a", "b"}, servers{v("a")}, false, "", "", "adding a learner b", true},
		{"even while the voters may not change", []string{"a", "b"}, servers{v("a")}, true, "", "", "adding a learner b", true},
		{"two vote of two", []string{"a", "b"}, servers{v("a"), l("b")}, false, "", "", "promoting a learner to voter b", true},
		{"not while the voters may not change", []string{"a", "b"}, servers{v("a"), l("b")}, true, "", "", "", false},
		{"not before it caught up", []string{"a", "b"}, servers{v("a"), l("b")}, false, "b", "", "", false},
		{"not while its daemon does not run", []string{"a", "b"}, servers{v("a"), l("b")}, false, "", "b", "", false},
		{"the other one, then", []string{"a", "b", "c"}, servers{v("a"), l("b"), l("c")}, false, "b", "", "promoting a learner to voter c", true},
		{"three vote of three", []string{"a", "b", "c"}, servers{v("a"), v("b"), l("c")}, false, "", "", "promoting a learner to voter c", true},
		{"three vote of four", []string{"a", "b", "c", "d"}, servers{v("a"), v("b"), v("c"), l("d")}, false, "", "", "", false},
		{"five vote of five", []string{"a", "b", "c", "d", "e"}, servers{v("a"), v("b"), v("c"), l("d"), l("e")}, false, "", "", "promoting a learner to voter d", true},
		{"five vote of six", []string{"a", "b", "c", "d", "e", "f"}, servers{v("a"), v("b"), v("c"), v("d"), v("e"), l("f")}, false, "", "", "", false},
		{"who is removed goes", []string{"a"}, servers{v("a"), v("b")}, false, "", "", "removing a member from the configuration b", true},
		{"a voter not while the voters may not change", []string{"a"}, servers{v("a"), v("b")}, true, "", "", "", false},
		{"a learner at any time", []string{"a"}, servers{v("a"), l("b")}, true, "", "", "removing a member from the configuration b", true},
		{"a voter not while the rest could not go on", []string{"a", "c"}, servers{v("a"), v("b"), v("c")}, false, "", "c", "", false},
		{"another votes before the only voter goes", []string{"b"}, servers{v("a"), l("b")}, false, "", "", "promoting a learner to voter b", true},
		{"another leads before the leader goes", []string{"b"}, servers{v("a"), v("b")}, false, "", "", "passing the leadership on, to stop voting", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			view := clustertest.ClusterOf(t, c.members...)
			if c.dead != "" {
				view = clustertest.Grow(t, view, stopped(c.dead))
			}
			var lines []string
			s := selectionOf(clustertest.IdleRaft(t))
			s.Log = slog.New(recordingLogger{slog.DiscardHandler, &lines})
			for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
				applied := view.Voters.Index
				if name == c.lags {
					applied--
				}
				parttest.Hear(t, s.Base, name, health.Report{Applied: applied})
			}
			if !c.shut {
				s.changeDelay.Elected(0) // long ago
			}
			roles := map[string]state.Role{}
			for _, server := range c.servers {
				roles[server.name] = server.role
			}
			change, _ := s.nextChange(t.Context(), view, roles)
			clustertest.Diff(t, "acts", c.acts, change != nil)
			var want []string
			if c.want != "" {
				want = []string{c.want}
			}
			clustertest.Diff(t, "recordingLogger", want, lines)
		})
	}
}

// The longest lease that anybody may still count by is what the pause between changes is for.
func TestVoterSelectionWaitsForTheLongestLease(t *testing.T) {
	s, ceiling := selectionOf(clustertest.IdleRaft(t)), &parttest.Ceiling{Longest: time.Hour}
	s.ceiling = ceiling
	s.changeDelay.Elected(clustertest.BootNow().Add(-time.Minute))
	view := clustertest.ClusterOf(t, "a")
	clustertest.Diff(t, "open with a ceiling of an hour", false, s.mayChangeVoters(view))
	ceiling.Longest = 0
	clustertest.Diff(t, "open with the profile's lease", true, s.mayChangeVoters(view))
	s.suspended = machine.SuspensionsOf(&suspendedClock{})
	clustertest.Diff(t, "open after a suspension", false, s.mayChangeVoters(view))
}

// suspendedClock is that of a machine that is suspended again and again.
type suspendedClock struct {
	machine.Clock
	slept time.Duration
}

func (c *suspendedClock) Suspended() time.Duration { c.slept++; return c.slept }

// selectionOf returns the voter selection of node a.
func selectionOf(raft *consensus.Node) *VoterSelection {
	b := parttest.Base(raft.View())
	return NewVoterSelection(b, raft, &parttest.Ceiling{}, &Proposer{Node: "a", Raft: raft, Reports: b.Reports}, NewTransfer(b, raft, nil, keeperOf(b)))
}

// keeperOf returns a keeper that does not run.
func keeperOf(b health.Base) *hold.Keeper {
	return hold.NewKeeper(hold.KeeperOptions{
		Base: b, Ceiling: &parttest.Ceiling{}, Memory: &parttest.Memory{}, Fence: hold.NewFence(b.Clock, hold.NoFence(), b.Log),
	})
}

// recordingLogger is a logger that remembers what it was told: the voter selection says what it is about to change.
type recordingLogger struct {
	slog.Handler
	lines *[]string
}

func (s recordingLogger) Handle(_ context.Context, r slog.Record) error {
	line := r.Message
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "member" {
			line += " " + a.Value.String()
		}
		return true
	})
	*s.lines = append(*s.lines, line)
	return nil
}

func (recordingLogger) Enabled(context.Context, slog.Level) bool { return true }

// A member that leaves is a member until its daemon has stopped.
func TestVoterSelectionWaitsForMembers(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	s := selectionOf(clustertest.IdleRaft(t))
	s.changeDelay.Elected(0)
	acts := func() bool {
		change, _ := s.nextChange(t.Context(), view, map[string]state.Role{"a": state.Voter})
		return change != nil
	}
	view = clustertest.Grow(t, view, state.Command{Leave: &state.Leave{Node: "b"}})
	clustertest.Diff(t, "removes b, which runs", false, acts())
	view = clustertest.Grow(t, view, stopped("b"))
	clustertest.Diff(t, "removes b", true, acts())
}

// Members may still count by what was before: the voters of the last change, or an extended lease that has just ended.
func TestVoterSelectionWaitsAgain(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	extended := clustertest.Grow(t, view, state.Command{ExtendLease: &state.ExtendLease{Node: "b", Lease: time.Second}})
	for name, views := range map[string][2]*state.State{
		"other voters":             {view, view.WithVoters(view.Index+1, []string{"a"})},
		"end of a longer lease":    {extended, view},
		"nothing that concerns it": {view, clustertest.Grow(t, view, state.Command{Drain: &state.Drain{Node: "b", On: true}})},
	} {
		s := selectionOf(clustertest.IdleRaft(t))
		s.begin(views[0])
		s.changeDelay.Elected(0)
		s.updateChangeDelay(views[1])
		clustertest.Diff(t, "may change the voters after "+name, name == "nothing that concerns it", s.mayChangeVoters(views[1]))
	}
}

// A leader that was just elected does not know for how long a member has not run.
func TestVoterSelectionNoticesAbsentMembers(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	gone := clustertest.Grow(t, view, stopped("b"))
	s := selectionOf(clustertest.IdleRaft(t))
	s.begin(view)
	s.observeMembers(gone, 1)
	s.observeMembers(gone, 2)
	clustertest.Diff(t, "absent", map[string]promise.Instant{"b": 1}, s.absentSince)
	s.observeMembers(clustertest.Grow(t, gone, clustertest.Registering("b")), 3)
	clustertest.Diff(t, "members that are absent", 0, len(s.absentSince))
}

func TestVoterIsReplacedAfterAWhile(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	s := selectionOf(clustertest.IdleRaft(t))
	for _, absent := range []time.Duration{state.DefaultReplaceAfter - time.Minute, state.DefaultReplaceAfter} {
		s.absentSince = map[string]promise.Instant{"b": clustertest.BootNow().Add(-absent)}
		b := s.members(view, map[string]state.Role{"b": state.Voter})[0]
		clustertest.Diff(t, "given up after "+absent.String(), absent == state.DefaultReplaceAfter, b.Dead)
	}
}

// stopped is the command of a node whose daemon stops.
func stopped(name string) state.Command {
	return state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf(name)}}}
}
