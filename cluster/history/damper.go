package history

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// The history should have every lasting change of what fails, such as a check or an interface. Of a subject that flaps, it
// should only say that it flaps. So the pause after each event of a subject doubles from minPause to maxPause, and starts
// again once there was none for stableAfter.
const (
	minPause    = time.Second
	maxPause    = 5 * time.Minute
	stableAfter = 10 * time.Minute
)

// eventDamper has the pause after the last event of each subject.
type eventDamper map[string]pause

type pause struct {
	length time.Duration
	until  promise.Instant
}

// due compares what fails now with what is recorded as failing, both with their messages. It returns the changes to
// record now, sorted by subject, and how long until more are due; 0: none are pending. A subject in unknown stays as it is
// recorded.
func (d eventDamper) due(now promise.Instant, recorded, failing map[string]string, unknown map[string]bool) (due []state.HealthChange, next time.Duration) {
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

// record begins the pauses of subjects whose changes are in the history now.
func (d eventDamper) record(now promise.Instant, changes []state.HealthChange) {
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
