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
	// Seq numbers the commands of a node, so that a repeated one counts once.
	Seq      uint64         `json:"seq"`
	Leads    bool           `json:"leads,omitempty"` // the node leads, and the history has another leader
	Active   []GroupActive  `json:"active,omitempty"`
	Health   []HealthChange `json:"health,omitempty"`
	Commands []LocalCommand `json:"commands,omitempty"`
}

// GroupActive says that a node has a group's addresses.
type GroupActive struct {
	Group      string        `json:"group"`
	Generation uint64        `json:"generation"`
	At         time.Time     `json:"at,omitzero"`        // since when, by the node's clock
	Downtime   time.Duration `json:"downtime,omitempty"` // for how long at most nobody answered before; 0: unknown
	Why        Reason        `json:"why,omitzero"`       // the reason of the interruption, if the former holder was not the cause
}

// HealthChange says that something on a node has begun or ceased to fail.
type HealthChange struct {
	Subject string `json:"subject"`
	Failing bool   `json:"failing,omitempty"`
	Text    string `json:"text,omitempty"`
}

// LocalCommand is a command that concerned one node alone.
type LocalCommand struct {
	What string `json:"what"`
	By   string `json:"by,omitempty"` // as Command.By
}

// Recorded is the sum of a node's RecordEvents, so that the node can tell what is new.
type Recorded struct {
	Seq uint64 `json:"seq"`
	// Failing maps each failing subject to its message.
	Failing map[string]string `json:"failing,omitempty"`
}

// VotersRecorded reports whether the history has the newest voters.
func (s *State) VotersRecorded() bool { return slices.Equal(s.Voters.Names, s.RecordedVoters) }

func (n RecordEvents) apply(c *change) error {
	if c.Nodes[n.Node] == nil {
		return fmt.Errorf("note of %s: %w", n.Node, ErrUnknownNode)
	}
	c.recordVoters()
	noted := c.Recorded[n.Node]
	if n.Seq <= noted.Seq {
		return nil
	}
	noted.Seq = n.Seq
	if n.Leads && c.RecordedLeader != n.Node {
		c.RecordedLeader = n.Node
		c.record(Event{Kind: EventLeader, Node: n.Node})
	}
	for _, active := range n.Active {
		c.recordActive(n.Node, active)
	}
	noted.Failing = c.recordHealth(n, noted.Failing)
	for _, done := range n.Commands {
		c.by = ParseActor(done.By)
		c.record(Event{Kind: EventCommand, Node: n.Node, Reason: done.What})
	}
	c.Recorded[n.Node] = noted
	return nil
}

// recordVoters adds events for members that became or stopped being voters. It runs with the next command, since a
// voter configuration has no time.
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

// recordActive adds an event when the holder that an assignment names has the group, and one for each later interruption
// under the same assignment. If the log named no holder for a while before, that time counts as interruption.
func (c *change) recordActive(node string, n GroupActive) {
	for i, e := range slices.Backward(c.History) {
		if e.Group != n.Group || e.Generation != n.Generation {
			continue
		}
		if e.Node == node && (e.Kind == EventHolder || n.Downtime > 0 && n.At.After(e.At)) {
			active := Event{Kind: EventActive, At: n.At, Node: node, Group: n.Group, Generation: n.Generation, Duration: n.Downtime, Why: n.Why}
			if e.Kind == EventHolder && e.From != "" {
				active.From = e.From
				if free := c.lastHolder(n.Group, c.History[:i]); free != nil && free.Node == "" && free.From != "" {
					active.Duration = max(n.Downtime, n.At.Sub(free.At))
				}
			}
			c.record(active)
		}
		return
	}
}

// lastHolder returns the newest event that gave a group to a node, or took it from one; nil: there is none.
func (c *change) lastHolder(group string, events []*Event) *Event {
	for _, e := range slices.Backward(events) {
		if e.Kind == EventHolder && e.Group == group {
			return e
		}
	}
	return nil
}

func (c *change) recordHealth(n RecordEvents, failing map[string]string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, failing)
	for _, h := range n.Health {
		kind := EventRecovered
		delete(next, h.Subject)
		if h.Failing {
			kind, next[h.Subject] = EventFailing, h.Text
		}
		c.record(Event{Kind: kind, Node: n.Node, Subject: h.Subject, Reason: h.Text})
	}
	return next
}
