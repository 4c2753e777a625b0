package probe

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/platform"
)

// isolationThreshold is in how many steps in a row the evidence must be against a port before it counts as isolated.
// When a whole network fails, the nodes notice one after another, and each must have time to report.
const isolationThreshold = 3

// A link is clean if at most one of a peer's last lossWindow hellos is missing. One may merely have fallen into another step.
const lossWindow = 16

// A link is bad if it has lost some of the hellos in all but one of the last lossWindows such windows. A single outage, however
// long, affects only two of them in that way.
const (
	lossWindows = 4
	minLoss     = 3
)

// badCableThreshold is by how many steps the evidence against a cable must prevail before it counts as bad, and for how many it must
// be absent afterwards. A burst of traffic also loses frames, and would follow the group to its next holder.
const badCableThreshold = int(20 * time.Second / helloInterval)

// port is the state of an interface on which this node exchanges hellos.
type port struct {
	iface  string
	socket platform.HelloSocket

	lastHello map[string]time.Time // by peer; initially the time at which its hellos were first expected
	missing   []string             // the peers whose hellos have timed out, sorted
	arrivals  [][]string           // the senders of the hellos that each of the last steps has found
	noted     map[string]string    // by peer, the MAC address whose way into this host the links know
	tie       *tie                 // nil while the hellos are conclusive

	workedAt time.Time // when the port was last known to work
	strikes  int       // consecutive steps with evidence against the port
	isolated bool      // stays set until there is evidence that the port works

	suspicion   int // from 0 to badCableThreshold
	hasBadCable bool
}

func newPort(iface string, socket platform.HelloSocket, now time.Time) *port {
	return &port{iface: iface, socket: socket, lastHello: map[string]time.Time{}, noted: map[string]string{}, workedAt: now}
}

// updateMissing determines which of the sorted peers have timed out.
func (p *port) updateMissing(now time.Time, peers []string) {
	maps.DeleteFunc(p.lastHello, func(peer string, _ time.Time) bool {
		_, expected := slices.BinarySearch(peers, peer)
		return !expected
	})
	p.missing = nil
	for _, peer := range peers {
		if p.lastHello[peer].IsZero() {
			p.lastHello[peer] = now
		}
		if now.Sub(p.lastHello[peer]) > helloTimeout {
			p.missing = append(p.missing, peer)
		}
	}
}

// recordArrivals notes the senders of the hellos that a step has found.
func (p *port) recordArrivals(senders []string) {
	p.arrivals = append(p.arrivals[max(len(p.arrivals)+1-lossWindows*lossWindow, 0):], senders)
}

// hearsSomePeer reports whether any hello has arrived within helloTimeout.
func (p *port) hearsSomePeer() bool {
	const steps = int(helloTimeout / helloInterval)
	return len(countBySender(p.arrivals[max(len(p.arrivals)-steps, 0):])) > 0
}

// lossy returns those of the peers whose hellos have been lost recently, and whether any of them have arrived.
func (p *port) lossy(peers []string) map[string]bool {
	window := p.arrivals[max(len(p.arrivals)-lossWindow, 0):]
	arrived := countBySender(window)
	lossy := map[string]bool{}
	for _, peer := range peers {
		if arrived[peer] < len(window)-1 {
			lossy[peer] = arrived[peer] > 0
		}
	}
	return lossy
}

// losesFrames reports whether the links to all peers that are heard at all are bad. The fault may then be this port's own.
func (p *port) losesFrames() bool {
	badWindows := map[string]int{}
	for window := range slices.Chunk(p.arrivals, lossWindow) {
		for sender, arrived := range countBySender(window) {
			count := badWindows[sender]
			if arrived <= len(window)-minLoss {
				count++
			}
			badWindows[sender] = count
		}
	}
	return len(badWindows) > 0 && slices.Min(slices.Collect(maps.Values(badWindows))) >= lossWindows-1
}

// weighCable records whether the last hellos say that this port alone loses frames.
func (p *port) weighCable(losesAlone bool) {
	switch {
	case !losesAlone:
		p.suspicion = max(p.suspicion-1, 0)
	case p.hasBadCable:
		p.suspicion = badCableThreshold
	default:
		p.suspicion++
	}
	p.hasBadCable = p.suspicion == badCableThreshold || (p.hasBadCable && p.suspicion > 0)
}

func countBySender(arrivals [][]string) map[string]int {
	arrived := map[string]int{}
	for _, sender := range slices.Concat(arrivals...) {
		arrived[sender]++
	}
	return arrived
}

// markWorking records evidence that the port worked at the given time.
func (p *port) markWorking(at time.Time) {
	p.workedAt = at
	p.strikes = 0
	p.isolated = false
}

// strike records evidence that the port does not work.
func (p *port) strike() {
	p.strikes++
	if p.strikes >= isolationThreshold {
		p.isolated = true
	}
}
