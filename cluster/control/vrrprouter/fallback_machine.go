package vrrprouter

import (
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/uptime"
)

// fallbackLead returns how much of the lease is left when the fallback starts. The fence closes when about an eighth
// is left, so the fallback has to start earlier to avoid an interruption.
func fallbackLead(lease time.Duration) time.Duration { return lease / 4 }

// grantWait returns how long the fallback goes on after a lease has returned without grants. To avoid an interruption, it has to
// outlast the startup wait of a voter that has just returned, which is a little longer than a lease.
func grantWait(lease time.Duration) time.Duration { return lease + lease/4 }

// stallThreshold returns the longest time between two steps that still counts as continuous operation.
func stallThreshold(lease time.Duration) time.Duration { return max(time.Second, lease) }

type fallbackState uint8

const (
	leased  fallbackState = iota // the node had a lease in the last step
	waiting                      // the node has no lease and serves nothing until lease.FallbackDelay has passed
	active                       // the node runs routers without a lease
)

// fallbackInput is what a node knows in one step.
type fallbackInput struct {
	lease      time.Duration // the length of a lease
	leaseLeft  time.Duration // negative after the lease has expired
	allGranted bool          // every address that this host serves is granted to it
	hasLeader  bool
	twoVoters  bool // this node is one of exactly two voters
	eligible   bool // the node could hold at least one group with `on_quorum_loss: vrrp`
}

// fallbackMachine decides when a node runs routers without a lease. It is a pure state machine, and its zero value is
// in the state leased.
type fallbackMachine struct {
	state        fallbackState
	waitingSince uptime.Instant
	leaselessAt  uptime.Instant // the last step without a lease, in the state active
	lastStep     uptime.Instant
}

// step advances the machine. Without a lease it must be called once per renewal interval. If the step ends the
// fallback, it returns the reason.
func (m *fallbackMachine) step(now uptime.Instant, in fallbackInput) (endReason string) {
	stalled := now.Sub(m.lastStep) > stallThreshold(in.lease)
	m.lastStep = now
	hasLease := in.leaseLeft > 0
	if in.eligible {
		hasLease = in.leaseLeft > fallbackLead(in.lease)
	}

	switch m.state {
	case leased:
		switch {
		case hasLease:
		case in.eligible && in.noOtherHolderYet():
			m.activate(now)
		default:
			m.wait(now)
		}

	case waiting:
		switch {
		case hasLease:
			m.state = leased
		case stalled || in.hasLeader:
			m.wait(now) // the others may still have a quorum
		case in.eligible && now.Sub(m.waitingSince) >= lease.FallbackDelay(in.lease):
			m.activate(now)
		}

	case active:
		if !hasLease {
			m.leaselessAt = now
		}
		if hasLease && (in.allGranted || now.Sub(m.leaselessAt) >= grantWait(in.lease)) {
			m.state = leased
			return "lease acquired"
		}
		if stalled {
			m.wait(now)
			return "the daemon was stalled"
		}
		if !in.eligible {
			m.state = waiting // The delay is over already, and does not start again when a check recovers.
			return "no group is eligible"
		}
	}
	return ""
}

func (m *fallbackMachine) wait(now uptime.Instant) {
	m.state = waiting
	m.waitingSince = now
}

func (m *fallbackMachine) activate(now uptime.Instant) {
	m.state = active
	m.leaselessAt = now
}

// noOtherHolderYet reports whether it is too early for another node to have taken over this node's groups. It is false
// after a stall of the daemon that outlasted the lease.
func (in fallbackInput) noOtherHolderYet() bool {
	if in.twoVoters {
		// The other voter has no quorum without this one, so it can only take over by VRRP, which takes longer.
		return in.leaseLeft > -in.lease
	}
	return in.leaseLeft > 0
}
