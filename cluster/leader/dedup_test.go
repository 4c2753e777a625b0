package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

// specified is what a leader's view has for groups.
func specified(m *Proposer) (names []string) {
	for name := range m.Raft.View().Groups {
		names = append(names, name)
	}
	return names
}

// A copy of a command that comes late undoes nothing that was committed since: neither in the term that it was for, nor
// when the same node leads again.
func TestLateCopyIsNotCommitted(t *testing.T) {
	m := proposerOf("a", clustertest.RaftOfOne(t))
	term := m.Raft.Term()
	first := proposal{Command: clustertest.Groups(clustertest.Group("first", "10.0.0.1/24")), Term: term, ID: "1"}
	second := proposal{Command: clustertest.Groups(clustertest.Group("second", "10.0.0.2/24")), Term: term, ID: "2"}
	once, err := m.Receive(t.Context(), first)
	clustertest.Check(t, err)
	_, err = m.Receive(t.Context(), second)
	clustertest.Check(t, err)

	again, err := m.Receive(t.Context(), first)
	clustertest.Check(t, err)
	clustertest.Diff(t, "what the copy is told", once, again)
	clustertest.Diff(t, "groups", []string{"second"}, specified(m))

	former := proposal{Command: first.Command, Term: term - 1, ID: "3"}
	if _, err = m.Receive(t.Context(), former); !errors.Is(err, state.ErrNotLeader) {
		t.Errorf("a command for a former leader: %v", err)
	}
	clustertest.Diff(t, "groups", []string{"second"}, specified(m))
}

// Who asks again, since the connection broke, is told what became of the first copy.
func TestSenderThatAsksAgainIsAnswered(t *testing.T) {
	m := proposerOf("a", clustertest.RaftOfOne(t))
	p := proposal{Command: clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")), Term: m.Raft.Term(), ID: "4"}
	gone, end := context.WithCancel(t.Context())
	end()
	if _, err := m.Receive(gone, p); err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	out, err := m.Receive(t.Context(), p)
	clustertest.Check(t, err)
	clustertest.Diff(t, "groups", []string{"web"}, specified(m))
	if out.Error != nil || out.Index == 0 {
		t.Errorf("told %+v", out)
	}
}

// Receipts are of one term, and for a time.
func TestReceipts(t *testing.T) {
	var r dedup
	now := time.Now()
	for _, tt := range []struct {
		term  uint64
		id    string
		after time.Duration
		first bool
	}{
		{1, "a", 0, true}, {1, "a", 0, false}, {1, "b", dedupFor, true}, {1, "a", dedupFor, false},
		{1, "a", dedupFor + 1, true}, {1, "b", dedupFor + 1, false}, {2, "b", dedupFor + 2, true},
	} {
		if _, first := r.take(tt.term, tt.id, now.Add(tt.after)); first != tt.first {
			t.Errorf("%+v: first %t", tt, first)
		}
	}
	if len(r.order) != 1 || len(r.byID) != 1 {
		t.Errorf("%d and %d receipts are kept of a former term", len(r.order)-1, len(r.byID)-1)
	}
}

// A node that gave up waiting says again that it has started, as a new proposal.
func TestWhatTheStateHasIsNotWrittenAgain(t *testing.T) {
	m := proposerOf("a", clustertest.RaftOfOne(t))
	proposed(t, m.Raft, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	for _, cmd := range []state.Command{clustertest.Registering("b"), {RecordEvents: &state.RecordEvents{Node: "b", Seq: 1}}} {
		want := outcome{Index: m.Raft.View().Index + 1}
		for _, id := range []string{"1", "2"} {
			got, err := m.Receive(t.Context(), proposal{Command: cmd, Term: m.Raft.Term(), ID: cmd.Name() + id})
			clustertest.Check(t, err)
			clustertest.Diff(t, cmd.Name(), want, got)
		}
	}
	before, behind := m.Raft.View().Index, clustertest.Registering("b")
	behind.Started.Incarnation = "another"
	got, err := m.Receive(t.Context(), proposal{Command: behind, Term: m.Raft.Term(), ID: "3"})
	if err != nil || got.Error == nil || !errors.Is(got.Error, state.ErrRunning) || m.Raft.View().Index != before {
		t.Errorf("a start that does not know of the former one: %+v, %v; the state had index %d", got, err, before)
	}
}

// When a hundred hosts started at once, the leader fell behind its own log, and took up to 23 copies from each.
func TestCopiesThatComeTogetherAreWrittenOnce(t *testing.T) {
	m := proposerOf("a", clustertest.RaftOfOne(t))
	proposed(t, m.Raft, state.Command{Join: &state.Join{Node: clustertest.NodeNamed("b")}})
	proposed(t, m.Raft, clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	takeover := clustertest.Give(m.Raft.View(), "b", "web")
	takeover.By, takeover.Assign.Moves[0].Reason = "b", state.Reason{Cause: state.NodeFailed, Node: "a"}
	explanation := state.Command{Explain: &state.Explain{Why: state.Reason{Cause: state.NodePartitioned, Node: "a"}}}
	for _, cmd := range []state.Command{clustertest.Registering("b"), {RecordEvents: &state.RecordEvents{Node: "b", Seq: 1}}, takeover, explanation} {
		before := m.Raft.View().Index
		var copies sync.WaitGroup
		for i := range 20 {
			copies.Go(func() {
				if out, err := m.Receive(t.Context(), proposal{Command: cmd, Term: m.Raft.Term(), ID: fmt.Sprint(cmd.Name(), i)}); err != nil || out.Error != nil {
					t.Errorf("%s: %+v, %v", cmd.Name(), out, err)
				}
			})
		}
		copies.Wait()
		clustertest.Diff(t, "entries for "+cmd.Name(), 1, m.Raft.View().Index-before)
	}
}
