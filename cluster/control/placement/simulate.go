package placement

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
)

// Outcome is the predicted move of one group. An empty From or To means that the group has no holder.
type Outcome struct {
	Group  string        `json:"group"`
	From   string        `json:"from"`
	To     string        `json:"to"`
	After  time.Duration `json:"after,omitempty"` // time spent waiting for preempt_delay
	Reason string        `json:"reason"`
}

// Simulate applies placement decisions to s until it is stable, without modifying s. It returns the groups that are new
// or whose final holder differs from the one in before, sorted by name.
//
// Delays elapse instantly and health stays constant. With hundreds of groups a simulation can take seconds, so it stops
// with an error when ctx is cancelled.
func Simulate(ctx context.Context, before, s *state.State, h Health) ([]Outcome, error) {
	after, lastMove, err := decideUntilStable(ctx, s, h)
	if err != nil {
		return nil, err
	}
	return netOutcomes(before, after, h, lastMove), nil
}

// Rehearse predicts what happens if a node fails and returns. It lists the moves during the failure and the moves after
// the return, each like [Simulate].
func Rehearse(ctx context.Context, s *state.State, h Health, node string) (during, afterwards []Outcome, err error) {
	failed, lastMove, err := decideUntilStable(ctx, IfFailed(s, node), h)
	if err != nil {
		return nil, nil, err
	}
	for name, a := range failed.Assignments {
		if a.Use.Node == node && a.Holder != "" {
			taking := state.Taking{Group: name, Replaces: a.Use.ID}
			failed, _ = failed.Apply(failed.Index, state.Command{Take: &state.Take{Node: a.Holder, Groups: []state.Taking{taking}}})
		}
	}
	returned := *failed
	returned.Nodes = s.Nodes
	afterwards, err = Simulate(ctx, failed, &returned, h)
	return netOutcomes(s, failed, h, lastMove), afterwards, err
}

// decideUntilStable returns the state in which Decide has nothing left to do, and the last move of each group on the way there.
func decideUntilStable(ctx context.Context, s *state.State, h Health) (*state.State, map[string]Outcome, error) {
	lastMove := map[string]Outcome{}
	var now time.Duration
	var pending PendingPreemptions
	for range 4*len(s.Groups) + 4 { // No group moves or waits more than a few times.
		if ctx.Err() != nil {
			return nil, nil, fmt.Errorf("simulate: %w", context.Cause(ctx))
		}
		plan := Decide(s, h, now, pending)
		pending = plan.Pending
		if len(plan.Moves) == 0 {
			if plan.Next <= now {
				break
			}
			now = plan.Next
			continue
		}
		for _, m := range plan.Moves {
			for _, g := range m.Groups {
				lastMove[g.Group] = Outcome{Reason: m.Reason.String(), After: now}
			}
		}
		s, _ = s.Apply(s.Index, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
	}
	return s, lastMove, nil
}

// netOutcomes compares the holders in two states, and explains each difference by the group's last move.
func netOutcomes(before, after *state.State, h Health, lastMove map[string]Outcome) []Outcome {
	groups := maps.Clone(before.Groups)
	maps.Copy(groups, after.Groups)
	oldHolders := HoldersOf(before)
	newHolders := HoldersOf(after)
	var changed []Outcome
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		o := lastMove[name]
		o.Group = name
		o.From = oldHolders.holder[name]
		o.To = newHolders.holder[name]
		switch a := after.Assignments[name]; {
		case a == nil:
			o.Reason = "removed from the specification"
		case o.To == "":
			o.Reason = a.Reason.String() + exclusionReasons(Rank(after, h, after.Groups[name], newHolders))
		}
		if o.From != o.To || before.Groups[name] == nil {
			changed = append(changed, o)
		}
	}
	return changed
}

// exclusionReasons lists, in parentheses, why each node is ineligible.
func exclusionReasons(ranking []Candidate) string {
	var reasons []string
	for _, c := range ranking {
		if c.Why != "" {
			reasons = append(reasons, c.Node+": "+c.Why)
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	return " (" + strings.Join(reasons, "; ") + ")"
}
