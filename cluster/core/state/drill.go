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
	// Duration is how long the node sends no lease renewals. The drill stays on record until its outcome is known.
	Duration time.Duration `json:"duration"`
	// Groups are the groups that are expected to fail over.
	Groups []string `json:"groups"`
}

// Events returns the events that were recorded in s after the drill started, oldest first.
func (d *Drill) Events(s *State) []*Event {
	events, _ := s.EventsAfter(d.Index * maxEventsPerCommand)
	return events
}

// InDrill reports whether a drill rehearses the failure of n. It returns false for a nil Node.
func (n *Node) InDrill() bool { return n != nil && n.Drill != nil }

// RunningDrill returns the drill that is running and its node. It returns nil and "" if there is none.
func (s *State) RunningDrill() (drill *Drill, node string) {
	for name, n := range s.Nodes {
		if n.InDrill() {
			return n.Drill, name
		}
	}
	return nil, ""
}

// StartDrill starts a drill on a running node. Only one drill can run at a time.
type StartDrill struct {
	Node     string        `json:"node"`
	Duration time.Duration `json:"duration"`
	Groups   []string      `json:"groups"`
}

func (d StartDrill) apply(c *change) error {
	if running, node := c.RunningDrill(); running != nil {
		return fmt.Errorf("%w on %s", ErrDrillRunning, node)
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
	n.Drill = &Drill{Index: c.index, Duration: d.Duration, Groups: d.Groups}
	c.record(Event{Kind: EventDrill, Node: d.Node, Duration: d.Duration})
	return nil
}

// EndDrill ends a drill. It has no effect if that drill is over. A drill also ends when its node's daemon stops, fails
// or restarts.
type EndDrill struct {
	Index uint64 `json:"index"` // see Drill.Index
}

func (d EndDrill) apply(c *change) error {
	running, node := c.RunningDrill()
	if running == nil || running.Index != d.Index {
		return nil
	}
	n, err := c.node("end the drill on", node)
	if err != nil {
		return err
	}
	n.Drill = nil
	return nil
}

// attributeToDrill returns the reason to record when a node reports why it has begun to serve a group. Nodes cannot
// tell a drill from a real failure, so the state corrects their account.
func (c *change) attributeToDrill(reporter string, why Reason) Reason {
	switch {
	case why.Cause == NodeFailed && c.Nodes[why.Node].InDrill():
		return Reason{Cause: ByDrill, Node: why.Node}
	case (why.Cause == QuorumLost || why.Cause == NodePartitioned) && c.Nodes[reporter].InDrill():
		return Reason{Cause: ByDrill, Node: reporter} // no other node took over
	}
	return why
}
