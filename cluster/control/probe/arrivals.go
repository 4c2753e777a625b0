package probe

import (
	"maps"
	"slices"
)

// A link is clean if at most one of a peer's last lossWindow hellos is missing. One may merely have arrived after the beat.
const lossWindow = 16

// A link is bad if it has lost some of the hellos in all but one of the last lossWindows such windows. A single outage, however
// long, affects only two of them in that way.
const (
	lossWindows = 4
	minLoss     = 3
)

// arrivals counts the hellos that a port has received in each of the last beats.
type arrivals struct {
	beats    int               // how many beats are on record
	bySender map[string][]int  // has a count for each beat, the oldest first, and only the senders of some hello
	daemons  map[string]daemon // of those senders
}

// daemon is the process that sends a peer's hellos.
type daemon struct {
	incarnation string
	// predecessorsBeats counts the oldest beats on record, which passed before this daemon replaced an earlier one.
	predecessorsBeats int
}

func newArrivals() arrivals {
	return arrivals{bySender: map[string][]int{}, daemons: map[string]daemon{}}
}

// record adds a beat with the hellos of the given senders.
func (a *arrivals) record(senders []string, incarnationOf func(sender string) string) {
	for _, sender := range senders {
		if a.bySender[sender] == nil {
			a.bySender[sender] = make([]int, a.beats)
		}
	}
	a.beats = min(a.beats+1, lossWindows*lossWindow)
	for sender, counts := range a.bySender {
		a.bySender[sender] = append(counts[len(counts)+1-a.beats:], 0)
	}
	for _, sender := range senders {
		a.bySender[sender][a.beats-1]++
	}
	maps.DeleteFunc(a.bySender, func(_ string, counts []int) bool { return sum(counts) == 0 })
	maps.DeleteFunc(a.daemons, func(sender string, _ daemon) bool { return a.bySender[sender] == nil })
	for sender := range a.bySender {
		d, current := a.daemons[sender], incarnationOf(sender)
		if d.incarnation != current && d.incarnation != "" {
			d.predecessorsBeats = lossWindows * lossWindow
		}
		a.daemons[sender] = daemon{current, max(d.predecessorsBeats-1, 0)}
	}
}

// count returns how many hellos of a sender have arrived in the last beats.
func (a *arrivals) count(sender string, beats int) int {
	counts := a.bySender[sender]
	return sum(counts[max(len(counts)-beats, 0):])
}

// hasAny reports whether a hello has arrived in the last beats.
func (a *arrivals) hasAny(beats int) bool {
	for sender := range a.bySender {
		if a.count(sender, beats) > 0 {
			return true
		}
	}
	return false
}

// lossy returns those of the peers whose hellos have been lost in the last beats, and whether any of them have arrived.
func (a *arrivals) lossy(peers []string, beats int) map[string]bool {
	lossy := map[string]bool{}
	for _, peer := range peers {
		if arrived := a.count(peer, beats); arrived < min(beats, a.beats)-1 {
			lossy[peer] = arrived > 0
		}
	}
	return lossy
}

// losesFrames reports whether the links to all peers that are heard at all are bad. The fault may then be this port's own.
// It ignores the time before a peer's last restart, because a daemon that is down sends no hellos.
func (a *arrivals) losesFrames() bool {
	for sender, counts := range a.bySender {
		badWindows := 0
		for window := range slices.Chunk(counts[min(a.daemons[sender].predecessorsBeats, len(counts)):], lossWindow) {
			if arrived := sum(window); arrived > 0 && arrived <= len(window)-minLoss {
				badWindows++
			}
		}
		if badWindows < lossWindows-1 {
			return false
		}
	}
	return len(a.bySender) > 0
}

func sum(counts []int) (total int) {
	for _, count := range counts {
		total += count
	}
	return total
}
