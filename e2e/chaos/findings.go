package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Finding is a violation of a guarantee, and its time.
type Finding struct {
	At   time.Duration `json:"at_ns"`
	Text string        `json:"text"`
}

// gracePeriod is how long after its repair a fault still counts as a possible cause.
const gracePeriod = time.Second

// Findings returns the findings of all verdicts, in chronological order.
func (r *Report) Findings() (all []Finding) {
	for _, v := range r.Verdicts {
		all = append(all, v.Findings...)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(a.At, b.At) })
	return all
}

// During lists the faults that were active at a time, or had just been repaired.
func (r *Report) During(at time.Duration) string {
	var faults []string
	for _, d := range r.Faults {
		if d.Injected <= at && at < d.Repaired+gracePeriod {
			faults = append(faults,
				fmt.Sprintf("%s (%.1f to %.1f s)", d.describe(), d.Injected.Seconds(), d.Repaired.Seconds()))
		}
	}
	if len(faults) == 0 {
		return "no fault"
	}
	return strings.Join(faults, "; ")
}

// describe returns the fault's text, with the name of the target if that was chosen at run time.
func (d Injection) describe() string {
	text := d.Text
	if d.Target == leaderTarget && d.On != "" {
		text = strings.Replace(text, leaderTarget, d.On, 1)
	}
	if d.Error != "" {
		text += ", not injected"
	}
	return text
}

// Clock formats a time as the daemons' logs do.
func (r *Report) Clock(at time.Duration) string { return r.Began.Add(at).UTC().Format("15:04:05.000") }

// mergeExits combines a node's exits that have the same message, as when its disk stays full.
func mergeExits(ends []unexpectedExit) []unexpectedExit {
	var kept []unexpectedExit
	var times []int
	for _, e := range ends {
		i := slices.IndexFunc(kept, func(k unexpectedExit) bool { return k.Node == e.Node && k.LastLine == e.LastLine })
		if i < 0 {
			kept = append(kept, e)
			times = append(times, 1)
			continue
		}
		times[i]++
	}
	for i, n := range times {
		if n > 1 {
			kept[i].LastLine += fmt.Sprintf(" (%d times)", n)
		}
	}
	return kept
}

// findViolation returns the first moment at which the history is not linearizable, with the commands just before it. Commands
// that had not returned by then are treated as still in flight.
func (h history) findViolation(limit time.Duration) []Finding {
	ends := make([]time.Duration, 0, len(h))
	for _, op := range h {
		ends = append(ends, op.Return)
	}
	slices.Sort(ends)
	deadline := time.Now().Add(limit)
	at, _ := slices.BinarySearchFunc(ends, false, func(end time.Duration, _ bool) int {
		if h.until(end).ordered(time.Until(deadline)) {
			return -1
		}
		return 1
	})
	if at == len(ends) || time.Now().After(deadline) {
		return nil
	}
	var commands []string
	for _, op := range h {
		if op.Kind != LocalRead && op.Return > ends[at]-5*time.Second && op.Call <= ends[at] {
			commands = append(commands, op.String())
		}
	}
	return []Finding{{At: ends[at], Text: "these commands cannot be linearized: " + strings.Join(commands, "; ")}}
}

// until returns the history as it was known at a time.
func (h history) until(at time.Duration) (known history) {
	for _, op := range h {
		switch {
		case op.Call > at, op.Return > at && op.Kind != Write:
			continue
		case op.Return > at:
			op.Error = "in flight"
		}
		known = append(known, op)
	}
	return known
}

// String describes the command and its result.
func (o Op) String() string {
	text := fmt.Sprintf("%s of %d at %s from %.3f to %.3f s", o.Kind, o.Value, o.Node, o.Call.Seconds(), o.Return.Seconds())
	if o.Kind != Write && o.Error != "" {
		text = fmt.Sprintf("%s at %s from %.3f to %.3f s", o.Kind, o.Node, o.Call.Seconds(), o.Return.Seconds())
	}
	if o.Error != "" {
		text += ", no response"
	}
	return text
}
