package check

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// Status is the current result of a check.
type Status struct {
	State State     `json:"state"`
	Since time.Time `json:"since"`           // when State last changed, by the node's wall clock
	Value int       `json:"value,omitempty"` // the number in the file of a file check
	Text  string    `json:"text,omitempty"`  // one line about the last run
}

// State says whether a check passes.
type State string

// The states of a check.
const (
	Waiting State = "waiting" // the first run has not finished
	OK      State = "ok"
	Failing State = "failing"
)

// outcome is the result of one run.
type outcome struct {
	OK    bool
	Value int
	Text  string
}

func failed(err error) outcome { return outcome{Text: script.OneLine(err.Error())} }

// debouncer turns outcomes into a Status by keepalived's rules: the first outcome takes effect at once, and after that
// the state changes only after rise successes or fall failures in a row.
type debouncer struct {
	Status
	rise, fall int
	hasRun     bool
	streak     int // consecutive outcomes that contradict State
}

func newDebouncer(c state.Check, now time.Time) *debouncer {
	d := &debouncer{Status: Status{State: Waiting, Since: now}, rise: c.Rise, fall: c.Fall}
	if c.InitFail {
		d.State = Failing
		d.Text = "it has not run yet"
	}
	return d
}

// add applies an outcome and reports whether State or Value changed.
func (d *debouncer) add(now time.Time, o outcome) bool {
	before := d.Status
	d.Value = o.Value
	d.Text = o.Text

	observed, threshold := Failing, d.fall
	if o.OK {
		observed = OK
		threshold = d.rise
	}
	d.streak++
	switch {
	case observed == d.State:
		d.streak = 0
	case !d.hasRun || d.streak >= threshold:
		d.State = observed
		d.Since = now
		d.streak = 0
	}
	d.hasRun = true
	return d.State != before.State || d.Value != before.Value
}
