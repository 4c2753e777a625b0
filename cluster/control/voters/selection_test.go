package voters

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/uptime"
)

func TestSelection(t *testing.T) {
	// Each letter is a node. Node a is the leader.
	for _, c := range []struct {
		name     string
		members  string // in the state
		voters   string // in Raft's configuration
		learners string
		delayed  bool   // the delay between changes is not over
		lags     string // a node that has not caught up
		diverged string // a node that rejects the leader's entries
		ahead    string // a node that has applied more entries than the leader
		stopping string // a node whose daemon is stopping
		waits    string // a node in its startup wait
		dead     string // a node that is not running
		noLease  string // the nodes that report no lease
		want     string // the log message, or "" if nothing happens
		changes  bool
	}{
		{name: "single node", members: "a", voters: "a"},
		{name: "a new member becomes a learner", members: "ab", voters: "a", want: "adding a learner b", changes: true},
		{
			name: "a learner is added during the delay", members: "ab", voters: "a", delayed: true,
			want: "adding a learner b", changes: true,
		},
		{
			name: "two of two vote", members: "ab", voters: "a", learners: "b", want: "promoting a learner to voter b",
			changes: true,
		},
		{name: "no promotion during the delay", members: "ab", voters: "a", learners: "b", delayed: true},
		{name: "a lagging learner is not promoted", members: "ab", voters: "a", learners: "b", lags: "b"},
		{name: "a learner with a diverged log is not promoted", members: "ab", voters: "a", learners: "b", diverged: "b"},
		{name: "a learner that is ahead is not promoted", members: "ab", voters: "a", learners: "b", ahead: "b"},
		{name: "a stopping learner is not promoted", members: "ab", voters: "a", learners: "b", stopping: "b"},
		{name: "a learner is not promoted during its startup wait", members: "ab", voters: "a", learners: "b", waits: "b"},
		{name: "no promotion during the startup wait of a voter", members: "abc", voters: "ab", learners: "c", waits: "b"},
		{name: "a learner without a lease is not promoted", members: "ab", voters: "a", learners: "b", noLease: "b"},
		{
			name: "nor while the leader has none", members: "ab", voters: "a", learners: "b", noLease: "ab",
		},
		{
			name: "a leader without a lease leaves a pair", members: "b", voters: "ab", noLease: "ab",
			want: "transferring leadership in order to stop voting",
		},
		{
			name: "a leader without a lease removes the cause", members: "a", voters: "ab", noLease: "ab",
			want: "removing a member from the configuration b", changes: true,
		},
		{name: "a stopped learner is not promoted", members: "ab", voters: "a", learners: "b", dead: "b"},
		{
			name: "the learner that has caught up is promoted", members: "abc", voters: "a", learners: "bc", lags: "b",
			want: "promoting a learner to voter c", changes: true,
		},
		{
			name: "three of three vote", members: "abc", voters: "ab", learners: "c",
			want: "promoting a learner to voter c", changes: true,
		},
		{name: "three of four vote", members: "abcd", voters: "abc", learners: "d"},
		{
			name: "five of five vote", members: "abcde", voters: "abc", learners: "de",
			want: "promoting a learner to voter d", changes: true,
		},
		{name: "five of six vote", members: "abcdef", voters: "abcde", learners: "f"},
		{
			name: "a removed voter leaves", members: "a", voters: "ab",
			want: "removing a member from the configuration b", changes: true,
		},
		{name: "no voter leaves during the delay", members: "a", voters: "ab", delayed: true},
		{
			name: "a learner leaves during the delay", members: "a", voters: "a", learners: "b", delayed: true,
			want: "removing a member from the configuration b", changes: true,
		},
		{name: "no voter leaves if that costs the quorum", members: "ac", voters: "abc", dead: "c"},
		{name: "a voter without a lease does not count for the quorum", members: "ac", voters: "abc", noLease: "c"},
		{
			name: "the only voter is replaced before it leaves", members: "b", voters: "a", learners: "b",
			want: "promoting a learner to voter b", changes: true,
		},
		{
			name: "the leader steps down before it leaves", members: "b", voters: "ab",
			want: "transferring leadership in order to stop voting",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			view := clustertest.ClusterOf(t, strings.Split(c.members, "")...)
			if c.dead != "" {
				view = clustertest.Grow(t, view, stopped(c.dead))
			}
			var lines []string
			s := newTestSelection(clustertest.IdleRaft(t))
			s.Log = slog.New(recordingLogger{slog.DiscardHandler, &lines})
			for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
				applied := view.Voters.Index
				switch name {
				case c.lags:
					applied--
				case c.ahead:
					applied = view.Index + 1
				}
				report := health.Report{Applied: applied, StartupWait: name == c.waits, NoLease: strings.Contains(c.noLease, name)}
				report.Stopping = name == c.stopping
				parttest.Deliver(t, s.Health, name, report)
			}
			s.Raft = replicatedRaft{Raft: s.Raft, except: c.diverged}
			s.Configuration = fakeConfiguration{isDelayed: c.delayed}
			roles := map[string]state.Role{}
			for _, name := range c.voters {
				roles[string(name)] = state.Voter
			}
			for _, name := range c.learners {
				roles[string(name)] = state.Learner
			}
			change, _ := s.nextChange(t.Context(), s.Health.Cluster().Assuming(view, nil), roles)
			clustertest.Diff(t, "changes", c.changes, change != nil)
			var want []string
			if c.want != "" {
				want = []string{c.want}
			}
			clustertest.Diff(t, "log", want, lines)
		})
	}
}

