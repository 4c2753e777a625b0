package state

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Errors with which commands about a node's daemon are rejected.
var (
	ErrRunning    = errors.New("the node's daemon is running")
	ErrNotRunning = errors.New("this process is no longer the node's registered daemon")
)

// Process identifies one daemon process of a node.
type Process struct {
	Node        string `json:"node"`
	Incarnation string `json:"incarnation"`
}

// Started registers a process as the daemon of a member. Placement assigns groups only to registered processes, and a
// voter that has booted grants nothing before it is registered. A node can hold a lease without being registered.
type Started struct {
	Process
	DataDirID string `json:"data_dir_id"`
	// Previous is the incarnation that this process replaces, or empty if none is registered. The command is rejected
	// if the state has a different one, so a delayed command cannot displace a newer process.
	Previous string `json:"previous,omitempty"`
	// Why explains how the previous process ended, or why this one was declared failed.
	Why Reason `json:"why,omitzero"`
}

func (s Started) apply(c *change) error {
	n, err := c.node("start", s.Node)
	switch {
	case err != nil:
		return err
	case n.DataDirID != s.DataDirID:
		return fmt.Errorf("start %s: %w", s.Node, ErrWrongDataDir)
	case n.Incarnation == s.Incarnation:
		return nil // This is a retry.
	case n.Incarnation != s.Previous:
		return fmt.Errorf("start %s: %w", s.Node, ErrRunning)
	}
	n.Incarnation = s.Incarnation
	c.explain(s.Why)

	sameProcess := slices.Contains([]Cause{DaemonStalled, HostSuspended, VMPaused, NodePartitioned}, s.Why.Cause)
	if sameProcess {
		c.record(Event{Kind: EventReturned, Node: s.Node, Why: c.attributeToDrill(s.Node, s.Why)})
		return nil
	}
	// A new process cannot know how long its node has been stable, and would be damped for flapping that is long past.
	c.forgetLosses(func(l Loss) bool { return l.Node == s.Node && c.at.Sub(l.At) > FlapWindow })
	event := Event{Kind: EventStarted, Node: s.Node, Why: s.Why}
	if s.Why.Cause == DaemonKilled && wasStopped(c.History, s.Node) {
		event.Why = Reason{}
	}
	c.record(event)
	return nil
}

// wasStopped reports whether, according to the history, the node's previous daemon shut down in an orderly way.
func wasStopped(history []*Event, node string) bool {
	for _, e := range slices.Backward(history) {
		if e.Node == node && slices.Contains([]Kind{EventStarted, EventReturned, EventStopped, EventLost}, e.Kind) {
			return e.Kind == EventStopped
		}
	}
	return false
}

// Ended unregisters daemons that have shut down or failed. Groups that are still assigned to their nodes become
// unassigned, but keep their generations and successors so that a takeover in progress can still be recorded.
type Ended struct {
	Processes []Process `json:"processes"`
	// Failed is set if a quorum of voters stopped hearing from the daemons. Otherwise they announced their shutdown.
	Failed bool `json:"failed,omitempty"`
}

func (e Ended) apply(c *change) error {
	for _, p := range e.Processes {
		n := c.Nodes[p.Node]
		switch {
		case n != nil && n.Incarnation == p.Incarnation:
			if err := e.unregister(c, p.Node); err != nil {
				return err
			}
		case e.Failed:
			// The node has restarted or was removed since it was declared failed.
		default:
			return fmt.Errorf("stop %s: %w", p.Node, ErrNotRunning)
		}
	}
	return nil
}

func (e Ended) unregister(c *change, node string) error {
	n, err := c.node("stop", node)
	if err != nil {
		return err
	}
	n.Incarnation = ""
	n.ExtendedLease = 0

	why := Reason{Cause: NodeStopped, Node: node}
	if e.Failed {
		why = c.attributeToDrill(node, Reason{Cause: NodeFailed, Node: node})
		lost := Event{Kind: EventLost, Node: node, Reason: "its lease renewals no longer reach a quorum"}
		if why.Cause == ByDrill {
			lost = Event{Kind: EventLost, Node: node, Why: why}
		}
		c.record(lost)
	} else {
		c.explain(why) // Successors may already have taken over and recorded a failure.
		c.record(Event{Kind: EventStopped, Node: node})
	}
	for _, group := range c.AssignedTo(node) {
		a := c.assignment(group)
		if why.Cause == NodeFailed {
			a.addLoss(c.at)
			c.faults[group] = true
		}
		a.Holder = ""
		a.Last = node
		a.Since = c.at
		a.Reason = why
	}
	return nil
}

// ExtendLease starts or ends a restart-hold, during which a node may request a longer lease than the profile's.
//
// The node requests the longer lease only after this command is committed, and ends the hold only after that lease has
// expired. Every leader therefore knows the longest lease that may be in effect.
type ExtendLease struct {
	Node string `json:"node"`
	// Lease is 0 to end the hold.
	Lease time.Duration `json:"lease"`
}

func (l ExtendLease) apply(c *change) error {
	n, err := c.node("extend the lease of", l.Node)
	switch {
	case err != nil:
		return err
	case !n.Live():
		return fmt.Errorf("extend the lease of %s: %w", l.Node, ErrNotRunning)
	case l.Lease < 0 || l.Lease > MaxLease:
		return fmt.Errorf("%w lease %v: the maximum is %v", ErrInvalid, l.Lease, MaxLease)
	}
	if l.Lease != 0 && l.Lease != n.ExtendedLease {
		c.record(Event{Kind: EventRestartHold, Node: l.Node, Duration: l.Lease})
	}
	n.ExtendedLease = l.Lease
	n.ExtendedAt = c.index
	return nil
}
