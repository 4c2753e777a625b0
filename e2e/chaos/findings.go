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
