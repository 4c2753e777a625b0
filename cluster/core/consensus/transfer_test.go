package consensus

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
		resume := b.restartWithStallingLog(&stalls)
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

		resume()
		b.lead(a)
	})
}

// A voter that may not campaign must decline a transfer. If it accepted, it would start a new term and request no votes, which
// would leave the cluster without a leader.
func TestVoterThatMayNotCampaignDeclinesATransfer(t *testing.T) {
	for name, preventCampaign := range map[string]func(*peer){
		"possibly removed": func(p *peer) { p.DisableCampaign(true) },
		"disk not verified": func(p *peer) {
			p.unverified = true
			p.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				a, b, _ := threeVoters(t)
				preventCampaign(b)
				a.propose(startedCommand("a"))
				b.awaitView(a)
				term := a.Term()

				if a.Transfer(t.Context(), "b") == nil {
					t.Error("the transfer succeeded")
				}
				synctest.Wait()
				diff(t, "b's term", term, b.Term())
				if _, err := a.Propose(t.Context(), startedCommand("b")); err != nil {
					t.Errorf("the leader cannot commit after the transfer: %v", err)
				}

				b.DisableCampaign(false)
				b.SetVerified(true)
				b.lead(a)
			})
		})
	}
}

// Raft appends nothing during a transfer, not even the empty entry that announces a commit. If the transfer fails, the followers
// must still learn of that commit without waiting for commitTimeout.
func TestCommitDuringAFailedTransferIsAnnounced(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		var stalls atomic.Bool
		resumeB := b.restartWithStallingLog(&stalls)
		resumeC := c.restartWithStallingLog(&stalls)
		c.DisableCampaign(true)
		a.propose(startedCommand("a"))
		b.awaitView(a)
		c.awaitView(a)
		synctest.Wait()

		stalls.Store(true)
		var calls sync.WaitGroup
		calls.Go(func() { _, _ = a.Propose(t.Context(), startedCommand("b")) })
		synctest.Wait()
		calls.Go(func() { _ = a.Transfer(t.Context(), "c") })
		synctest.Wait()
		resumeB() // The command is committed while the transfer waits for c to catch up.
		synctest.Wait()
		resumeC()
		calls.Wait()

		start := time.Now()
		b.awaitView(a)
		if took := time.Since(start); took > commitTimeout/2 {
			t.Errorf("b learned of the commit after %v", took)
		}
	})
}
