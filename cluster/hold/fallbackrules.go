package hold

import (
	"time"

	"vipd/cluster/promise"
)

// FallbackState is the state of a node's quorum-loss fallback.
type FallbackState uint8

// The states. Only in HoldsByVRRP may something be held without a lease.
const (
	HasLease    FallbackState = iota // the node has a lease, or had one in the last step
	NoLease                          // the node has no lease, and FallbackDelay runs
	HoldsByVRRP                      // the node holds groups by VRRP alone
)

const (
	// minDelay covers a failover with an election, and a daemon that registers for its first lease.
	minDelay = 3 * time.Second
	// minMaxGap covers the delays of a daemon on a busy host. It leaves most of minDelay to hear a leader.
	minMaxGap = time.Second
)

// FallbackDelay returns how long there must have been neither lease nor leader.
func FallbackDelay(t promise.Timing) time.Duration { return max(minDelay, 3*t.Lease) }

// nearEnd returns how much of a lease is left when one of two voters gives up hope for a renewal. The kernel drops what the lease is
// for when an eighth is left, because its timers may run slow.
func nearEnd(t promise.Timing) time.Duration { return t.Lease / 4 }

// maxGap returns the longest time between two steps. After a longer one, the node counts as suspended.
func maxGap(t promise.Timing) time.Duration { return max(minMaxGap, t.Lease) }

// FallbackInput is what a node knows in a step.
type FallbackInput struct {
	Lease    bool          // it has a lease
	Lost     time.Duration // how long ago its lease ended; negative: how much is left
	Promised bool          // the voters promise it all that it answers for
	Leader   bool          // it hears a leader, so there is a majority, and a lease will follow
	Pair     bool          // it is one of two voters, so the other one alone is no majority either
	Wanted   bool          // there are groups that it could hold by VRRP alone
}

// FallbackMachine is a pure state machine that decides when a node may hold groups by VRRP alone, and when it has to release
// them. Its zero value is in HasLease.
type FallbackMachine struct {
	state     FallbackState
	since     promise.Instant // NoLease: when the delay began. HoldsByVRRP: when there was last no lease
	steppedAt promise.Instant // when Step was last called
}

// State returns the present state.
func (m *FallbackMachine) State() FallbackState { return m.state }

// Step updates the state at now, which must never go back. In all states but HasLease the caller has to call Step every
// renewal interval. why says why HoldsByVRRP has ended; "" if it has not.
func (m *FallbackMachine) Step(now promise.Instant, t promise.Timing, look FallbackInput) (why string) {
	suspended := now.Sub(m.steppedAt) > maxGap(t)
	m.steppedAt = now
	if look.Pair {
		look.Lease = look.Lease && -look.Lost > nearEnd(t)
		look.Leader = false // a leader takes a while to notice that it has lost its only follower
	}
	switch m.state {
	case HasLease:
		switch {
		case look.Lease:
		case look.Pair && look.Wanted && look.Lost < t.Lease: // nobody can have got a lease since
			m.state = HoldsByVRRP
		default:
			m.state, m.since = NoLease, now
		}
	case NoLease:
		switch {
		case look.Lease:
			m.state = HasLease
		case suspended || look.Leader || !look.Wanted: // it first has to find out whether the majority is still there
			m.since = now
		case now.Sub(m.since) >= FallbackDelay(t):
			m.state = HoldsByVRRP
		}
	case HoldsByVRRP:
		if !look.Lease {
			m.since = now
		}
		// One of two voters goes on until the addresses that it has are promised to it, or for a lease. Meanwhile it promises
		// nothing to the other voter.
		look.Lease = look.Lease && (!look.Pair || look.Promised || now.Sub(m.since) >= t.Lease)
		if why = reasonToEnd(look, suspended); why != "" {
			m.state, m.since = NoLease, now
		}
		if why != "" && look.Lease {
			m.state = HasLease
		}
	}
	return why
}

func reasonToEnd(look FallbackInput, suspended bool) string {
	switch {
	case look.Lease:
		return "it has a lease"
	case look.Leader:
		return "it hears a leader"
	case suspended:
		return "it was suspended"
	case !look.Wanted:
		return "there is nothing that it may hold"
	}
	return ""
}
