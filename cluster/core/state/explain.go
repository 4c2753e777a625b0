package state

import (
	"slices"
	"time"
)

// Explain supplies the real cause of a failover. Other nodes know only that a node stopped responding; the node itself
// can tell why once it is back. If the node was declared failed in the meantime, it uses Started.Why instead.
type Explain struct {
	Why Reason `json:"why"` // Why.Node is the node that failed
}

func (e Explain) apply(c *change) error {
	if c.explain(e.Why) {
		c.record(Event{Kind: EventReturned, Node: e.Why.Node, Why: e.Why})
	}
	return nil
}

// IsUnexplained reports whether the history contains a failover from node whose cause is still unknown.
func (s *State) IsUnexplained(node string) bool {
	return slices.ContainsFunc(s.History[s.indexOfJoin(node):], func(e *Event) bool { return e.Why.isUnexplainedFailure(node) })
}

// indexOfJoin returns where in the history a node joined last, or 0. Earlier events are about another host of that name.
func (s *State) indexOfJoin(node string) int {
	for i, e := range slices.Backward(s.History) {
		if e.Kind == EventJoined && e.Node == node {
			return i
		}
	}
	return 0
}

// LostAt returns when a node was last declared failed. It returns the zero time if the history has no such event.
func (s *State) LostAt(node string) time.Time {
	for _, e := range slices.Backward(s.History) {
		if e.Kind == EventLost && e.Node == node {
			return e.At
		}
	}
	return time.Time{}
}

// explain replaces the cause NodeFailed for why.Node in the assignments and the history, and reports whether the
// history changed. If it did, the caller must record an event about the node, which tells readers to read the history
// again.
func (c *change) explain(why Reason) bool {
	if why.Cause == "" {
		return false
	}
	// An orderly shutdown or a cluster-wide outage is not the node's fault, and must not count as flapping.
	blameless := why.Cause == NodeStopped || why.Cause == QuorumLost
	for group, old := range c.Assignments {
		if !old.Reason.isUnexplainedFailure(why.Node) {
			continue
		}
		a := c.assignment(group)
		a.Reason = a.Reason.withCause(why)
		if blameless {
			last := a.LastLoss(why.Node)
			a.forgetLosses(func(l Loss) bool { return l == last })
		}
	}

	if !c.IsUnexplained(why.Node) {
		return false
	}
	c.History = slices.Clone(c.History)
	joinedAt := c.indexOfJoin(why.Node)
	for i, e := range c.History {
		if i >= joinedAt && e.Why.isUnexplainedFailure(why.Node) {
			next := *e
			next.Why = e.Why.withCause(why)
			next.Fault = e.Fault && why.Cause != NodeStopped
			c.History[i] = &next
		}
	}
	return true
}
