package core

import (
	"errors"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

// A wait for the state returns as soon as the member has stopped.
func TestWaitForEndsWithMember(t *testing.T) {
	m := &Core{Raft: clustertest.IdleRaft(t)}
	m.changes = []*loop.Topic{m.Raft.Commits().Later()}
	ended := make(chan error, 1)
	go func() { ended <- m.WaitForState(t.Context(), func(*state.State) bool { return false }) }()
	m.Raft.Commits().End(ErrEnded)
	if err := clustertest.Await(t, "WaitFor to return", ended); !errors.Is(err, ErrEnded) {
		t.Errorf("WaitFor() = %v, want ErrEnded", err)
	}
}
