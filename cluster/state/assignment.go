package state

import (
	"slices"
	"time"
)

// Assignment names the node that should hold a group, and those that take over if it dies. It permits nothing: a node holds
// an address while a majority of the voters promises that address to it (package promise). Each node claims the addresses
// from the voters by its place in that line.
type Assignment struct {
	Group      string    `json:"group"`
	Holder     string    `json:"holder,omitempty"` // empty: none
	Generation uint64    `json:"generation"`       // grows with each change of any group, so it can serve as a fencing token
	Since      time.Time `json:"since"`
	Reason     Reason    `json:"reason"`
	Pinned     bool      `json:"pinned,omitempty"` // an operator chose the holder, so it is not preempted unless it gets worse
	// Deficit is what failing checks and missing links took off the holder's priority when the operator chose it.
	Deficit int      `json:"deficit,omitempty"`
	Last    string   `json:"last,omitempty"` // the last holder, if there is none now
	Next    []string `json:"next,omitempty"` // who takes over if the holder dies, in order
}

// IsNew reports whether no node has held the group yet.
func (a *Assignment) IsNew() bool { return a.Holder == "" && a.Reason.Cause == NewGroup }

// Place returns a node's place in the line for a group: 0 for the holder, -1 if it is not in line.
func (a *Assignment) Place(node string) int {
	if a.Holder == node {
		return 0
	}
	if i := slices.Index(a.Next, node); i >= 0 {
		return i + 1
	}
	return -1
}

// move assigns groups to new holders. A group that has this holder already may get pinned to it, or free again.
func (c *change) move(moves []Move) {
	for _, m := range moves {
		if m.To != "" && !c.Nodes[m.To].Live() {
			continue // the node died meanwhile; the leader decides again
		}
		for _, e := range m.Groups {
			old := c.Assignments[e.Group]
			if old == nil || old.Generation != e.Generation {
				continue
			}
			if old.Holder == m.To {
				pinned := *old
				pinned.Pinned, pinned.Deficit = m.Pin, m.Deficit
				c.assignments()[e.Group] = &pinned
				continue
			}
			c.faults[e.Group] = c.faults[e.Group] || m.Fault
			next := Assignment{Group: e.Group, Holder: m.To, Generation: c.nextGeneration(), Since: c.at, Reason: m.Reason, Pinned: m.Pin, Deficit: m.Deficit}
			if m.To == "" {
				next.Last = old.Holder
			} else {
				// Until the leader names the line anew, the former holder is the last in it.
				next.Next = slices.DeleteFunc(append(slices.Clone(old.Next), old.Holder), func(n string) bool { return n == m.To || !c.Nodes[n].Live() })
			}
			c.assignments()[e.Group] = &next
			c.result.Moved++
		}
	}
}

func (a Assign) apply(c *change) error {
	c.move(a.Moves)
	return nil
}

// SetSuccessors names, by group, who takes over if the holder dies. The serials do not change, because the holders do not.
type SetSuccessors struct {
	Next map[string][]string `json:"next"`
}

func (s SetSuccessors) apply(c *change) error {
	for name, next := range s.Next {
		if old := c.Assignments[name]; old != nil {
			a := *old
			a.Next = next
			c.assignments()[name] = &a
		}
	}
	return nil
}
