package history

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// diary is a damper, and what it had noted.
type diary struct {
	eventDamper
	now   promise.Instant
	noted map[string]string
	notes []state.HealthChange
}

// see lets time pass, shows conditions, and returns what was noted.
func (d *diary) see(after time.Duration, seen map[string]string, unknown ...string) ([]state.HealthChange, time.Duration) {
	d.now = d.now.Add(after)
	skip := map[string]bool{}
	for _, subject := range unknown {
		skip[subject] = true
	}
	due, next := d.due(d.now, d.noted, seen, skip)
	for _, n := range due {
		delete(d.noted, n.Subject)
		if n.Failing {
			d.noted[n.Subject] = n.Text
		}
	}
	d.record(d.now, due)
	d.notes = append(d.notes, due...)
	return due, next
}

func newDiary() *diary {
	return &diary{eventDamper: eventDamper{}, now: promise.Instant(time.Hour), noted: map[string]string{}}
}

var failing = map[string]string{"check nginx": "no such process"}

func TestRecordsLastingChanges(t *testing.T) {
	d := newDiary()
	due, _ := d.see(0, nil)
	clustertest.Diff(t, "noted of what is well", nil, due)
	due, _ = d.see(time.Minute, failing)
	clustertest.Diff(t, "noted at once", []state.HealthChange{{Subject: "check nginx", Failing: true, Text: "no such process"}}, due)
	due, next := d.see(400*time.Millisecond, nil)
	clustertest.Diff(t, "noted while it rests", nil, due)
	clustertest.Diff(t, "rest", 600*time.Millisecond, next)
	due, _ = d.see(next, nil)
	clustertest.Diff(t, "noted after the rest", []state.HealthChange{{Subject: "check nginx"}}, due)
	due, next = d.see(time.Hour, nil)
	clustertest.Diff(t, "noted later", nil, due)
	clustertest.Diff(t, "next", time.Duration(0), next)
}

func TestUnknownStaysAsRecorded(t *testing.T) {
	d := newDiary()
	d.noted["check nginx"] = "no such process" // by this node's last start
	due, _ := d.see(0, nil, "check nginx")
	clustertest.Diff(t, "noted while nothing is known", nil, due)
	due, _ = d.see(time.Second, nil)
	clustertest.Diff(t, "noted when it is known", []state.HealthChange{{Subject: "check nginx"}}, due)
}

// A check that fails every other second makes a dozen entries in an hour.
func TestFlappingIsDamped(t *testing.T) {
	d := newDiary()
	for range 1800 {
		d.see(time.Second, failing)
		d.see(time.Second, nil)
	}
	if n := len(d.notes); n < 10 || n > 30 {
		t.Fatalf("%d notes of an hour's flapping", n)
	}
	if _, next := d.see(maxPause, failing); next != 0 {
		t.Errorf("it is not said how it is in the end for %v", next)
	}
	clustertest.Diff(t, "noted in the end", "no such process", d.noted["check nginx"])
	d.see(stableAfter+time.Second, failing)
	due, _ := d.see(time.Second, nil)
	clustertest.Diff(t, "after it was stable", []state.HealthChange{{Subject: "check nginx"}}, due)
}
