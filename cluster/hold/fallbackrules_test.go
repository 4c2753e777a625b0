package hold

import (
	"testing"
	"time"

	"vipd/cluster/promise"
	"vipd/vip/clock"
)

var timing = promise.Timing{Renew: 50 * time.Millisecond, Lease: 250 * time.Millisecond, Margin: 10 * time.Millisecond}

// node drives a machine by hand.
type node struct {
	*testing.T
	m    FallbackMachine
	now  promise.Instant
	look FallbackInput
}

// lost is a node that lost its lease at second 100 and has groups to hold alone.
func lost(t *testing.T) *node {
	n := &node{T: t, now: promise.Instant(100 * time.Second), look: FallbackInput{Lease: true, Wanted: true}}
	n.step()
	n.look.Lease = false
	n.step()
	n.is(NoLease)
	return n
}

func (n *node) step() (why string) { return n.m.Step(n.now, timing, n.look) }

// pass lets time pass in steps, of which only the last may change the state.
func (n *node) pass(d time.Duration) (why string) {
	n.Helper()
	before := n.m.State()
	for end := n.now.Add(d); n.now.Before(end); {
		n.is(before)
		n.now = min(n.now.Add(timing.Renew), end)
		why = n.step()
	}
	return why
}

func (n *node) is(want FallbackState) {
	n.Helper()
	if got := n.m.State(); got != want {
		n.Fatalf("state %d, want %d", got, want)
	}
}

// active is a node that has waited long enough.
func active(t *testing.T) *node {
	n := lost(t)
	n.pass(FallbackDelay(timing))
	n.is(HoldsByVRRP)
	return n
}

func TestDelay(t *testing.T) {
	n := lost(t)
	n.pass(FallbackDelay(timing) - 1)
	n.is(NoLease)
	n.pass(1)
	n.is(HoldsByVRRP)
}

// By then no other node has a lease from before, however long leases are. Nor does a step per lease look like a suspension.
func TestDelayOutlastsLeases(t *testing.T) {
	long := promise.Timing{Renew: time.Second, Lease: time.Minute, Margin: time.Second}
	if FallbackDelay(long) <= long.PromiseDuration(long.Lease) || maxGap(long) < long.Lease {
		t.Errorf("delay %v, gap %v", FallbackDelay(long), maxGap(long))
	}
}

// Whatever says that the majority may be there makes the delay count anew.
func TestDelayStartsAgain(t *testing.T) {
	for _, tt := range []struct {
		name    string
		disturb func(*node)
	}{
		{"a leader is heard", func(n *node) { n.look.Leader = true; n.pass(1); n.look.Leader = false }},
		{"nothing could be held", func(n *node) { n.look.Wanted = false; n.pass(1); n.look.Wanted = true }},
		{"it was suspended", func(n *node) { n.now = n.now.Add(maxGap(timing) + 1); n.step() }},
		{"it had a lease", func(n *node) { n.look.Lease = true; n.pass(1); n.look.Lease = false; n.pass(1) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := lost(t)
			n.pass(FallbackDelay(timing) - 10)
			tt.disturb(n)
			n.pass(FallbackDelay(timing) - 1)
			n.is(NoLease)
			n.pass(1)
			n.is(HoldsByVRRP)
		})
	}
	t.Run("it was late, but not for long", func(t *testing.T) {
		n := lost(t)
		n.now = n.now.Add(maxGap(timing))
		n.step()
		n.pass(FallbackDelay(timing) - maxGap(timing))
		n.is(HoldsByVRRP)
	})
	t.Run("a suspended node does not wake up with the time over", func(t *testing.T) {
		n := lost(t)
		n.now = n.now.Add(time.Hour)
		n.step()
		n.is(NoLease)
	})
}

func TestEnds(t *testing.T) {
	for _, tt := range []struct {
		want   string
		change func(*node)
	}{
		{"it hears a leader", func(n *node) { n.look.Leader = true }},
		{"it has a lease", func(n *node) { n.look.Lease = true }},
		{"it was suspended", func(n *node) { n.now = n.now.Add(maxGap(timing)) }},
		{"there is nothing that it may hold", func(n *node) { n.look.Wanted = false }},
	} {
		t.Run(tt.want, func(t *testing.T) {
			n := active(t)
			tt.change(n)
			if why := n.pass(1); why != tt.want {
				t.Errorf("it ends because %q", why)
			}
			n.look = FallbackInput{Wanted: true}
			n.step()
			n.pass(FallbackDelay(timing) - 1) // counts anew
			n.is(NoLease)
		})
	}
	t.Run("not if it was held up for a moment", func(t *testing.T) {
		n := active(t)
		n.now = n.now.Add(maxGap(timing))
		n.step()
		n.is(HoldsByVRRP)
	})
}

// pair returns one of two voters, whose lease lasts for left.
func pair(t *testing.T, left time.Duration) *node {
	n := &node{T: t, now: promise.Instant(100 * time.Second), look: FallbackInput{Lease: true, Lost: -timing.Lease, Pair: true, Leader: true, Wanted: true, Promised: true}}
	n.step()
	n.is(HasLease)
	n.look.Lost, n.look.Lease = -left, left > 0
	n.step()
	return n
}

// One of two voters goes on by VRRP before the kernel shuts the fence. If it was held up, it does not: the other voter may
// have taken over.
func TestOneOfTwoGoesOn(t *testing.T) {
	pair(t, nearEnd(timing)+1).is(HasLease)
	pair(t, nearEnd(timing)).is(HoldsByVRRP)
	pair(t, -timing.Lease+1).is(HoldsByVRRP)
	pair(t, -timing.Lease).is(NoLease)
	if kernel := clock.TimeoutWithin(timing.Lease); timing.Lease-nearEnd(timing) >= kernel {
		t.Errorf("the kernel drops packets after %v", kernel)
	}
}

// One of two voters keeps what it holds until that is promised to it, but not for long: the voters may have decided
// otherwise.
func TestOneOfTwoIsPromisedWhatItHas(t *testing.T) {
	returned := func() *node {
		n := pair(t, 0)
		n.look.Promised = false
		n.pass(time.Hour)
		n.look.Lease, n.look.Lost = true, -timing.Lease
		n.pass(timing.Lease - 1)
		n.is(HoldsByVRRP)
		return n
	}
	n := returned()
	n.pass(1)
	n.is(HasLease)
	n = returned()
	n.look.Promised = true
	n.step()
	n.is(HasLease)
}
