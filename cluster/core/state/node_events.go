package state

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// RecordEvents adds events that only one node knows to the history. No decision depends on them.
type RecordEvents struct {
	Node string `json:"node"`
	// Seq numbers the commands of a node, so that a retry is applied only once.
	Seq      uint64         `json:"seq"`
	Leads    bool           `json:"leads,omitempty"` // the node is the leader, but the history names another
	Active   []GroupActive  `json:"active,omitempty"`
	Health   []HealthChange `json:"health,omitempty"`
	Commands []LocalCommand `json:"commands,omitempty"`
}

// GroupActive says that a node has begun to serve a group.
type GroupActive struct {
	Group      string        `json:"group"`
	Generation uint64        `json:"generation"`
	At         time.Time     `json:"at,omitzero"`        // when it began, by the node's clock
	Downtime   time.Duration `json:"downtime,omitempty"` // an upper bound; zero if unknown
	Why        Reason        `json:"why,omitzero"`       // the cause of the outage, unless that was the previous holder
	// From is the node that served the group before, if that is another one. It matters only if the log lacks the move.
	From string `json:"from,omitempty"`
	// Continues is set if the node has been serving the group since an earlier assignment.
	Continues bool `json:"continues,omitempty"`
}

// HealthChange says that a check, link or group on a node has started or stopped failing.
type HealthChange struct {
	Subject string `json:"subject"`
	Failing bool   `json:"failing,omitempty"`
	Text    string `json:"text,omitempty"`
}

// LocalCommand is an operator's command that affected only one node.
type LocalCommand struct {
	What string `json:"what"`
	By   string `json:"by,omitempty"` // in the format of Command.By
}

// Recorded is the accumulated effect of a node's RecordEvents commands, from which the node tells what is new.
type Recorded struct {
	Seq uint64 `json:"seq"`
	// Failing maps each failing subject to its message.
	Failing map[string]string `json:"failing,omitempty"`
}

// VotersRecorded reports whether the history reflects the current voter configuration.
func (s *State) VotersRecorded() bool { return slices.Equal(s.Voters.Names, s.RecordedVoters) }

func (n RecordEvents) apply(c *change) error {
	if c.Nodes[n.Node] == nil {
		return fmt.Errorf("events of %s: %w", n.Node, ErrUnknownNode)
	}
	c.recordVoters()
	recorded := c.Recorded[n.Node]
	if n.Seq <= recorded.Seq {
		return nil
	}
	recorded.Seq = n.Seq
	if n.Leads && c.RecordedLeader != n.Node {
		c.RecordedLeader = n.Node
		c.record(Event{Kind: EventElected, Node: n.Node})
	}
	for _, active := range n.Active {
		c.recordActive(n.Node, active)
	}
	recorded.Failing = c.recordHealth(n, recorded.Failing)
	for _, command := range n.Commands {
		c.by = ParseActor(command.By)
		c.record(Event{Kind: EventCommand, Node: n.Node, Reason: command.What})
	}
	c.Recorded[n.Node] = recorded
	return nil
}

// recordVoters adds events for promotions and demotions. It runs with the command after the configuration change,
// because a configuration entry has no timestamp.
func (c *change) recordVoters() {
	if len(c.RecordedVoters) == 0 && len(c.Voters.Names) > 1 {
		c.RecordedVoters = c.Voters.Names // no change is known before the first record
	}
	for _, name := range c.Voters.Names {
		if !slices.Contains(c.RecordedVoters, name) {
			c.record(Event{Kind: EventPromoted, Node: name})
		}
	}
	for _, name := range c.RecordedVoters {
		if !slices.Contains(c.Voters.Names, name) {
			c.record(Event{Kind: EventDemoted, Node: name})
		}
	}
	c.RecordedVoters = c.Voters.Names
}

