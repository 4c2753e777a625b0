package probe

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/control/health"
)

const (
	// maxNeighbors is how many of its own neighbours a node probes, and how many it adopts from its peers.
	maxNeighbors = 4
	// A tie can be permanent, on a network that does not pass hellos. So after tieSettleTime, neighbours are probed
	// only every settledInterval for as long as all nodes get the same result.
	tieSettleTime   = 2 * time.Second
	settledInterval = time.Second
)

// purpose is on whose behalf a node tests its neighbours.
type purpose int

const (
	forSelf purpose = iota
	forPeer         // The node's own port works.
)

// tie is the state of a port while hellos cannot tell which node is isolated.
type tie struct {
	purpose      purpose
	since        time.Time
	testedAt     time.Time
	failingSince time.Time // the first of the failed tests in a row; zero after a reply
	wasShared    bool      // a peer has failed its tests too since then
	// neighbors outlast their entries in the kernel's table, which expire within seconds on a port that has failed.
	neighbors []netip.Addr
	test      health.NeighborTest // the last result
}

// isDue reports whether the neighbours should be probed in this step. A port that works is probed at most once per beat, because
// a switch may shut a port that sends many ARP requests.
func (t *tie) isDue(now time.Time, peers []health.NeighborTest) bool {
	disputed := slices.ContainsFunc(peers, func(peer health.NeighborTest) bool { return peer.Reached != t.test.Reached })
	isUnsettled := disputed || now.Sub(t.since) < tieSettleTime
	switch sinceTest := now.Sub(t.testedAt); {
	case !t.test.Reached && now.Sub(t.since) < helloTimeout:
		return true
	case isUnsettled:
		return sinceTest > helloInterval-doubtInterval/2
	default:
		return sinceTest >= settledInterval
	}
}

// suspectSince returns the time from which a failure counts, now that a peer has shown it to be this port's own. An older failure
// that the peers have shared was that of the whole network, whose ports need time to return.
func (t *tie) suspectSince(now time.Time, confirmation time.Duration) time.Time {
	if !t.wasShared || now.Sub(t.failingSince) < confirmation {
		return t.failingSince
	}
	return now
}

// remember puts neighbours in front of those that are known already.
func (t *tie) remember(neighbors []netip.Addr) {
	t.neighbors = firstDistinct(slices.Concat(neighbors, t.neighbors), maxNeighbors)
}

// targets returns the hosts to probe. A standby often has no neighbours on the network, so it adopts the targets of
// its peers, first of all those that have replied.
func (t *tie) targets(peers []health.NeighborTest) []netip.Addr {
	if t.test.Reached {
		return t.test.Targets
	}
	var reached, untested []netip.Addr
	for _, peer := range peers {
		if peer.Reached {
			reached = append(reached, peer.Targets...)
		} else {
			untested = append(untested, peer.Targets...)
		}
	}
	adopted := firstDistinct(slices.Concat(reached, untested), maxNeighbors)
	return firstDistinct(slices.Concat(adopted, t.neighbors), 2*maxNeighbors)
}

// record stores the result of a test. replied is the zero Addr if no target replied.
func (t *tie) record(now time.Time, replied netip.Addr) {
	t.testedAt = now
	if replied.IsValid() {
		t.failingSince, t.wasShared = time.Time{}, false
		t.remember([]netip.Addr{replied})
		t.test = health.NeighborTest{Targets: []netip.Addr{replied}, Reached: true}
	} else {
		t.failingSince = cmp.Or(t.failingSince, now)
		t.test = health.NeighborTest{Targets: t.neighbors}
	}
}

// firstDistinct returns the first n different addresses.
func firstDistinct(ips []netip.Addr, n int) []netip.Addr {
	var distinct []netip.Addr
	for _, ip := range ips {
		if len(distinct) < n && !slices.Contains(distinct, ip) {
			distinct = append(distinct, ip)
		}
	}
	return distinct
}
