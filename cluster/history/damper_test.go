package history

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// testDamper is a damper with a clock and the history so far.
type testDamper struct {
	eventDamper
	now      promise.Instant
	recorded map[string]string
	changes  []state.HealthChange
}

// observe advances the clock, presents the failing subjects, and records the changes that are due.
func (d *testDamper) observe(after time.Duration, seen map[string]string, unknown ...string) ([]state.HealthChange, time.Duration) {
	d.now = d.now.Add(after)
	skip := map[string]bool{}
	for _, subject := range unknown {
		skip[subject] = true
	}
	due, next := d.due(d.now, d.recorded, seen, skip)
	for _, n := range due {
		delete(d.recorded, n.Subject)
		if n.Failing {
			d.recorded[n.Subject] = n.Text
		}
	}
	d.record(d.now, due)
	d.changes = append(d.changes, due...)
	return due, next
}

func newTestDamper() *testDamper {
	return &testDamper{eventDamper: eventDamper{}, now: promise.Instant(time.Hour), recorded: map[string]string{}}
}

var failing = map[string]string{"check nginx": "no such process"}

func TestRecordsLastingChanges(t *testing.T) {
	d := newTestDamper()
	due, _ := d.observe(0, nil)
	clustertest.Diff(t, "recorded of what is well", nil, due)
	due, _ = d.observe(time.Minute, failing)
	clustertest.Diff(t, "recorded at once", []state.HealthChange{{Subject: "check nginx", Failing: true, Text: "no such process"}}, due)
	due, next := d.observe(400*time.Millisecond, nil)
	clustertest.Diff(t, "recorded while it rests", nil, due)
	clustertest.Diff(t, "rest", 600*time.Millisecond, next)
	due, _ = d.observe(next, nil)
	clustertest.Diff(t, "recorded after the rest", []state.HealthChange{{Subject: "check nginx"}}, due)
	due, next = d.observe(time.Hour, nil)
	clustertest.Diff(t, "recorded later", nil, due)
	clustertest.Diff(t, "next", time.Duration(0), next)
}

func TestUnknownStaysAsRecorded(t *testing.T) {
	d := newTestDamper()
	d.recorded["check nginx"] = "no such process" // by this node's last start
	due, _ := d.observe(0, nil, "check nginx")
	clustertest.Diff(t, "recorded while nothing is known", nil, due)
	due, _ = d.observe(time.Second, nil)
	clustertest.Diff(t, "recorded when it is known", []state.HealthChange{{Subject: "check nginx"}}, due)
}

// A check that fails every other second makes a dozen entries in an hour.
func TestFlappingIsDamped(t *testing.T) {
	d := newTestDamper()
	for range 1800 {
		d.observe(time.Second, failing)
		d.observe(time.Second, nil)
	}
	if n := len(d.changes); n < 10 || n > 30 {
		t.Fatalf("%d changes of an hour's flapping", n)
	}
	if _, next := d.observe(maxPause, failing); next != 0 {
		t.Errorf("it is not said how it is in the end for %v", next)
	}
	clustertest.Diff(t, "recorded in the end", "no such process", d.recorded["check nginx"])
	d.observe(stableAfter+time.Second, failing)
	due, _ := d.observe(time.Second, nil)
	clustertest.Diff(t, "after it was stable", []state.HealthChange{{Subject: "check nginx"}}, due)
}
