package announce

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	// maxPass and pause limit the rate of repeats, so that those of a thousand addresses neither fill a transmit queue
	// nor delay first announcements.
	maxPass = 32
	pause   = time.Millisecond
	// idle is how long to wait while nothing is scheduled.
	idle = time.Hour
)

const (
	// A full transmit queue drains within milliseconds, unless the link is stuck.
	retryAfter = time.Millisecond
	maxRetries = 50

	// refreshInterval is the time between gratuitous ARPs for an address after its repeats. They correct the caches of
	// clients that learned another MAC address during a partition, which no node can observe. The interval grows with
	// the number of addresses and groups, so that at most refreshBatch are sent per refreshSpacing. A batch shares one
	// instant, so an idle host and its neighbours wake only once for it.
	refreshInterval = 5 * time.Second
	refreshSpacing  = time.Second
	refreshBatch    = 10
)

// A schedule decides when to send each gratuitous ARP or neighbour advertisement. It reads no clock and sends nothing.
type schedule struct {
	rounds    []time.Duration         // delays since Announce, ascending; the first is 0
	entries   map[netip.Addr][]*entry // several if a link-local address is on several links
	queue     []*entry                // by due time
	order     uint64                  // counts entries; it keeps those with the same due time in order
	groups    int                     // see Announcer.SetGroups
	last      time.Time               // when the latest batch of refreshes is due
	lastBatch int                     // the size of that batch
}

// entry is the state of one address.
type entry struct {
	target  Target
	start   time.Time
	due     time.Time
	round   int // the number of the next announcement
	retries int // of this round
	order   uint64
}

func (e *entry) compare(other *entry) int {
	return cmp.Or(e.due.Compare(other.due), cmp.Compare(e.order, other.order))
}

// newSchedule returns a schedule that announces an address immediately, after each of the ascending repeats, and then
// periodically until it is stopped.
func newSchedule(repeats []time.Duration) *schedule {
	return &schedule{rounds: append([]time.Duration{0}, repeats...), entries: map[netip.Addr][]*entry{}}
}

// add starts the first round of the targets, including those that are already scheduled. It returns their entries in
// the same order.
func (s *schedule) add(now time.Time, targets []Target) []*entry {
	added := make([]*entry, 0, len(targets))
	for _, t := range targets {
		s.remove(t.Addr, func(e *entry) bool { return e.target == t || !t.Addr.IsLinkLocalUnicast() })
		e := &entry{target: t, start: now, order: s.order}
		s.order++
		s.entries[t.Addr] = append(s.entries[t.Addr], e)
		s.enqueue(e, now)
		added = append(added, e)
	}
	return added
}

// stop removes an address.
func (s *schedule) stop(addr netip.Addr) { s.remove(addr, func(*entry) bool { return true }) }

// remove removes those entries of an address for which match returns true.
func (s *schedule) remove(addr netip.Addr, match func(*entry) bool) {
	rest := slices.DeleteFunc(slices.Clone(s.entries[addr]), func(e *entry) bool {
		if match(e) {
			s.dequeue(e)
			return true
		}
		return false
	})
	s.entries[addr] = rest
	if len(rest) == 0 {
		delete(s.entries, addr)
	}
}

func (s *schedule) enqueue(e *entry, due time.Time) {
	e.due = due
	at, _ := slices.BinarySearchFunc(s.queue, e, (*entry).compare)
	s.queue = slices.Insert(s.queue, at, e)
}

func (s *schedule) dequeue(e *entry) {
	at, _ := slices.BinarySearchFunc(s.queue, e, (*entry).compare)
	s.queue = slices.Delete(s.queue, at, at+1)
}

// next returns the first entry that is due, or else how long to wait for one.
func (s *schedule) next(now time.Time) (*entry, time.Duration) {
	if len(s.queue) == 0 {
		return nil, idle
	}
	if wait := s.queue[0].due.Sub(now); wait > 0 {
		return nil, wait
	}
	return s.queue[0], 0
}

// done ends the current round of an entry. It schedules the next repeat or, after the last one, a refresh.
func (s *schedule) done(e *entry, now time.Time) {
	s.dequeue(e)
	e.round++
	e.retries = 0
	if e.round < len(s.rounds) {
		s.enqueue(e, e.start.Add(s.rounds[e.round]))
		return
	}
	interval := max(refreshInterval, time.Duration(s.groups/refreshBatch)*refreshSpacing)
	// last may be far ahead, from when there were more addresses.
	ahead := min(s.last.Sub(now), interval+time.Duration(len(s.entries)/refreshBatch)*refreshSpacing)
	if ahead <= interval-refreshSpacing || s.lastBatch == refreshBatch {
		s.last = now.Add(max(interval, ahead+refreshSpacing))
		s.lastBatch = 0
	}
	s.lastBatch++
	s.enqueue(e, s.last)
}

// retry schedules the same round again after a short delay. After maxRetries it ends the round and returns false.
func (s *schedule) retry(e *entry, now time.Time) bool {
	e.retries++
	if e.retries > maxRetries {
		s.done(e, now)
		return false
	}
	s.dequeue(e)
	s.enqueue(e, now.Add(retryAfter))
	return true
}

// defaultRepeats allow for a switch that is still learning and for neighbours that missed the first frame.
var defaultRepeats = []time.Duration{
	100 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second,
}
