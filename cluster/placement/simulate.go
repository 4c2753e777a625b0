package placement

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/state"
)

// Outcome is what would happen to a group.
type Outcome struct {
	Group  string        `json:"group"`
	From   string        `json:"from"`            // empty: nobody
	To     string        `json:"to"`              // empty: nobody
	After  time.Duration `json:"after,omitempty"` // once a preempt_delay is over
	Reason string        `json:"reason"`
}

// Simulate applies decisions to a copy of a state until none is left. It returns the groups whose holder then differs
// from that in before, sorted by name. Delays pass at once, and nothing else changes meanwhile. With hundreds of
// groups it may take seconds; it stops when ctx ends.
func Simulate(ctx context.Context, before, s *state.State, h Health) ([]Outcome, error) {
	last := map[string]Outcome{}
	var now time.Duration
	var better PendingPreemptions
	for range 4*len(s.Groups) + 4 { // each group moves and waits a few times at most
		if ctx.Err() != nil {
			return nil, fmt.Errorf("simulate: %w", context.Cause(ctx))
		}
		plan := Decide(s, h, now, better)
		better = plan.Pending
		if len(plan.Moves) == 0 {
			if plan.Next <= now {
				break
			}
			now = plan.Next
			continue
		}
		for _, m := range plan.Moves {
			for _, g := range m.Groups {
				last[g.Group] = Outcome{Reason: m.Reason.String(), After: now}
			}
		}
		s, _ = s.Apply(s.Index, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
	}
	return compare(before, s, h, last), nil
}

// compare returns the groups that changed their holder, with the last decision about each.
func compare(before, after *state.State, h Health, last map[string]Outcome) []Outcome {
	names := maps.Clone(before.Groups)
	maps.Copy(names, after.Groups)
	was, is := HoldersOf(before), HoldersOf(after)
	var changed []Outcome
	for _, name := range slices.Sorted(maps.Keys(names)) {
		o := last[name]
		o.Group, o.From = name, was.holder[name]
		a := after.Assignments[name]
		if a == nil {
			o.Reason = "it is not served any more"
		} else if o.To = a.Holder; o.To == "" {
			o.Reason = a.Reason.String() + exclusionReasons(Rank(after, h, after.Groups[name], is))
		}
		if o.From != o.To || before.Groups[name] == nil {
			changed = append(changed, o)
		}
	}
	return changed
}

// exclusionReasons says for each node why it does not hold a group that no node holds.
func exclusionReasons(ranking []Candidate) string {
	var why []string
	for _, c := range ranking {
		if c.Why != "" {
			why = append(why, fmt.Sprintf("%s: %s", c.Node, c.Why))
		}
	}
	if len(why) == 0 {
		return ""
	}
	return " (" + strings.Join(why, "; ") + ")"
}
