package probe

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
)

// isolationThreshold is in how many steps in a row the evidence must be against a port before it counts as isolated.
const isolationThreshold = 3

// confirmationTime is how long that evidence must last. When a whole network fails, the nodes notice up to a beat apart, and each
// must have time to report. A cluster that tolerates longer stalls waits longer, but never as long as keepalived would.
func confirmationTime(profile state.Profile) time.Duration {
	return min(max(profile.Lease*3/5, 2*helloInterval), 6*helloInterval)
}

// port is the state of an interface on which this node exchanges hellos.
type port struct {
	iface  string
	socket platform.HelloSocket

	lastHello     map[string]time.Time // by peer; initially the time at which its hellos were first expected
	peers         []string             // those whose hellos are expected, sorted
	late, missing []string             // those of them whose hellos are late, and have timed out
	sinceBeat     []string             // the senders of the hellos since the last beat
	arrivals      arrivals             // of the beats before
	noted         map[string]string    // by peer, the MAC address whose way into this host the links know
	tie           *tie                 // nil while the hellos are conclusive

	heardAt      time.Time // when the last hello was read
	workedAt     time.Time // when the port was last known to work
	strikes      int       // consecutive steps with evidence against the port
	suspectSince time.Time // when that evidence began
	isolated     bool      // stays set until there is evidence that the port works
	isUnsteady   bool      // the port has been isolated, and its hellos have not been complete since

	cable cable
}

func newPort(iface string, socket platform.HelloSocket, now time.Time) *port {
	return &port{
		iface: iface, socket: socket, workedAt: now,
		lastHello: map[string]time.Time{}, arrivals: newArrivals(), noted: map[string]string{},
	}
}

// updatePeers determines which of the sorted peers are late, and which have timed out.
func (p *port) updatePeers(now time.Time, peers []string) {
	maps.DeleteFunc(p.lastHello, func(peer string, _ time.Time) bool {
		_, expected := slices.BinarySearch(peers, peer)
		return !expected
	})
	p.peers = peers
	p.missing, p.late = nil, nil
	for _, peer := range peers {
		if p.lastHello[peer].IsZero() {
			p.lastHello[peer] = now
		}
		switch silence := now.Sub(p.lastHello[peer]); {
		case silence > helloTimeout:
			p.missing = append(p.missing, peer)
		case silence > lateAfter:
			p.late = append(p.late, peer)
		}
	}
}

// isInDoubt reports whether the step that began at the given time has left a question that should not wait for the next beat.
func (p *port) isInDoubt(at time.Time) bool {
	isOverdue := func(peer string) bool {
		return at.Sub(p.lastHello[peer]) > helloInterval-doubtInterval/2 && !slices.Contains(p.missing, peer)
	}
	return p.isSuspect() || slices.ContainsFunc(p.peers, isOverdue)
}

// isSuspect reports whether there is evidence against the port, but not enough yet.
func (p *port) isSuspect() bool { return p.strikes > 0 && !p.isolated }

// beginTie makes sure that the port has a tie with the given purpose.
func (p *port) beginTie(now time.Time, purpose purpose) {
	if p.tie == nil || p.tie.purpose != purpose {
		p.tie = &tie{purpose: purpose, since: now}
	}
}

// recordArrivals ends the interval between two beats.
func (p *port) recordArrivals(cluster health.Cluster) {
	p.arrivals.record(p.sinceBeat, func(peer string) string { return cluster.Report(peer).Incarnation })
	p.sinceBeat = nil
	p.isUnsteady = p.isolated || (p.isUnsteady && slices.Contains(slices.Collect(maps.Values(p.lossy(p.peers))), true))
}

// hearsSomePeer reports whether any hello has arrived within helloTimeout.
func (p *port) hearsSomePeer() bool {
	const beats = int(helloTimeout / helloInterval)
	return len(p.sinceBeat) > 0 || p.arrivals.hasAny(beats)
}

// lossy returns those of the peers whose hellos have been lost recently, and whether any of them have arrived.
func (p *port) lossy(peers []string) map[string]bool { return p.arrivals.lossy(peers, lossWindow) }

// weighCable records the hellos of the last beat, and whether they say that this port alone loses frames.
func (p *port) weighCable(losesAlone bool) {
	b := beat{expected: len(p.peers), losesAlone: losesAlone, isInboundClean: len(p.arrivals.lossy(p.peers, p.arrivals.beats)) == 0}
	for _, peer := range p.peers {
		b.arrived += p.arrivals.count(peer, 1)
	}
	p.cable.weigh(b)
}

// markWorking records evidence that the port worked at the given time.
func (p *port) markWorking(at time.Time) {
	p.workedAt = at
	p.strikes = 0
	p.isolated = false
}

// failedAt returns the earliest time at which an isolated port can have failed. One that still receives has only its peers'
// reports to go by.
func (p *port) failedAt() time.Time {
	if arrived := p.heardAt.Add(-helloInterval); len(p.missing)+len(p.late) == len(p.peers) && arrived.After(p.workedAt) {
		return arrived
	}
	return p.workedAt
}

// strike records evidence that the port has not worked since the given time.
func (p *port) strike(since time.Time, confirmation time.Duration) {
	if p.strikes == 0 {
		p.suspectSince = since
	}
	p.strikes++
	// The steps are not exactly doubtInterval apart.
	if !p.isolated && p.strikes >= isolationThreshold && time.Since(p.suspectSince) > confirmation-doubtInterval/2 {
		p.workedAt = p.failedAt()
		p.isolated, p.isUnsteady = true, true
	}
}
