package state

import (
	"errors"
	"fmt"
	"time"
)

// MaxDrill is the longest time for which a drill may suspend a node's lease renewals.
const MaxDrill = 2 * MaxLease

// ErrDrillRunning is returned for an attempt to start a second drill.
var ErrDrillRunning = errors.New("another drill is running")

// Drill describes a rehearsal of one node's failure; see package drill.
type Drill struct {
	// Index is the Raft index of the command that started the drill. It identifies the drill.
	Index uint64 `json:"index"`
	// Process is the daemon that feigns its failure.
	Process
	// Duration is how long that daemon is silent. The drill stays on record until its outcome is known.
	Duration time.Duration `json:"duration"`
	// Groups are the groups that are expected to fail over.
	Groups []string `json:"groups"`
}

// Events returns the events that were recorded in s after the drill started, oldest first.
func (d *Drill) Events(s *State) []*Event {
	events, _ := s.EventsAfter(d.Index * maxEventsPerCommand)
	return events
}

// Rehearses reports whether the drill rehearses the failure of a node. It returns false for a nil Drill.
func (d *Drill) Rehearses(node string) bool { return d != nil && d.Node == node }

// StartDrill starts a drill on a running node. Only one drill can run at a time.
type StartDrill struct {
	Node     string        `json:"node"`
	Duration time.Duration `json:"duration"`
	Groups   []string      `json:"groups"`
}

func (d StartDrill) apply(c *change) error {
	if c.Drill != nil {
		return fmt.Errorf("%w on %s", ErrDrillRunning, c.Drill.Node)
	}
	n, err := c.node("start a drill on", d.Node)
	switch {
	case err != nil:
		return err
	case !n.Live():
		return fmt.Errorf("start a drill on %s: %w", d.Node, ErrNotRunning)
	case d.Duration <= 0 || d.Duration > MaxDrill:
		return fmt.Errorf("%w duration of a drill, %v: the maximum is %v", ErrInvalid, d.Duration, MaxDrill)
	}
	c.Drill = &Drill{Index: c.index, Process: Process{n.Name, n.Incarnation}, Duration: d.Duration, Groups: d.Groups}
	c.record(Event{Kind: EventDrill, Node: d.Node, Duration: d.Duration})
	return nil
}

// EndDrill ends a drill. It has no effect if that drill is over.
type EndDrill struct {
	Index uint64 `json:"index"` // see Drill.Index
}

func (d EndDrill) apply(c *change) error {
	if c.Drill != nil && c.Drill.Index == d.Index {
		c.Drill = nil
	}
	return nil
}

// attributeToDrill returns the reason to record in place of the one that a node reports. Nodes cannot
// tell a drill from a real failure, so the state corrects their account.
func (c *change) attributeToDrill(reporter string, why Reason) Reason {
	switch {
	case why.Cause == NodeFailed && c.Drill.Rehearses(why.Node):
		return Reason{Cause: ByDrill, Node: why.Node}
	case why.Cause == QuorumLost && c.Drill != nil, why.Cause == NodePartitioned && c.Drill.Rehearses(reporter):
		return Reason{Cause: ByDrill, Node: c.Drill.Node}
	}
	return why
}
