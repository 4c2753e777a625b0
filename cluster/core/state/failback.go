package state

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// A host that has held a group with `failback: manual` becomes stale as soon as another host begins to take that group. A takeover
// is normally recorded afterwards, and not at all if the new holder fails first. So for such a group, a host commits a [Take] each
// time it has been granted the addresses, and does nothing with them until that has succeeded. The commit also proves that the
// host's own copy of the log is current.

// Failback says whether a former holder may get a group back by itself.
type Failback string

// The values of Failback.
const (
	FailbackAuto   Failback = ""
	FailbackManual Failback = "manual" // not until an operator has readmitted it
)

// Use records which node has most recently begun to take a group with FailbackManual.
type Use struct {
	Node string `json:"node"`
	// ID identifies the Taking. It is 0 if the node had the group before that was recorded.
	ID uint64 `json:"id,omitempty"`
	// Previous is the Node of the Use before this one.
	Previous string `json:"previous,omitempty"`
}

// IsStale reports whether a node must not hold the group, because another one has taken it since.
func (a *Assignment) IsStale(node string) bool { return slices.Contains(a.Stale, node) }

// HolderBefore returns the node that had the group before the given one, which is taking it now. That may be the same node. The
// result is empty if the group is new.
func (a *Assignment) HolderBefore(node string) string {
	switch {
	case a.Use.Node == node:
		return a.Use.Previous
	case a.Holder == node:
		return cmp.Or(a.Use.Node, a.Previous)
	}
	return cmp.Or(a.Use.Node, a.Holder, a.Last)
}

// Take records that a node begins to take groups. It has no effect on those for which the node is stale.
type Take struct {
	Node   string   `json:"node"`
	Groups []Taking `json:"groups"`
}

// Taking is one attempt to take a group.
type Taking struct {
	Group string `json:"group"`
	ID    uint64 `json:"id"`
	// Replaces is the Use.ID on which the attempt is based, so that a delayed command does not undo a later one.
	Replaces uint64 `json:"replaces,omitempty"`
}

func (t Take) appliesTo(s *State, taking Taking) bool {
	g, a := s.Groups[taking.Group], s.Assignments[taking.Group]
	return g != nil && g.Failback == FailbackManual && a.Use.ID == taking.Replaces && !a.IsStale(t.Node)
}

func (t Take) apply(c *change) error {
	for _, taking := range t.Groups {
		if !t.appliesTo(&c.State, taking) {
			continue
		}
		a := c.assignment(taking.Group)
		previous := a.Use.Node
		if previous != "" && previous != t.Node {
			a.Stale = append(slices.Clip(a.Stale), previous)
		}
		a.Use = Use{Node: t.Node, ID: taking.ID, Previous: previous}
	}
	return nil
}

// Readmit records that an operator has brought a stale node up to date.
type Readmit struct {
	Group string `json:"group"`
	Node  string `json:"node"`
}

func (r Readmit) apply(c *change) error {
	switch a := c.Assignments[r.Group]; {
	case a == nil:
		return fmt.Errorf("%w: there is no group %s", ErrInvalid, r.Group)
	case a.IsStale(r.Node):
		c.assignment(r.Group).Stale = slices.DeleteFunc(slices.Clone(a.Stale), func(node string) bool { return node == r.Node })
		c.record(Event{Kind: EventReadmitted, Group: r.Group, Node: r.Node})
	}
	return nil
}

// followFailback starts or stops keeping track of a group's users when its specification changes.
func (c *change) followFailback(g *Group) {
	switch a := c.Assignments[g.Name]; {
	case g.Failback == FailbackManual && a.Use == Use{}:
		// A group that has been renamed is new, but its data is not.
		if i := slices.IndexFunc(g.IPs(), func(ip netip.Addr) bool { return c.old.GroupOf(ip) != nil }); i >= 0 && a.IsNew() {
			a = c.old.Assignments[c.old.GroupOf(g.IPs()[i]).Name]
		}
		next := c.assignment(g.Name)
		next.Use, next.Stale = Use{Node: cmp.Or(a.Use.Node, a.Holder, a.Last)}, a.Stale
	case g.Failback != FailbackManual && a.Use != Use{}:
		a = c.assignment(g.Name)
		a.Use, a.Stale = Use{}, nil
	}
}
