package state

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Why a command about a node's daemon is refused.
var (
	ErrRunning    = errors.New("the daemon of this node is running")
	ErrNotRunning = errors.New("this daemon is not the one that runs as the node any more")
)

// Process is one process of a node's daemon.
type Process struct {
	Node        string `json:"node"`
	Incarnation string `json:"incarnation"`
}

// Started says that a daemon runs as a member. A node needs no such entry to hold an address: it is for the other members and
// the history.
type Started struct {
	Process
	DataDirID string `json:"data_dir_id"` // of its data directory
	// Former is the process that the state has for the node, and that has ended. If the state has yet another process by now,
	// the command came late and is refused.
	Previous string `json:"previous,omitempty"`
	// Why says what became of the former process, or why a majority of the voters did not hear this one for a while.
	Why Reason `json:"why,omitzero"`
}

func (r Started) apply(c *change) error {
	n, err := c.node("start", r.Node)
	switch {
	case err != nil:
		return err
	case n.DataDirID != r.DataDirID:
		return fmt.Errorf("start %s: %w", r.Node, ErrWrongDataDir)
	case n.Incarnation == r.Incarnation:
		return nil
	case n.Incarnation != r.Previous:
		return fmt.Errorf("start %s: %w", r.Node, ErrRunning)
	}
	n.Incarnation = r.Incarnation
	c.explain(r.Why)
	switch {
	case r.Why.Cause == DaemonKilled && c.wasStopped(r.Node):
		c.record(Event{Kind: EventStarted, Node: r.Node})
	case slices.Contains([]Cause{DaemonStalled, HostSuspended, VMPaused, NodePartitioned}, r.Why.Cause):
		c.record(Event{Kind: EventReturned, Node: r.Node, Why: r.Why})
	default:
		c.record(Event{Kind: EventStarted, Node: r.Node, Why: r.Why})
	}
	return nil
}

// wasStopped reports whether a node's last daemon was stopped, as far as the history knows.
func (c *change) wasStopped(node string) bool {
	for _, e := range slices.Backward(c.History) {
		if e.Node == node && slices.Contains([]Kind{EventStarted, EventReturned, EventStopped, EventLost}, e.Kind) {
			return e.Kind == EventStopped
		}
	}
	return false
}

// Ended says that daemons do not run any more: they stopped, or a majority of the voters does not hear them. Their groups have
// no holder then, unless the next in line has taken them over already.
type Ended struct {
	Processes []Process `json:"processes"`
	Failed    bool      `json:"failed,omitempty"` // the voters do not hear them; otherwise they said that they stop
}

func (e Ended) apply(c *change) error {
	for _, r := range e.Processes {
		n := c.Nodes[r.Node]
		if n == nil || n.Incarnation != r.Incarnation {
			if e.Failed {
				continue // it has started again
			}
			return fmt.Errorf("stop %s: %w", r.Node, ErrNotRunning)
		}
		why := NodeStopped
		if e.Failed {
			why = NodeFailed
			c.record(Event{Kind: EventLost, Node: r.Node, Reason: "a majority of the voters does not hear it"})
		} else {
			c.explain(Reason{Cause: NodeStopped, Node: r.Node}) // if others took over already
			c.record(Event{Kind: EventStopped, Node: r.Node})
		}
		n, _ = c.node("end", r.Node)
		n.Incarnation, n.ExtendedLease = "", 0
		for _, a := range c.Assignments {
			if a.Holder == r.Node {
				next := *a
				next.Holder, next.Last, next.Since, next.Reason = "", r.Node, c.at, Reason{Cause: why, Node: r.Node}
				c.assignments()[a.Group], c.faults[a.Group] = &next, e.Failed
			}
		}
	}
	return nil
}

// ExtendLease permits a node to ask for a longer lease than the profile's, for a planned restart, or ends that permission.
// The member asks the voters only after the commit, and ends the permission only when the longer lease is over. So every
// leader knows how long a member may still count by a lease.
type ExtendLease struct {
	Node  string        `json:"node"`
	Lease time.Duration `json:"lease"` // 0: the profile's
}

func (l ExtendLease) apply(c *change) error {
	n, err := c.node("lease of", l.Node)
	switch {
	case err != nil:
		return err
	case !n.Live():
		return fmt.Errorf("lease of %s: %w", l.Node, ErrNotRunning)
	case l.Lease < 0 || l.Lease > MaxLease:
		return fmt.Errorf("%w lease %v: it is at most %v", ErrInvalid, l.Lease, MaxLease)
	}
	if l.Lease != 0 && l.Lease != n.ExtendedLease {
		c.record(Event{Kind: EventRestartHold, Node: l.Node, Duration: l.Lease})
	}
	n.ExtendedLease = l.Lease
	return nil
}
