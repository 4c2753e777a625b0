package proposer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// groupNames returns the names of the groups in a proposer's view.
func groupNames(proposer *Proposer) (names []string) {
	for name := range proposer.Raft.View().Groups {
		names = append(names, name)
	}
	return names
}

// A delayed duplicate must not undo a later command, neither in its own term nor in a later one.
func TestDelayedDuplicateIsNotCommitted(t *testing.T) {
	proposer := proposerOf("a", clustertest.RaftOfOne(t))
	term := proposer.Raft.Term()
	first := proposal{Command: clustertest.Groups(clustertest.Group("first", "10.0.0.1/24")), Term: term, ID: "1"}
	second := proposal{Command: clustertest.Groups(clustertest.Group("second", "10.0.0.2/24")), Term: term, ID: "2"}
	once, err := proposer.Receive(t.Context(), first)
	clustertest.Check(t, err)
	_, err = proposer.Receive(t.Context(), second)
	clustertest.Check(t, err)

	again, err := proposer.Receive(t.Context(), first)
	clustertest.Check(t, err)
	clustertest.Diff(t, "outcome of the duplicate", once, again)
	clustertest.Diff(t, "groups", []string{"second"}, groupNames(proposer))

	former := proposal{Command: first.Command, Term: term - 1, ID: "3"}
	if _, err = proposer.Receive(t.Context(), former); !errors.Is(err, state.ErrNotLeader) {
		t.Errorf("a command for a former leader: %v", err)
	}
	clustertest.Diff(t, "groups", []string{"second"}, groupNames(proposer))
}

func TestRetryGetsOutcomeOfFirstCopy(t *testing.T) {
	proposer := proposerOf("a", clustertest.RaftOfOne(t))
	p := proposal{
		Command: clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")), Term: proposer.Raft.Term(), ID: "4",
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := proposer.Receive(canceled, p); err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	out, err := proposer.Receive(t.Context(), p)
	clustertest.Check(t, err)
	clustertest.Diff(t, "groups", []string{"web"}, groupNames(proposer))
	if out.Error != nil || out.Index == 0 {
		t.Errorf("outcome %+v, want success", out)
	}
}

func TestDedupForgetsByTermAndAge(t *testing.T) {
	var r dedup
	now := time.Now()
	for _, tt := range []struct {
		term  uint64
		id    string
		after time.Duration
		first bool
	}{
		{1, "a", 0, true}, {1, "a", 0, false}, {1, "b", dedupRetention, true}, {1, "a", dedupRetention, false},
		{1, "a", dedupRetention + 1, true}, {1, "b", dedupRetention + 1, false}, {2, "b", dedupRetention + 2, true},
	} {
		if _, first := r.register(tt.term, tt.id, now.Add(tt.after)); first != tt.first {
			t.Errorf("%+v: first %t", tt, first)
		}
	}
	if len(r.order) != 1 || len(r.byID) != 1 {
		t.Errorf("%d and %d entries of a former term are kept", len(r.order)-1, len(r.byID)-1)
	}
}

// countingProposer returns a proposer whose Raft counts the commands that it applies.
func countingProposer(t *testing.T) (*Proposer, *atomic.Int64) {
	applied := new(atomic.Int64)
	count := func(committed, _ *state.State) *state.State {
		applied.Add(1)
		return committed
	}
	return proposerOf("a", clustertest.RaftOfOne(t, func(o *consensus.Options) { o.Verify = count })), applied
}

// A node that timed out retries its status commands as new proposals.
func TestOutdatedCommandIsNotAppended(t *testing.T) {
	proposer, applied := countingProposer(t)
	clustertest.Commit(t, proposer.Raft, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	for _, cmd := range []state.Command{
		clustertest.StartedCommand("b"), {RecordEvents: &state.RecordEvents{Node: "b", Seq: 1}},
	} {
		before := applied.Load()
		for _, id := range []string{"1", "2"} {
			got, err := proposer.Receive(t.Context(), proposal{
				Command: cmd, Term: proposer.Raft.Term(), ID: cmd.Name() + id,
			})
			clustertest.Check(t, err)
			clustertest.Diff(t, cmd.Name(), outcome{Index: proposer.Raft.View().Index}, got)
		}
		clustertest.Diff(t, "entries for "+cmd.Name(), 1, applied.Load()-before)
	}
	before := proposer.Raft.View().Index
	behind := clustertest.StartedCommand("b")
	behind.Started.Incarnation = "another"
	got, err := proposer.Receive(t.Context(), proposal{Command: behind, Term: proposer.Raft.Term(), ID: "3"})
	if err != nil || got.Error == nil || !errors.Is(got.Error, state.ErrRunning) || proposer.Raft.View().Index != before {
		t.Errorf("start that ignores the running process: %+v, %v; the state had index %d", got, err, before)
	}
}

// When many hosts start at once, the leader lags and each of them retries many times.
func TestConcurrentRetriesAreAppendedOnce(t *testing.T) {
	proposer, applied := countingProposer(t)
	clustertest.Commit(t, proposer.Raft, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	clustertest.Commit(t, proposer.Raft, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	takeover := clustertest.Give(proposer.Raft.View(), "b", "web")
	takeover.By = "b"
	takeover.Assign.Moves[0].Reason = state.Reason{Cause: state.NodeFailed, Node: "a"}
	explanation := state.Command{Explain: &state.Explain{Why: state.Reason{Cause: state.NodePartitioned, Node: "a"}}}
	for _, cmd := range []state.Command{
		clustertest.StartedCommand("b"), {RecordEvents: &state.RecordEvents{Node: "b", Seq: 1}}, takeover, explanation,
	} {
		before := applied.Load()
		var copies sync.WaitGroup
		for i := range 20 {
			copies.Go(func() {
				out, err := proposer.Receive(t.Context(), proposal{
					Command: cmd, Term: proposer.Raft.Term(), ID: fmt.Sprint(cmd.Name(), i),
				})
				if err != nil || out.Error != nil {
					t.Errorf("%s: %+v, %v", cmd.Name(), out, err)
				}
			})
		}
		copies.Wait()
		clustertest.Diff(t, "entries for "+cmd.Name(), 1, applied.Load()-before)
	}
}
