package leader

import (
	"context"
	"errors"
	"strings"
	"testing"

	"vipd/cluster/consensus"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

func TestAtLeader(t *testing.T) {
	a, b := clustertest.RaftOfTwo(t)
	leads, follows := proposerOf("a", a), proposerOf("b", b)
	never := func(context.Context, string) error { t.Error("the leader calls another"); return nil }
	clustertest.Check(t, leads.onLeader(t.Context(), func(context.Context) error { return nil }, never))

	tries := 0
	clustertest.Check(t, follows.onLeader(t.Context(), nil, func(context.Context, string) error {
		if tries++; tries == 1 {
			return errors.New("connection reset")
		} else if tries == 2 {
			return trust.NewCallError(state.ErrNotLeader)
		}
		return nil
	}))
	clustertest.Diff(t, "tries", 3, tries)

	refused := trust.NewCallError(state.ErrUnknownNode)
	if err := follows.onLeader(t.Context(), nil, func(context.Context, string) error { return refused }); !errors.Is(err, state.ErrUnknownNode) {
		t.Fatalf("refused with %v", err)
	}
	ctx, end := context.WithCancel(t.Context())
	err := follows.onLeader(ctx, nil, func(context.Context, string) error {
		end()
		return errors.New("connection reset")
	})
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "connection reset") {
		t.Fatalf("gave up with %v", err)
	}
}

func TestRefusedCommandKeepsItsReason(t *testing.T) {
	a := clustertest.RaftOfOne(t)
	m := proposerOf("a", a)
	out, err := m.commit(t.Context(), proposal{Command: state.Command{Ended: &state.Ended{Processes: []state.Process{{Node: "a", Incarnation: "earlier"}}}}})
	clustertest.Check(t, err)
	if !errors.Is(out.Error, state.ErrNotRunning) || out.Index != a.View().Index {
		t.Fatalf("outcome %+v at index %d", out, a.View().Index)
	}
}

// proposerOf returns the proposer of a node that knows no other.
func proposerOf(node string, raft *consensus.Node) *Proposer {
	return &Proposer{Node: node, Raft: raft, Reports: parttest.Base(raft.View()).Reports}
}
