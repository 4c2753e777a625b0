package state

import (
	"slices"
	"time"
)

// Explain says why others did not hear a node when they took over its groups. The node says so when it is back. If the log
// has its daemon as ended, Started says it instead.
type Explain struct {
	Why Reason `json:"why"` // has the node
}

func (e Explain) apply(c *change) error {
	if c.explain(e.Why) {
		c.record(Event{Kind: EventReturned, Node: e.Why.Node, Why: e.Why})
	}
	return nil
}

// IsUnexplained reports whether the history says that a node fell silent, and not yet why.
func (s *State) IsUnexplained(node string) bool {
	return slices.ContainsFunc(s.History, func(e *Event) bool { return e.Why.isSilence(node) })
}

// LostAt returns when a node was last taken for dead; zero if the history does not say.
func (s *State) LostAt(node string) time.Time {
	for _, e := range slices.Backward(s.History) {
		if e.Kind == EventLost && e.Node == node {
			return e.At
		}
	}
	return time.Time{}
}

func (r Reason) isSilence(node string) bool { return r.Cause == NodeFailed && r.Node == node }

// explain replaces the reason "it fell silent" of moves by what the node itself says, and reports whether there were such
// moves. If so, the caller has to record an event about the node: readers of the history then read the moves again.
func (c *change) explain(why Reason) bool {
	if why.Cause == "" || !c.IsUnexplained(why.Node) {
		return false
	}
	better := func(r Reason) Reason {
		r.Cause, r.Detail, r.For = why.Cause, why.Detail, why.For
		return r
	}
	c.History = slices.Clone(c.History)
	for i, e := range c.History {
		if e.Why.isSilence(why.Node) {
			next := *e
			next.Why, next.Fault = better(e.Why), e.Fault && why.Cause != NodeStopped
			c.History[i] = &next
		}
	}
	for name, a := range c.Assignments {
		if a.Reason.isSilence(why.Node) {
			next := *a
			next.Reason = better(a.Reason)
			c.assignments()[name] = &next
		}
	}
	return true
}
