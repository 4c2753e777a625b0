package hold

import (
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// RequestUntil asks the voters for promises until an instant instead of the profile's lease, as soon as the state allows this
// node an extended lease. 0 ends the request.
func (k *Keeper) RequestUntil(until promise.Instant) {
	k.mu.Lock()
	k.extendUntil = until
	k.mu.Unlock()
	loop.Wake(k.wake)
}

// RequestedUntil returns the end that RequestUntil asked for; 0 once it has passed, or if there is none.
func (k *Keeper) RequestedUntil() promise.Instant {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.extendUntil != 0 && !k.Clock.Now().Before(k.extendUntil) {
		k.extendUntil = 0
	}
	return k.extendUntil
}

// ExtendedLeaseOver reports whether this node's promises certainly last no longer than any member's may.
func (k *Keeper) ExtendedLeaseOver() bool {
	return k.RequestedUntil() == 0 && k.promisedFor() <= k.Raft.View().Profile.Lease
}

// promisedFor returns how long the last of this node's promises runs. Those of a few voters count, too: when fewer hosts vote, they may
// be a majority.
func (k *Keeper) promisedFor() time.Duration {
	k.stepMu.Lock()
	last := k.member.LastEnd()
	k.stepMu.Unlock()
	return max(k.Fence.HeldUntil(), last).Sub(k.Clock.Now())
}

// timing returns the timing of this node's renewals: the profile's, with a longer lease during a restart-hold.
func (k *Keeper) timing(s *state.State, now promise.Instant) promise.Timing {
	t := timingOf(s)
	if me, left := s.Nodes[k.Self.Node], k.RequestedUntil().Sub(now); me != nil && left > t.Lease && left <= me.ExtendedLease {
		t.Lease = left.Truncate(100 * time.Millisecond)
	}
	return t
}

// setTiming has the member ask by a timing.
func (k *Keeper) setTiming(t promise.Timing) {
	if t != k.asksBy {
		k.asksBy = t
		k.stepMember(promise.TimingChanged{Timing: t})
	}
}

// lease returns the profile's lease.
func (k *Keeper) lease() time.Duration { return k.Raft.View().Profile.Lease }
