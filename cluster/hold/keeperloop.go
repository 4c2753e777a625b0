package hold

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/promise"
)

// minTimer is the shortest time that the timer is set to. A deadline that does not advance would otherwise keep a
// processor busy, and under real-time scheduling stop the whole host.
const minTimer = 100 * time.Microsecond

// Receive handles datagrams of the promise. The caller passes all that were waiting in the socket, so that no member is
// taken for silent while its renewal is among them.
func (k *Keeper) Receive(messages ...promise.Message) {
	k.update(func() { k.handle(messages) })
}

// Run keeps and gets promises until ctx ends. Then it shuts the fence, unless the fence is kept for the next start.
func (k *Keeper) Run(ctx context.Context) error {
	timer, err := k.Clock.NewTimer()
	if err != nil {
		return fmt.Errorf("keep promises: %w", err)
	}
	waker, err := k.Clock.NewResumeTimer()
	if err != nil {
		return errors.Join(fmt.Errorf("keep promises: %w", err), timer.Close())
	}
	var clock sync.WaitGroup
	defer k.writers.Wait()
	defer clock.Wait()
	defer timer.Close() // ends timer.Wait
	defer waker.Close()
	defer k.stop()
	k.stepMu.Lock()
	k.timer, k.running = timer, true
	k.stepMu.Unlock()
	k.update(k.observeState)
	clock.Go(func() { timer.Wait(k.onTimer) })
	clock.Go(func() { waker.Wait(func() { k.update(func() {}) }) }) // the timer may fire later after a suspension
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.wake:
			k.update(k.observeState)
		}
	}
}

// update runs step with the machines locked, and then performs what is due. While the keeper does not run, it does
// nothing: a message is lost then, as in the network.
func (k *Keeper) update(step func()) {
	k.stepMu.Lock()
	defer k.stepMu.Unlock()
	if !k.running {
		return
	}
	slept := k.suspended.Since() // first: after a suspension the clock says nothing about promises from before
	k.now = k.Clock.Now()
	k.contact.awake(k.now)
	if slept != 0 {
		k.beginAnew(slept)
	}
	step()
	k.advance()
}

// WasSuspended reports whether the machine was suspended since the last step. Call it only after Run has returned.
func (k *Keeper) WasSuspended() bool { return k.suspended.Since() != 0 }

// beginAnew ends all promises, because the machine was suspended.
func (k *Keeper) beginAnew(slept time.Duration) {
	k.Log.Warn("the machine was suspended; its promises end here", "for", slept)
	k.silentFrom, k.byFormer = k.now, 0
	k.contact.slept = slept
	k.stepMember(promise.Suspended{})
	k.stepVoter(promise.Suspended{})
}

const never = promise.Instant(math.MaxInt64)

func (k *Keeper) onTimer() {
	k.update(func() {
		k.timerFired.Store(k.now)
		k.timerAt = never
	})
}

// setTimer sets the timer to the next deadline, also to a later one: to set a timer costs far less than to wake for nothing.
func (k *Keeper) setTimer() {
	at := k.deadline()
	if at == k.timerAt {
		return
	}
	k.timerAt = at
	if err := k.timer.Set(int64(max(at, k.now.Add(minTimer)))); err != nil {
		k.Fatal.Report(err)
	}
}

// LastTimer returns when the timer last fired. It fires at least once a second, unless something holds the keeper up.
func (k *Keeper) LastTimer() promise.Instant { return k.timerFired.Load() }

// stop shuts the fence. Messages and writes that arrive later are dropped.
func (k *Keeper) stop() {
	k.stepMu.Lock()
	defer k.stepMu.Unlock()
	k.running = false
	if !k.Fence.Kept() {
		k.Fence.Shut()
	}
}

// advance performs what is due now. The voter's tick comes last, so that every message counts before a member is taken for
// silent.
func (k *Keeper) advance() {
	if k.asksBy.Lease != 0 { // see observeState
		k.setTiming(k.timing(k.Raft.View(), k.now))
	}
	if !k.now.Before(k.member.Deadline()) {
		k.stepMember(promise.Batch[promise.MemberEvent]{k.beat(), promise.Tick{}})
	}
	if due := k.voterDue(); !k.now.Before(due) {
		k.stepVoter(promise.Tick{})
	}
	k.handleOwn()
	k.refreshFence(k.now)
	k.setTimer()
}

// beat returns when the members ask next, by the time of day.
func (k *Keeper) beat() promise.Beat {
	now := time.Now()
	return promise.Beat(k.Clock.Now().Add(loop.NextBeat(now, max(k.asksBy.Renew, k.Raft.View().Profile.Renew)).Sub(now)))
}

// refreshFence sets the fence's timer again while the promises last longer than a busy member's lease. The timer is an eighth
// shorter than the promises, since it may run slow. Renewals alone would not set it in time: during a restart-hold the
// promises keep their end until they are nearly over.
func (k *Keeper) refreshFence(now promise.Instant) {
	left := k.Fence.HeldUntil().Sub(now)
	if left > k.Raft.View().Profile.Lease && now.Sub(k.fenceSetAt) > left/4 {
		k.fenceSetAt = now
		k.Fence.Refresh()
	}
}

// handleOwn handles the messages of this node to itself, and those that they cause.
func (k *Keeper) handleOwn() {
	for len(k.toSelf) > 0 {
		messages := k.toSelf
		k.toSelf = nil
		k.handle(messages)
	}
}

func (k *Keeper) deadline() promise.Instant {
	return min(k.LastTimer().Add(time.Second), k.member.Deadline(), k.voterDue())
}

func (k *Keeper) voterDue() promise.Instant {
	if k.voter != nil {
		if due, ok := k.voter.Deadline(); ok {
			return due
		}
	}
	return never
}
