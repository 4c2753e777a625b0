package history

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

// testDamper is a damper with a clock and the history so far.
type testDamper struct {
	eventDamper
	now      uptime.Instant
	recorded map[string]string
	changes  []state.HealthChange
}

func newTestDamper() *testDamper {
	return &testDamper{eventDamper: eventDamper{}, now: uptime.Instant(time.Hour), recorded: map[string]string{}}
}

// observe advances the clock, presents the failing subjects, and records the changes that are due. It returns those,
// and the time until the next one.
func (d *testDamper) observe(
	after time.Duration, failing map[string]string, unknown ...string,
) ([]state.HealthChange, time.Duration) {
	d.now = d.now.Add(after)
	isUnknown := map[string]bool{}
	for _, subject := range unknown {
		isUnknown[subject] = true
	}
	due, next := d.due(d.now, d.recorded, failing, isUnknown)
	for _, change := range due {
		delete(d.recorded, change.Subject)
		if change.Failing {
			d.recorded[change.Subject] = change.Text
		}
	}
	d.record(d.now, due)
	d.changes = append(d.changes, due...)
	return due, next
}

var (
	nginxDown      = map[string]string{"check nginx": "no such process"}
	nginxFailed    = []state.HealthChange{{Subject: "check nginx", Failing: true, Text: "no such process"}}
	nginxRecovered = []state.HealthChange{{Subject: "check nginx"}}
)

func TestLastingChangesAreRecorded(t *testing.T) {
	d := newTestDamper()
	due, _ := d.observe(0, nil)
	clustertest.Diff(t, "changes while nothing fails", nil, due)
	due, _ = d.observe(time.Minute, nginxDown)
	clustertest.Diff(t, "changes after the failure", nginxFailed, due)
	due, next := d.observe(400*time.Millisecond, nil)
	clustertest.Diff(t, "changes during the pause", nil, due)
	clustertest.Diff(t, "rest of the pause", 600*time.Millisecond, next)
	due, _ = d.observe(next, nil)
	clustertest.Diff(t, "changes after the pause", nginxRecovered, due)
	due, next = d.observe(time.Hour, nil)
	clustertest.Diff(t, "changes an hour later", nil, due)
	clustertest.Diff(t, "time until the next change", time.Duration(0), next)
}

// After a restart, a check that the previous process recorded as failing has not recovered before it has run.
func TestUnknownSubjectStaysAsRecorded(t *testing.T) {
	d := newTestDamper()
	d.recorded["check nginx"] = "no such process"
	due, _ := d.observe(0, nil, "check nginx")
	clustertest.Diff(t, "changes before the first result", nil, due)
	due, _ = d.observe(time.Second, nil)
	clustertest.Diff(t, "changes after the first result", nginxRecovered, due)
}

func TestFlappingIsDamped(t *testing.T) {
	d := newTestDamper()
	for range 1800 {
		d.observe(time.Second, nginxDown)
		d.observe(time.Second, nil)
	}
	if n := len(d.changes); n < 10 || n > 30 {
		t.Fatalf("an hour of flapping caused %d events, want 10 to 30", n)
	}
	if _, next := d.observe(maxPause, nginxDown); next != 0 {
		t.Errorf("the final state is held back for another %v", next)
	}
	clustertest.Diff(t, "final state", nginxDown, d.recorded)
	d.observe(stableAfter+time.Second, nginxDown)
	due, _ := d.observe(time.Second, nil)
	clustertest.Diff(t, "changes after a stable period", nginxRecovered, due)
}
