package world

import (
	"net/netip"
	"slices"
	"time"
)

// gapLimit is how long a group may be down, in addition to a lease, while a majority of the hosts is healthy and
// connected. It allows for one commit and two elections.
const gapLimit = 8 * time.Second

// checkInterval is the interval between checks whether each group has a holder.
const checkInterval = 10 * time.Millisecond

// gaps detects groups that are down although a host could serve them. The world's mu guards it.
type gaps struct {
	lastServed map[netip.Addr]time.Time // when an address was last served
	disturbed  map[route]time.Time      // when a path was last cut; a host's path to itself stands for its health
	longest    time.Duration
}

// watch checks the groups until the world ends.
func (w *World) watch() {
	for !w.checkDowntime() {
		time.Sleep(checkInterval)
	}
}

func (w *World) checkDowntime() (over bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for _, a := range w.hosts {
		for _, b := range w.hosts {
			if way := (route{a.ip, b.ip}); a == b && !a.healthy() || w.network.cuts[way] > 0 || w.network.quality != healthyLink {
				w.gaps.disturbed[way] = now
			}
		}
	}
	for _, ip := range w.addresses() {
		if slices.ContainsFunc(w.hosts, func(h *Host) bool { return h.serves(ip) }) {
			w.gaps.lastServed[ip] = now
			continue
		}
		since, calm := w.gaps.lastServed[ip], w.quorumHealthySince(nil, w.hosts, now)
		if calm.After(since) {
			since = calm
		}
		gap := now.Sub(since)
		w.gaps.longest = max(w.gaps.longest, gap)
		if gap > gapLimit+w.lease && !w.over {
			w.fail("nobody answers for %s, although a majority has been well for %v", ip, now.Sub(calm))
			w.gaps.lastServed[ip] = now
		}
	}
	return w.over
}

// longestGap returns the longest downtime of any group while a majority was healthy.
func (w *World) longestGap() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gaps.longest
}

// quorumHealthySince returns the earliest time since which some majority has been healthy and connected, or best if that is
// earlier. It considers the majorities that consist of all of chosen and some of rest.
func (w *World) quorumHealthySince(chosen, rest []*Host, best time.Time) time.Time {
	var last time.Time
	for _, a := range chosen {
		for _, b := range chosen {
			if at := w.gaps.disturbed[route{a.ip, b.ip}]; at.After(last) {
				last = at
			}
		}
	}
	switch {
	case !last.Before(best) || len(chosen)+len(rest) <= len(w.hosts)/2:
		return best
	case len(chosen) > len(w.hosts)/2:
		return last
	}
	for i, h := range rest {
		best = w.quorumHealthySince(append(chosen[:len(chosen):len(chosen)], h), rest[i+1:], best)
	}
	return best
}

// healthy reports whether a host could hold groups. The caller holds the world's mu.
func (h *Host) healthy() bool {
	return h.on && h.process != nil && !h.process.stopped && h.kernelTime.rate > 0 && h.disk.broken == nil && h.disk.latency == 0 && !h.excused && h.tcpBlocked == 0
}
