package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// notMeasured fills a table cell that has no result.
const notMeasured = "n/a"

// cell holds the trials of one setting and fault.
type cell []trial

// summary describes the trials in a few words. An outcome that occurred only in some runs is followed by their number.
func (c cell) summary(f fault) string {
	if len(c) == 0 {
		return notMeasured
	}
	var parts []string
	note := func(text string, runs cell) {
		if len(runs) > 0 {
			parts = append(parts, text+c.share(runs))
		}
	}
	recovered := c.where(func(t trial) bool { return !t.EndedDown && !t.EndedSplit })
	if len(recovered) > 0 {
		parts = append(parts, formatDuration(recovered.medianDowntime()))
	}
	if f.transient && recovered.worstDowntime() > 2*recovered.medianDowntime() {
		parts = append(parts, "worst "+formatDuration(recovered.worstDowntime()))
	}
	note("**down**", c.where(func(t trial) bool { return t.EndedDown && !t.EndedSplit }))
	note("**split brain**", c.where(func(t trial) bool { return t.EndedSplit }))
	overlapped := recovered.where(func(t trial) bool { return t.TwoHolders > 0 })
	note("**two holders** for "+formatDuration(overlapped.longestTwoHolders()), overlapped)
	if f.transient && f.prepare == nil && !f.mustMove {
		note("moved", recovered.where(func(t trial) bool { return t.Moved && t.TwoHolders == 0 }))
	}
	if f.mustMove {
		note("not moved", recovered.where(func(t trial) bool { return !t.Moved }))
	}
	return strings.Join(parts, ", ")
}

// median formats the median downtime.
func (c cell) median() string {
	return c.describeDowntime(func(recovered cell) string { return formatDuration(recovered.medianDowntime()) })
}

// medianAndRange formats the median downtime and, in parentheses, the best and the worst.
func (c cell) medianAndRange() string {
	return c.describeDowntime(func(recovered cell) string {
		return fmt.Sprintf("%s (%s to %s)", formatDuration(recovered.medianDowntime()),
			formatDuration(recovered.bestDowntime()), formatDuration(recovered.worstDowntime()))
	})
}

// describeDowntime formats the trials in which the VIP came back, and counts the others. Their downtime tells only how long
// they were observed.
func (c cell) describeDowntime(format func(recovered cell) string) string {
	if len(c) == 0 {
		return notMeasured
	}
	var parts []string
	if recovered := c.where(func(t trial) bool { return !t.EndedDown }); len(recovered) > 0 {
		parts = append(parts, format(recovered))
	}
	if down := c.where(func(t trial) bool { return t.EndedDown }); len(down) > 0 {
		parts = append(parts, "**down**"+c.share(down))
	}
	return strings.Join(parts, ", ")
}

// connections describes what happened to the open TCP connections.
func (c cell) connections() string {
	if len(c) == 0 {
		return notMeasured
	}
	var parts []string
	for _, outcome := range []fate{survived, reset, hung} {
		runs := c.where(func(t trial) bool { return t.Connection == outcome })
		if len(runs) == 0 {
			continue
		}
		text := string(outcome)
		if toldAfter := runs.medianOf(func(t trial) time.Duration { return t.ToldAfter }); toldAfter > 0 {
			text += " after " + formatDuration(toldAfter)
		}
		parts = append(parts, text+c.share(runs))
	}
	return strings.Join(parts, ", ")
}

// share returns " (2/5)" for a subset of the trials, and "" for all of them.
func (c cell) share(subset cell) string {
	if len(subset) == len(c) {
		return ""
	}
	return fmt.Sprintf(" (%d/%d)", len(subset), len(c))
}

func (c cell) where(matches func(trial) bool) cell {
	return slices.DeleteFunc(slices.Clone(c), func(t trial) bool { return !matches(t) })
}

// medianDowntime returns 0 for an empty cell, as do bestDowntime, worstDowntime and longestTwoHolders.
func (c cell) medianDowntime() time.Duration {
	return c.medianOf(func(t trial) time.Duration { return t.Downtime })
}

func (c cell) medianOf(measure func(trial) time.Duration) time.Duration {
	if len(c) == 0 {
		return 0
	}
	var values []time.Duration
	for _, t := range c {
		values = append(values, measure(t))
	}
	slices.Sort(values)
	return (values[(len(c)-1)/2] + values[len(c)/2]) / 2
}

func (c cell) bestDowntime() time.Duration {
	best := c.worstDowntime()
	for _, t := range c {
		best = min(best, t.Downtime)
	}
	return best
}

func (c cell) worstDowntime() (worst time.Duration) {
	for _, t := range c {
		worst = max(worst, t.Downtime)
	}
	return worst
}

func (c cell) longestTwoHolders() (longest time.Duration) {
	for _, t := range c {
		longest = max(longest, t.TwoHolders)
	}
	return longest
}
