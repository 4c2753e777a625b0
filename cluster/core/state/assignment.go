package state

import (
	"cmp"
	"slices"
	"time"
)

// Assignment names the node that should hold a group, and the nodes that take over if it fails.
//
// An assignment does not authorize a node to serve an address. Only a lease from a quorum of voters does; see package
// promise. Nodes claim addresses from the voters according to their place in the assignment.
type Assignment struct {
	Group string `json:"group"`
	// Holder is empty if the group is unassigned.
	Holder string `json:"holder,omitempty"`
	// Generation comes from a cluster-wide counter that increases with every move, so it can serve as a fencing token.
	Generation uint64    `json:"generation"`
	Since      time.Time `json:"since"`
	Reason     Reason    `json:"reason"`
	// Pinned is set if an operator chose the holder. A pinned holder is preempted only if it becomes less healthy.
	Pinned bool `json:"pinned,omitempty"`
	// Deficit is how much priority the holder had lost to failing checks and missing links when it was pinned.
	Deficit int `json:"deficit,omitempty"`
	// Last is the previous holder of an unassigned group.
	Last string `json:"last,omitempty"`
	// Previous is the node to which the group was assigned before Holder.
	Previous string `json:"previous,omitempty"`
	// Use and Stale are set only for a group with FailbackManual. Stale lists the former holders that may not hold it.
	Use   Use      `json:"use,omitzero"`
	Stale []string `json:"stale,omitempty"`
	// Next lists the successors in the order in which they take over.
	Next []string `json:"next,omitempty"`
	// Losses holds up to two recent losses per node, oldest first.
	Losses []Loss `json:"losses,omitempty"`
}

// IsNew reports whether the group has never had a holder.
func (a *Assignment) IsNew() bool { return a.Holder == "" && a.Reason.Cause == NewGroup }

// Place returns a node's place in line for the group: 0 for the holder, 1 for the first successor, and so on. It returns -1
// for any other node.
func (a *Assignment) Place(node string) int {
	if a.Holder == node {
		return 0
	}
	if i := slices.Index(a.Next, node); i >= 0 {
		return i + 1
	}
	return -1
}

// Assign moves groups between nodes.
type Assign struct {
	Moves []Move `json:"moves"`
}

// Move assigns groups to a node. Groups with the same destination and reason share a Move, which keeps the log entry
// small even for a thousand groups. A Move to the current holder only changes whether the group is pinned.
type Move struct {
	Groups []Expected `json:"groups"`
	// To is empty to leave the groups unassigned.
	To     string `json:"to,omitempty"`
	Reason Reason `json:"reason"`
	// Pin and Deficit become Assignment.Pinned and Assignment.Deficit.
	Pin     bool `json:"pin,omitempty"`
	Deficit int  `json:"deficit,omitempty"`
	// Fault is set if the previous holder loses the groups through a fault of its own.
	Fault bool `json:"fault,omitempty"`
}

// Expected is the precondition of a Move for one group: the group moves only if its assignment still has the generation
// on which the decision was based.
type Expected struct {
	Group      string `json:"g"`
	Generation uint64 `json:"s"`
}

func (a Assign) apply(c *change) error {
	for _, m := range a.Moves {
		if m.To != "" && !c.Nodes[m.To].Live() {
			continue // The destination has failed since the decision; the leader will decide again.
		}
		for _, expected := range m.Groups {
			if old := c.Assignments[expected.Group]; old != nil && old.Generation == expected.Generation {
				m.applyTo(c, c.assignment(expected.Group))
			}
		}
	}
	return nil
}

// applyTo carries out the move for one group.
func (m Move) applyTo(c *change, a *Assignment) {
	a.Pinned = m.Pin
	a.Deficit = m.Deficit
	if m.Pin {
		// An operator's choice ends flap damping.
		a.forgetLosses(func(l Loss) bool { return l.Node == m.To })
	}
	if a.Holder == m.To {
		return
	}
	reason := c.attributeToDrill(m.To, m.Reason)
	if m.Fault && reason.Cause != ByDrill {
		c.faults[a.Group] = true
		if a.Holder != "" && m.Reason.Cause != QuorumLost {
			a.addLoss(c.at)
		}
	}

	if m.To == "" {
		a.Last = a.Holder
		a.Next = nil
	} else {
		// Until the leader names new successors, the previous holder is last in line.
		if c.Version >= ServiceVersion {
			a.Previous = cmp.Or(a.Holder, a.Last)
		}
		a.Last = ""
		a.Next = slices.DeleteFunc(append(slices.Clone(a.Next), a.Holder), func(node string) bool {
			return node == m.To || !c.Nodes[node].Live()
		})
	}
	a.Holder = m.To
	a.Generation = c.nextGeneration()
	a.Since = c.at
	a.Reason = reason
	c.result.Moved++
}

// SetSuccessors replaces Assignment.Next for the named groups. Holders and generations do not change.
type SetSuccessors struct {
	Next map[string][]string `json:"next"`
}

func (s SetSuccessors) apply(c *change) error {
	for group, next := range s.Next {
		if c.Assignments[group] != nil {
			c.assignment(group).Next = next
		}
	}
	return nil
}
