package consensus

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/loop"
)

// fakeRaft lets a test control leadership.
type fakeRaft struct {
	leads  atomic.Bool
	term   atomic.Uint64
	behind atomic.Bool // the view lacks committed entries
	topic  loop.Topic
}

func (e *fakeRaft) Leads() bool  { return e.leads.Load() }
func (e *fakeRaft) Term() uint64 { return e.term.Load() }

func (e *fakeRaft) Elections() *loop.Topic { return &e.topic }

func (e *fakeRaft) Barrier(time.Duration) error {
	if e.behind.Load() {
		return errors.New("timeout")
	}
	return nil
}

// Duties start once this node leads and has caught up, stop when it loses leadership, and restart in a new term.
func TestDutiesRunWhileThisNodeLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var raft fakeRaft
		var started, running atomic.Int32
		l := NewLeadership(&raft, func(ctx context.Context) error {
			started.Add(1)
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- l.Run(ctx) }()
		expect := func(what string, wantStarted, wantRunning int32) {
			t.Helper()
			raft.topic.Notify()
			time.Sleep(2 * barrierRetry)
			synctest.Wait()
			if started.Load() != wantStarted || running.Load() != wantRunning {
				t.Fatalf("%s: started %d, running %d; want %d, %d", what, started.Load(), running.Load(), wantStarted, wantRunning)
			}
		}
		expect("started and running on a follower", 0, 0)
		raft.behind.Store(true)
		raft.leads.Store(true)
		expect("before everything committed is in view", 0, 0)
		raft.behind.Store(false)
		expect("on the leader", 1, 1)
		expect("when nothing changed", 1, 1)
		raft.term.Add(1) // It lost an election and won the next one in between.
		expect("in another term", 2, 1)
		raft.leads.Store(false)
		expect("after it lost the leadership", 2, 0)
		raft.leads.Store(true)
		expect("when it leads again", 3, 1)
		cancel()
		if err := <-done; err != nil || running.Load() != 0 {
			t.Errorf("Run() = %v, with %d duties running", err, running.Load())
		}
	})
}
