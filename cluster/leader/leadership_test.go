package leader

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

// elections is a Raft whose leadership a test says.
type elections struct {
	leads  atomic.Bool
	term   atomic.Uint64
	behind atomic.Bool // what was committed before is not in view yet
	topic  loop.Topic
}

func (e *elections) Leads() bool  { return e.leads.Load() }
func (e *elections) Term() uint64 { return e.term.Load() }

func (e *elections) Elections() *loop.Topic { return &e.topic }

func (e *elections) Barrier(time.Duration) error {
	if e.behind.Load() {
		return errors.New("timeout")
	}
	return nil
}

// Duties run once this node leads and knows everything, end when it does not lead any more, and begin anew in another term.
func TestDutiesRunWhileThisNodeLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var raft elections
		var begun, running atomic.Int32
		l := NewLeadership(&raft, func(ctx context.Context) error {
			begun.Add(1)
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return nil
		})
		ctx, end := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- l.Run(ctx) }()
		expect := func(what string, wantBegun, wantRunning int32) {
			t.Helper()
			raft.topic.Notify()
			time.Sleep(2 * barrierRetry)
			synctest.Wait()
			clustertest.Diff(t, what, [2]int32{wantBegun, wantRunning}, [2]int32{begun.Load(), running.Load()})
		}
		expect("begun and running on a follower", 0, 0)
		raft.behind.Store(true)
		raft.leads.Store(true)
		expect("before everything committed is in view", 0, 0)
		raft.behind.Store(false)
		expect("on the leader", 1, 1)
		expect("when nothing changed", 1, 1)
		raft.term.Add(1) // it lost an election and won the next one in between
		expect("in another term", 2, 1)
		raft.leads.Store(false)
		expect("after it lost the leadership", 2, 0)
		raft.leads.Store(true)
		expect("when it leads again", 3, 1)
		end()
		clustertest.Diff(t, "error", nil, <-done)
		clustertest.Diff(t, "running at the end", 0, running.Load())
	})
}
