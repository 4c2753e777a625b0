package hold

import (
	"cmp"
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
	return k.RequestedUntil() == 0 && k.promisedFor() <= k.Raft.View().BusyLease()
}

// promisedFor returns how long the last of this node's promises runs. Those of a few voters count, too: when fewer hosts vote, they may
// be a majority.
func (k *Keeper) promisedFor() time.Duration {
	k.stepMu.Lock()
	last := k.member.LastEnd()
	k.stepMu.Unlock()
	return max(k.Fence.HeldUntil(), last).Sub(k.Clock.Now())
}

// timing returns the timing by which this member asks: that of the profile, a longer one while it is late, or the rest of an extended
// lease.
func (k *Keeper) timing(s *state.State, now promise.Instant) promise.Timing {
	t := k.lateness.Timing(timingOf(s), s.BusyLease())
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

// lease returns the lease that this member asks for, apart from a restart-hold.
func (k *Keeper) lease() time.Duration {
	view := k.Raft.View()
	return k.lateness.Timing(timingOf(view), view.BusyLease()).Lease
}

// noteLateness measures how late a renewal is. If the lease has ended instead, only this host's own delay counts: a cut cable makes no
// host busy. But the voters of a large cluster may be too busy to answer, as when all hosts start.
func (k *Keeper) noteLateness(inTouch, extended bool) {
	late := k.contact.late - k.asksBy.Renew
	switch {
	case !inTouch && k.Raft.View().IsLarge():
		late = state.MaxLease
	case !inTouch && k.overdue != 0:
	case inTouch && (extended || k.member.Answered() && k.now.Before(k.member.Due())): // a shorter lease than before extends nothing
		late = k.now.Sub(cmp.Or(k.overdue, k.now))
		if takes := k.member.RoundTrip(); takes > k.asksBy.Renew { // the answer is to an earlier question
			late = max(late, takes)
		}
	default:
		return
	}
	k.lateness.Note(k.now, late)
	k.overdue = 0
}