// recordActive completes the event that gave the group to node, so that one failover is one event. If that event is
// complete already, the group was down without moving, which is an event of its own.
func (c *change) recordActive(node string, active GroupActive) {
	active.Why = c.attributeToDrill(node, active.Why)
	// An event that unassigned the group is skipped. It has the same generation, and the failed holder may have resumed.
	i := lastIndex(c.History, func(e *Event) bool {
		return e.Group == active.Group && e.Generation == active.Generation && e.Node != ""
	})
	isOpen := i >= 0 && c.History[i].Node == node && c.History[i].ServedSince().IsZero()
	switch {
	case isOpen && active.Continues:
		c.forgetOpenMoves(i)
		return
	case isOpen:
		c.completeMove(i, active)
		return
	case active.From != "": // The group has moved without a leader, and the log has never named this node.
		c.record(Event{
			Kind: EventHolder, At: active.At, Node: node, Group: active.Group, From: active.From, Generation: active.Generation,
			ServedAt: active.At, Duration: active.Downtime, Why: active.Why,
		})
		return
	case i >= 0 && c.History[i].Node != node:
		return
	}
	endsOutage := active.Downtime > 0 || active.Why.Cause != ""
	if endsOutage && (i < 0 || active.At.After(c.History[i].ServedSince())) {
		c.record(Event{
			Kind:       EventActive,
			At:         active.At,
			Node:       node,
			Group:      active.Group,
			Generation: active.Generation,
			Duration:   active.Downtime,
			Why:        active.Why,
		})
	}
}

// forgetOpenMoves removes the EventHolder at index i of the history, and those of its group that directly precede it and were
// not carried out either.
func (c *change) forgetOpenMoves(i int) {
	group, last := c.History[i].Group, c.History[i].Seq
	served := lastIndex(c.History[:i], func(e *Event) bool { return e.Group == group && !e.ServedSince().IsZero() })
	later := slices.DeleteFunc(slices.Clone(c.History[served+1:]), func(e *Event) bool {
		// Without an event that shows the group served, the node's own arrival may be among the open moves.
		return e.Kind == EventHolder && e.Group == group && e.Seq <= last && (served >= 0 || e.Seq == last)
	})
	c.History = slices.Concat(c.History[:served+1], later)
}

// sameFailover is how close together a group must lose its holder and get a new one for that to count as one failover.
const sameFailover = 5 * time.Second

// completeMove adds the downtime to the EventHolder at index i of the history.
func (c *change) completeMove(i int, active GroupActive) {
	move := *c.History[i]
	move.ServedAt = active.At
	if !active.At.IsZero() && active.At.Before(move.At) {
		move.At = active.At // A successor takes over at once, but records that only when there is a leader.
	}
	if move.From != "" {
		move.Duration = active.Downtime
	}
	if active.Why.Cause == QuorumLost {
		move.Why = active.Why
	}
	c.History = slices.Clone(c.History)
	c.History[i] = &move

	j := lastIndex(c.History[:i], func(e *Event) bool {
		return e.Group == move.Group && (e.Kind == EventHolder || e.Kind == EventActive)
	})
	if j < 0 || c.History[j].Node != "" {
		return
	}
	unassigned := c.History[j]
	// The leader may have declared the old holder failed just before the successor's takeover reached the log.
	isOneFailover := move.At.Sub(unassigned.At) < sameFailover
	// The fallback serves a group whatever the log says, so the measurement counts.
	g := c.Groups[move.Group]
	wasServed := c.Version >= LinksVersion && g != nil && g.FallsBack() && move.Duration > 0 &&
		move.ServedAt.Add(-move.Duration).Sub(unassigned.At) > sameFailover
	if isOneFailover || wasServed {
		c.History = slices.Delete(c.History, j, j+1)
	} else if move.Duration > 0 {
		c.History[i].Duration = max(move.Duration, move.ServedAt.Sub(unassigned.At))
	}
}

// lastIndex returns the index of the newest event that matches, or -1.
func lastIndex(events []*Event, match func(*Event) bool) int {
	for i, e := range slices.Backward(events) {
		if match(e) {
			return i
		}
	}
	return -1
}

// recordHealth records a node's health changes, and returns its updated set of failing subjects.
func (c *change) recordHealth(n RecordEvents, failing map[string]string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, failing)
	for _, h := range n.Health {
		kind := EventRecovered
		delete(next, h.Subject)
		if h.Failing {
			kind = EventFailing
			next[h.Subject] = h.Text
		}
		c.record(Event{Kind: kind, Node: n.Node, Subject: h.Subject, Reason: h.Text})
	}
	return next
}
