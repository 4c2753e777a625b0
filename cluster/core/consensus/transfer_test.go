package consensus

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// stallingLog is a log store whose writes can hang. While stalls is true, StoreLogs blocks until resume is closed.
type stallingLog struct {
	raft.LogStore
	stalls *atomic.Bool
	resume chan struct{}
}

func (l stallingLog) StoreLogs(entries []*raft.Log) error {
	err := l.LogStore.StoreLogs(entries)
	if l.stalls.Load() {
		<-l.resume
	}
	return err
}

// A voter whose disk hangs still responds to heartbeats, but cannot take over the leadership. The leader must accept commands
// after several failed transfers to that voter, and a transfer must succeed once the disk works again.
func TestRepeatedTransfersToAStalledVoter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, _ := threeVoters(t)
		var stalls atomic.Bool
		resume := make(chan struct{})
		b.wrapLogs = func(logs raft.LogStore) raft.LogStore { return stallingLog{logs, &stalls, resume} }
		b.restart()
		b.awaitView(a)
		stalls.Store(true)
		a.propose(startedCommand("a"))

		for range 3 {
			if a.Transfer(t.Context(), "b") == nil {
				t.Error("a transfer to the stalled voter succeeded")
			}
			synctest.Wait()
		}
		if _, err := a.Propose(t.Context(), startedCommand("b")); err != nil {
			t.Errorf("the leader cannot commit after the failed transfers: %v", err)
		}

		close(resume)
		b.lead(a)
	})
}
