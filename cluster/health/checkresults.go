package health

import (
	"context"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// CheckStatus is the current result of a check.
type CheckStatus struct {
	State CheckState `json:"state"`
	Since time.Time  `json:"since"`           // of State, by the node's own wall clock
	Value int        `json:"value,omitempty"` // the number in the file, for a file check
	Text  string     `json:"text,omitempty"`  // the text of the last run
}

// CheckState is the state of a check.
type CheckState string

// The states. Waiting means that there is no result yet.
const (
	Waiting CheckState = "waiting"
	OK      CheckState = "ok"
	Failing CheckState = "failing"
)

// CheckOutcome is the result of one run.
type CheckOutcome struct {
	OK    bool
	Value int
	Text  string
}

// repeat runs a check once in each interval from due on, until ctx ends, and calls add with the results. It returns when the last run
// has ended.
func repeat(ctx context.Context, c state.Check, due time.Time, run runner, add func(CheckOutcome)) {
	for {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		ended := make(chan CheckOutcome, 1)
		go func() { defer close(ended); ended <- run(limited) }()
		var o CheckOutcome
		select {
		case o = <-ended:
		case <-limited.Done():
		}
		if limited.Err() != nil { // a failure, whatever the result will be
			o = CheckOutcome{Text: "it took longer than " + c.Timeout.String()}
		}
		if ctx.Err() == nil {
			add(o)
		}
		for range ended { // until it has
		}
		cancel()
		// Runs keep the interval, regardless of their duration and of delays of the timer. Those that are missed are skipped.
		for !due.After(time.Now()) {
			due = due.Add(c.Interval)
		}
		if !loop.Sleep(ctx, time.Until(due)) {
			return
		}
	}
}

// result says what the outcomes of a check mean.
type result struct {
	CheckStatus
	rise, fall  int
	ran         bool // there was an outcome
	consecutive int  // consecutive outcomes that contradict the state
}

func newResult(c state.Check, now time.Time) *result {
	r := &result{CheckStatus: CheckStatus{State: Waiting, Since: now}, rise: c.Rise, fall: c.Fall}
	if c.InitFail {
		r.State, r.Text = Failing, "it has not run yet"
	}
	return r
}

// add counts an outcome, and reports whether the state or the value changed. The first one takes effect at once, as in keepalived.
func (r *result) add(now time.Time, o CheckOutcome) (changed bool) {
	before := r.CheckStatus
	r.Value, r.Text = o.Value, o.Text
	to, needed := Failing, r.fall
	if o.OK {
		to, needed = OK, r.rise
	}
	r.consecutive++
	if to == r.State {
		r.consecutive = 0
	} else if !r.ran || r.consecutive >= needed {
		r.State, r.Since, r.consecutive = to, now, 0
	}
	r.ran = true
	return r.State != before.State || r.Value != before.Value
}

func failed(err error) CheckOutcome { return CheckOutcome{Text: script.OneLine(err.Error())} }
