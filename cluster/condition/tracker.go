package condition

import (
	"sync"
	"time"
)

// Tracker supplies the start time of conditions whose source does not know it. The zero Tracker is ready to use, and
// it is safe for concurrent use.
type Tracker struct {
	mu        sync.Mutex
	firstSeen map[identity]time.Time
}

// identity distinguishes one problem from another. The detail is not part of it, because it may contain a
// measurement that changes while the problem lasts.
type identity struct {
	code          Code
	subject, node string
}

// Stamp sets each zero Since to the time of the first call that included the condition. current must list all
// conditions that exist now: the tracker forgets the others.
func (t *Tracker) Stamp(current []Condition, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	firstSeen := make(map[identity]time.Time, len(current))
	for i, c := range current {
		id := identity{c.Code, c.Subject, c.Node}
		since, known := t.firstSeen[id]
		if !known {
			since = now
		}
		firstSeen[id] = since
		if c.Since.IsZero() {
			current[i].Since = since
		}
	}
	t.firstSeen = firstSeen
}

// FirstSeen returns when Stamp first saw a condition. It returns the zero time if the last call did not include it.
func (t *Tracker) FirstSeen(c Condition) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.firstSeen[identity{c.Code, c.Subject, c.Node}]
}
