package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/poll"
)

func TestThreeNodesAgree(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		diff(t, "voters", state.Voters{Index: a.NewestConfig(), Names: []string{"a", "b", "c"}}, a.View().Voters)
		diff(t, "servers", map[string]state.Role{"a": state.Voter, "b": state.Voter, "c": state.Voter}, a.Servers())
		poll.Until(t, "b knows the leader", func() bool {
			name, address := b.Leader()
			return name == "a" && address == a.address
		})

		a.propose(startedCommand("a"), startedCommand("b"))
		other := startedCommand("b")
		other.Started.DataDirID = "another disk"
		result, err := a.Propose(t.Context(), other)
		check(t, err)
		if !errors.Is(result.Err, state.ErrWrongDataDir) {
			t.Fatalf("start with another data directory: got %v, want ErrWrongDataDir", result.Err)
		}
		b.awaitView(a)
		c.awaitView(a)
		at, index := a.lastEntry()
		poll.Until(t, "c has the whole log", func() bool {
			term, last := c.lastEntry()
			return term == at && last == index
		})
	})
}

func TestFollowerRejectsLeaderOperations(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, _ := threeVoters(t)
		b.awaitView(a)
		before := b.View()
		_, err := b.Propose(t.Context(), startedCommand("b"))
		for what, err := range map[string]error{
			"propose":       err,
			"barrier":       b.Barrier(timeout),
			"add learner":   b.AddLearner("d", "127.0.0.1:1"),
			"add voter":     b.AddVoter("d", "127.0.0.1:1"),
			"remove server": b.RemoveServer("c"),
		} {
			if !errors.Is(err, state.ErrNotLeader) {
				t.Errorf("%s: %v", what, err)
			}
		}
		diff(t, "view", before, b.View())
	})
}

func TestStoppedNodeDoesNotLead(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		a.stop()
		if _, err := a.Propose(t.Context(), startedCommand("a")); !errors.Is(err, state.ErrNotLeader) {
			t.Fatalf("propose: %v", err)
		}
	})
}

func TestUnverifiedNodeDoesNotVote(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		b := &peer{t: t, name: "b", path: t.TempDir(), address: "127.0.0.1:0", unverified: true}
		b.start(false)
		t.Cleanup(b.stop)
		request := &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.address)},
			Term:      100, LastLogTerm: 99, LastLogIndex: 99, LeadershipTransfer: true,
		}
		var response raft.RequestVoteResponse
		err := a.transport.RequestVote("b", raft.ServerAddress(b.address), request, &response)
		if err == nil || response.Granted {
			t.Errorf("RequestVote returned %+v, want an error", response)
		}
	})
}

func TestTransfer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		term := b.Term()
		check(t, a.Transfer(t.Context(), "b"))
		poll.Until(t, "a follows b", func() bool {
			name, _ := a.Leader()
			return !a.Leads() && name == "b"
		})
		if b.Term() <= term {
			t.Fatalf("Term() = %d after the transfer, want more than %d", b.Term(), term)
		}
		b.propose(startedCommand("b"))
		a.awaitView(b)
		c.awaitView(b)
		if err := b.Transfer(t.Context(), "d"); err == nil {
			t.Error("Transfer to a non-member succeeded")
		}
	})
}

// Without an intervention, heartbeats would keep a leader in place although it cannot write.
func TestLeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		a.hangs.Store(true)
		diff(t, "a leads", false, a.Leads())
		poll.Until(t, "another leads", func() bool { return b.Leads() || c.Leads() })
		a.hangs.Store(false)
		poll.Until(t, "a follows", func() bool {
			name, _ := a.Leader()
			return name == "b" || name == "c"
		})
	})
}

func TestRemovedServerReceivesNoEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		a.asLeader(func() error { return a.RemoveServer("c") })
		diff(t, "voters", []string{"a", "b"}, a.View().Voters.Names)
		a.propose(startedCommand("a"))
		b.awaitView(a)
		if c.View().Nodes["a"].Live() {
			t.Fatal("c still receives commands")
		}
	})
}

func TestRestartKeepsTheState(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		a.propose(startedCommand("a"), startedCommand("c"))
		want := a.View()
		for _, p := range []*peer{a, b, c} {
			p.stop()
		}
		a.start(false)
		if a.CaughtUp() {
			t.Fatal("caught up with its log before anything was applied")
		}
		b.start(false)
		a.lead(b)
		diff(t, "view", want, a.View())
		if !a.CaughtUp() {
			t.Fatal("not caught up although everything is applied")
		}
		b.awaitView(a)
		a.propose(startedCommand("b"))
		c.start(false)
		c.awaitView(a)
		poll.Until(t, "c caught up", c.CaughtUp)
	})
}

func TestSnapshotIsRestoredAndReplicated(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		check(t, a.setTrailingLogs(100))
		var proposers sync.WaitGroup
		for i := range 20 { // 200 in all, more than the log retains behind a snapshot
			proposers.Go(func() {
				for j := range 10 {
					if _, err := a.Propose(t.Context(), joinCommand(fmt.Sprintf("n%d-%d", i, j))); err != nil {
						t.Errorf("propose: %v", err)
					}
				}
			})
		}
		proposers.Wait()
		configured := a.NewestConfig()
		check(t, a.raft().Snapshot().Error())
		if first, err := a.log.FirstIndex(); err != nil || first <= configured {
			t.Fatalf("log begins at %d, configuration is at %d: %v", first, configured, err)
		}
		a.propose(joinCommand("after"))
		want := a.View()

		b := newPeer(t, "b", false)
		check(t, a.AddLearner("b", b.address))
		b.awaitView(a)
		diff(t, "configuration after a snapshot", a.NewestConfig(), b.NewestConfig())

		a.restart()
		a.lead()
		diff(t, "nodes after a restart", want.Nodes, a.View().Nodes)
		if !a.CaughtUp() {
			t.Fatal("not caught up")
		}
		diff(t, "configuration", a.View().Voters.Index, a.NewestConfig())
		if n := a.NewestConfig(); n < configured {
			t.Fatalf("configuration at %d; was at %d", n, configured)
		}
	})
}

func TestUnknownCommandStopsTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		check(t, a.raft().Apply([]byte(`{"v":99,"at":"2026-01-02T03:04:05Z"}`), timeout).Error())
		before := a.View()
		if result, err := a.Propose(t.Context(), startedCommand("a")); err == nil && result.Err == nil {
			t.Fatal("a command was applied after an unreadable one")
		}
		diff(t, "view", before, a.View())
		diff(t, "fatal errors", 1, len(a.fatal))
	})
}

// The error for a snapshot that is too new names the required version.
func TestSnapshotThatIsTooNew(t *testing.T) {
	fatal := loop.NewFatal()
	f := newFSM(fatal)
	err := f.Restore(io.NopCloser(strings.NewReader(`{"version":1000}`)))
	var tooOld *state.TooOldError
	if !errors.As(err, &tooOld) || !errors.As(<-fatal, &tooOld) || f.restoreErr == nil {
		t.Errorf("Restore() = %v, want a fatal TooOldError", err)
	}
}

// Raft's attributes stay inside the message, because its key "node" would clash with the daemon's.
func TestRaftLogsAtDebugLevel(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", "a")
	Logger(log).Error("entering candidate state", "node", "Node at a:2 [Candidate]", "term", 2)
	got := out.String()
	if strings.Count(got, "\n") != 1 ||
		!strings.Contains(got, `level=DEBUG msg="[ERROR] raft: entering candidate state: `) {
		t.Error(got)
	}
}
