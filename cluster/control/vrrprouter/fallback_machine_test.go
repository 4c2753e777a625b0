package vrrprouter

import (
	"testing"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
	"vipd/vip/clock"
)

const (
	testLease = time.Second
	testRenew = 200 * time.Millisecond
)

// node drives a fallbackMachine by hand.
type node struct {
	*testing.T
	machine fallbackMachine
	now     uptime.Instant
	in      fallbackInput
}

// nodeWith returns an eligible node that had a fresh lease in the previous step, and now has this much left.
func nodeWith(t *testing.T, leaseLeft time.Duration, twoVoters bool) *node {
	n := &node{T: t, now: uptime.Instant(time.Hour)}
	n.in = fallbackInput{lease: testLease, leaseLeft: testLease, eligible: true, twoVoters: twoVoters}
	n.step()
	n.in.leaseLeft = leaseLeft
	n.step()
	return n
}

// waitingNode returns a node whose lease ended long ago, as after a start.
func waitingNode(t *testing.T) *node {
	n := nodeWith(t, -time.Hour, false)
	n.expect(waiting)
	return n
}

func (n *node) step() string { return n.machine.step(n.now, n.in) }

// advance lets time pass in steps, of which only the last may change the state.
func (n *node) advance(d time.Duration) (endReason string) {
	n.Helper()
	before := n.machine.state
	for end := n.now.Add(d); n.now.Before(end); {
		n.expect(before)
		n.now = min(n.now.Add(testRenew), end)
		endReason = n.step()
	}
	return endReason
}

func (n *node) expect(want fallbackState) {
	n.Helper()
	if n.machine.state != want {
		n.Fatalf("state %d, want %d", n.machine.state, want)
	}
}

// The fallback starts before the fence closes, unless the daemon was stalled for so long that another node may hold the
// group.
func TestFallbackContinuesFromTheLease(t *testing.T) {
	lead := fallbackLead(testLease)
	for _, twoVoters := range []bool{false, true} {
		nodeWith(t, lead+1, twoVoters).expect(leased)
		nodeWith(t, lead, twoVoters).expect(active)
		nodeWith(t, -testLease, twoVoters).expect(waiting)
	}
	nodeWith(t, 0, false).expect(waiting)
	nodeWith(t, -testLease+1, true).expect(active)
	if fenceCloses := clock.TimeoutWithin(testLease); testLease-lead >= fenceCloses {
		t.Errorf("the fence closes after %v, before the fallback starts", fenceCloses)
	}
}

func TestFallbackDelayOutlastsEveryLease(t *testing.T) {
	long := promise.Timing{Renew: time.Second, Lease: time.Minute, Margin: time.Second}
	if delay := lease.FallbackDelay(long.Lease); delay <= long.Lease+long.Lease/100+long.Margin {
		t.Errorf("the delay is only %v", delay)
	}
}

// Any sign that there may still be a quorum restarts the delay.
func TestFallbackDelayRestarts(t *testing.T) {
	briefly := func(change func(*fallbackInput)) func(*node) {
		return func(n *node) {
			before := n.in
			change(&n.in)
			n.advance(1)
			n.in = before
			n.step()
		}
	}
	for name, disturb := range map[string]func(*node){
		"a leader": briefly(func(in *fallbackInput) { in.hasLeader = true }),
		"a lease":  briefly(func(in *fallbackInput) { in.leaseLeft = testLease }),
		"a stall": func(n *node) {
			n.now = n.now.Add(stallThreshold(testLease) + 1)
			n.step()
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := waitingNode(t)
			n.advance(lease.FallbackDelay(testLease) - 10)
			disturb(n)
			n.advance(lease.FallbackDelay(testLease) - 1)
			n.expect(waiting)
			n.advance(1)
			n.expect(active)
		})
	}
}

func TestShortStallChangesNothing(t *testing.T) {
	n := waitingNode(t)
	n.now = n.now.Add(stallThreshold(testLease))
	n.step()
	n.advance(lease.FallbackDelay(testLease) - stallThreshold(testLease))
	n.expect(active)
	n.now = n.now.Add(stallThreshold(testLease))
	n.step()
	n.expect(active)
}

func TestFallbackEnds(t *testing.T) {
	for want, change := range map[string]func(*node){
		"lease acquired": func(n *node) {
			n.in.leaseLeft = testLease
			n.in.allGranted = true
		},
		"the daemon was stalled": func(n *node) { n.now = n.now.Add(stallThreshold(testLease)) },
		"no group is eligible":   func(n *node) { n.in.eligible = false },
		"":                       func(n *node) { n.in.hasLeader = true }, // ending before the grants would cause a gap
	} {
		n := nodeWith(t, 1, false)
		change(n)
		clustertest.Diff(t, "reason", want, n.advance(1))
	}
}

// The wait for grants outlasts a voter's startup wait. It is limited, because the voters may have chosen another node.
func TestFallbackWaitsForGrants(t *testing.T) {
	n := nodeWith(t, 1, false)
	n.advance(time.Minute)
	n.in.leaseLeft = testLease
	n.advance(testLease)
	n.advance(testLease/4 - 1)
	n.expect(active)
	n.advance(1)
	n.expect(leased)
}