// replicatedRaft says that all peers but one share the leader's log.
type replicatedRaft struct {
	Raft
	except string
}

func (r replicatedRaft) SharesLog(peer string) bool { return peer != r.except }

// fakeConfiguration only says whether the voters may change.
type fakeConfiguration struct {
	Configuration
	isDelayed bool
}

func (c fakeConfiguration) MayChangeVoters() bool { return !c.isDelayed }

// recordingLogger records each message with its "member" attribute.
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

// A leaving member stays in the state until its daemon has stopped.
func TestSelectionWaitsForMembers(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	s := newTestSelection(clustertest.IdleRaft(t))
	changes := func() bool {
		change, _ := s.nextChange(t.Context(), s.Health.Cluster().Assuming(view, nil), map[string]state.Role{"a": state.Voter})
		return change != nil
	}
	view = clustertest.Grow(t, view, state.Command{Leave: &state.Leave{Node: "b"}})
	clustertest.Diff(t, "removes b, which runs", false, changes())
	view = clustertest.Grow(t, view, stopped("b"))
	clustertest.Diff(t, "removes b", true, changes())
}

// Two of three voters are being removed, so each removal needs the other one's vote. On a busy cluster, no report ever has the
// newest index.
func TestLeavingVoterCountsForQuorum(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	s := newTestSelection(clustertest.IdleRaft(t))
	parttest.Deliver(t, s.Health, "a", health.Report{Applied: view.Index})
	for _, name := range []string{"b", "c"} {
		parttest.Deliver(t, s.Health, name, health.Report{Applied: view.Index})
		view = clustertest.Grow(t, view, state.Command{Leave: &state.Leave{Node: name}}, stopped(name))
	}
	servers := map[string]state.Role{"a": state.Voter, "b": state.Voter, "c": state.Voter}
	change, _ := s.nextChange(t.Context(), s.Health.Cluster().Assuming(view, nil), servers)
	clustertest.Diff(t, "removes a voter", true, change != nil)
}

// A new leader counts a member's absence from when it first sees it.
func TestSelectionNoticesAbsentMembers(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	gone := clustertest.Grow(t, view, stopped("b"))
	s := newTestSelection(clustertest.IdleRaft(t))
	s.observeMembers(gone, 1)
	s.observeMembers(gone, 2)
	clustertest.Diff(t, "absent", map[string]uptime.Instant{"b": 1}, s.absentSince)
	s.observeMembers(clustertest.Grow(t, gone, clustertest.StartedCommand("b")), 3)
	clustertest.Diff(t, "members that are absent", 0, len(s.absentSince))
}

func TestVoterIsReplacedAfterAWhile(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	s := newTestSelection(clustertest.IdleRaft(t))
	for _, absent := range []time.Duration{state.DefaultReplaceAfter - time.Minute, state.DefaultReplaceAfter} {
		s.absentSince = map[string]uptime.Instant{"b": clustertest.BootNow().Add(-absent)}
		b := s.members(s.Health.Cluster().Assuming(view, nil), map[string]state.Role{"b": state.Voter})[0]
		clustertest.Diff(t, "dead after "+absent.String(), absent == state.DefaultReplaceAfter, b.Dead)
	}
}

// stopped returns the command that a node commits when its daemon stops.
func stopped(name string) state.Command {
	return state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf(name)}}}
}

// newTestSelection returns the Selection of node a.
func newTestSelection(raft *consensus.Node) *Selection {
	return NewSelection(Options{
		Log:                clustertest.Quiet(),
		Raft:               raft,
		Configuration:      fakeConfiguration{},
		Health:             parttest.Store(raft.View()),
		TransferLeadership: func(context.Context) bool { return true },
	})
}
