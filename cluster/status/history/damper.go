package history

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// The history should show every lasting change of a subject, such as a check or an interface, but only the fact that a
// subject flaps. So the pause after each of its events doubles from minPause to maxPause, and starts over after
// stableAfter without an event.
const (
	minPause    = time.Second
	maxPause    = 5 * time.Minute
	stableAfter = 10 * time.Minute
)

// eventDamper has the pause that follows the last event of each subject.
type eventDamper map[string]pause

type pause struct {
	length time.Duration
	until  uptime.Instant
}

// due compares the failing subjects with those that are recorded as failing; both map to messages. It returns the changes
// to record now, sorted by subject, and the time until the next one is due, or zero if none is held back. A subject in
// unknown stays as it is recorded.
func (d eventDamper) due(
	now uptime.Instant, recorded, failing map[string]string, unknown map[string]bool,
) (due []state.HealthChange, next time.Duration) {
	subjects := map[string]string{}
	maps.Copy(subjects, failing)
	maps.Copy(subjects, recorded)
	for _, subject := range slices.Sorted(maps.Keys(subjects)) {
		_, failed := recorded[subject]
		text, fails := failing[subject]
		wait := d[subject].until.Sub(now)
		switch {
		case fails == failed || unknown[subject]:
		case wait > 0 && (next == 0 || wait < next):
			next = wait
		case wait <= 0:
			due = append(due, state.HealthChange{Subject: subject, Failing: fails, Text: text[:min(len(text), maxEventText)]})
		}
	}
	return due, next
}

const maxEventText = 200 // bytes

// record starts the pauses of subjects whose changes have been committed.
func (d eventDamper) record(now uptime.Instant, changes []state.HealthChange) {
	for _, c := range changes {
		p := d[c.Subject]
		if now.Sub(p.until) > stableAfter {
			p.length = 0
		}
		p.length = min(max(2*p.length, minPause), maxPause)
		p.until = now.Add(p.length)
		d[c.Subject] = p
	}
}
