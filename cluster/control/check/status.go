package check

import (
	"net/netip"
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
	// NoResponse is set if the check fails because its runs time out, or because its HTTP server does not respond.
	NoResponse bool `json:"no_response,omitempty"`
	// IsBroken is set if the last run could not find out what it should, and has passed for lack of a result.
	IsBroken bool `json:"broken,omitempty"`
	// Scope says whether a check that is Failing passes on another host.
	Scope Scope `json:"scope,omitempty"`
	// Reaches is the virtual IP to which the host name in the check leads, if any.
	Reaches netip.Addr `json:"reaches,omitzero"`
	// FailingFor is the time since the event that announced the failure, or else since the start of the last successful run. It is 0
	// unless the check is Failing or Starting. Unlike Since, it does not depend on synchronized clocks.
	FailingFor time.Duration `json:"failing_for,omitempty"`
	// Holder is the node whose service a service check tests. AsClient is set if that is another node.
	Holder   string `json:"holder,omitempty"`
	AsClient bool   `json:"as_client,omitempty"`
}

// Fails reports whether the check is Failing or Starting.
func (s Status) Fails() bool { return s.State == Failing || s.State == Starting }

// LacksRole reports whether a check has found that the node is healthy but has another role. c may be nil.
func (s Status) LacksRole(c *state.Check) bool {
	return c != nil && c.About == state.AboutRole && !s.NoResponse
}

// State says whether a check passes.
type State string

// The states of a check.
const (
	Waiting State = "waiting" // the first run has not finished
	// Starting means that a service check has not passed yet, and that its start period is not over.
	Starting State = "starting"
	OK       State = "ok"
	Failing  State = "failing"
)

// outcome is the result of one run.
type outcome struct {
	OK    bool
	Value int
	Text  string
	// NoResponse marks a failure that cannot be the reply of a healthy service.
	NoResponse bool
	IsBroken   bool       // see Status
	Scope      Scope      // set only if the debouncer wouldFail
	Reaches    netip.Addr // see Status
	// Began is when the run began. Slot is when it was due, or when an event let it run early.
	Began, Slot time.Time
	EventAt     time.Time // zero unless an event has caused the run
}

func failed(err error) outcome { return outcome{Text: script.OneLine(err.Error())} }

// debouncer turns outcomes into a Status by keepalived's rules: the first outcome takes effect at once, and after that
// the state changes only after rise successes or fall failures in a row. Events cause further runs, so at most one outcome per
// interval counts towards those. For a file check, fall also delays a change of the value from 0, and rise one back to 0.
type debouncer struct {
	Status
	rise, fall int
	interval   time.Duration
	countedAt  time.Time // the Slot of the last outcome in the streak
	hasRun     bool
	hasPassed  bool
	streak     int       // consecutive outcomes that contradict State
	silences   int       // consecutive outcomes with NoResponse
	passedAt   time.Time // when the check was last known to pass
	startBy    time.Time // failures before this time do not count until the check has passed once
}

func newDebouncer(c state.Check, now time.Time) *debouncer {
	d := &debouncer{Status: Status{State: Waiting, Since: now}, rise: c.Rise, fall: c.Fall, interval: c.Interval}
	d.passedAt = now.Add(-c.Interval) // Whatever the first run finds may have begun before it.
	if c.InitFail {
		d.State = Failing
		d.Scope = Own
		d.Text = "it has not run yet"
	}
	return d
}

// wouldFail reports whether an outcome is a failure after which the check would be Failing.
func (d *debouncer) wouldFail(o outcome) bool {
	next := *d
	next.add(o.Began, o)
	return !o.OK && next.State == Failing
}

// add applies an outcome, and reports whether the status has changed. A new text alone does not count, because it may differ in
// every run.
func (d *debouncer) add(now time.Time, o outcome) bool {
	before := d.Status
	d.Text = o.Text
	d.IsBroken = o.IsBroken
	d.Reaches = o.Reaches

	observed, threshold := Failing, d.fall
	switch {
	case o.OK && d.AsClient && !d.hasPassed:
		observed = OK
		threshold = 1 // The holder's first success counts at once too.
	case o.Value != 0 && d.State == OK:
		observed = OK
	case o.OK:
		observed = OK
		threshold = d.rise
	case !d.hasRun && now.Before(d.startBy):
		observed = Starting
	}
	if !o.OK && d.State == OK && d.streak == 0 && !o.EventAt.IsZero() {
		d.passedAt = o.EventAt // An earlier fault would have announced itself earlier.
	}
	if d.streak == 0 || o.Slot.Sub(d.countedAt) >= d.interval {
		d.streak++
		d.countedAt = o.Slot
	}
	isUnchanged := observed == d.State && (o.Value == 0) == (d.Value == 0)
	if isUnchanged || !d.hasRun || d.streak >= threshold {
		if observed != d.State {
			d.State, d.Since = observed, now
		}
		d.Value = o.Value
		d.streak = 0
	}
	if o.OK && d.State == OK {
		d.passedAt = o.Began
		d.hasPassed = true
	}
	if !o.OK || d.State != Failing { // A success that is not enough for rise leaves the scope as it is.
		d.Scope = o.Scope
	}
	// A failing check that begins to time out counts as silent only after fall such runs, like any other change of its state.
	d.silences++
	if !o.NoResponse {
		d.silences = 0
	}
	isFirstSilence := o.NoResponse && before.State != Failing
	d.NoResponse = d.State == Failing && (d.silences >= d.fall || isFirstSilence || before.NoResponse && o.NoResponse)
	d.hasRun = observed != Starting
	before.Text = d.Text
	return d.Status != before
}

// statusAt returns the status at a time.
func (d *debouncer) statusAt(now time.Time) Status {
	status := d.Status
	if status.Fails() {
		status.FailingFor = now.Sub(d.passedAt)
	}
	return status
}
