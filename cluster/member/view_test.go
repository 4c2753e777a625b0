package member

import (
	"errors"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Who waits for something at a node learns at once that the node will not see it any more.
func TestWaitingEndsWithTheMembership(t *testing.T) {
	m := &Member{Raft: clustertest.IdleRaft(t)}
	m.changes = []*loop.Topic{m.Raft.Commits().Later()}
	ended := make(chan error, 1)
	go func() { ended <- m.WaitFor(t.Context(), func(*state.State) bool { return false }) }()
	m.Raft.Commits().End(ErrEnded)
	if err := clustertest.Await(t, "the end", ended); !errors.Is(err, ErrEnded) {
		t.Errorf("ended with %v", err)
	}
}
