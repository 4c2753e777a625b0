package consensus

import (
	"errors"
	"sync/atomic"
	"testing"

	"vipd/e2e/poll"

	"github.com/hashicorp/raft"
)

// brokenStable is a store on a disk that can fail.
type brokenStable struct {
	raft.StableStore
	broken  atomic.Bool
	refused atomic.Bool // a write was attempted while broken
}

func (s *brokenStable) SetUint64(key []byte, value uint64) error {
	if s.broken.Load() {
		s.refused.Store(true)
		return errors.New("read-only file system")
	}
	return s.StableStore.SetUint64(key, value)
}

// A node that cannot write a new term stops voting, and can be closed like any other.
func TestTermThatCannotBeWritten(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		stable := &brokenStable{StableStore: b.options.Stable}
		b.stop()
		b.wrapStable = func(s raft.StableStore) raft.StableStore {
			stable.StableStore = s
			return stable
		}
		b.start(false)
		b.awaitView(a)
		stable.broken.Store(true)
		term := b.Term()
		c.lead(a)
		poll.Until(t, "b is asked to write a term", stable.refused.Load)
		c.propose(startedCommand("c"))
		if got := b.Term(); got != term {
			t.Errorf("b entered term %d, which it could not write", got)
		}
		if b.View().Nodes["c"].Live() {
			t.Error("b applied an entry of a term that it could not write")
		}
		b.stop()
	})
}
