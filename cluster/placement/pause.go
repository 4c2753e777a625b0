package placement

import (
	"slices"

	"vipd/cluster/state"
)

// While moves are paused a group stays where it is, even if its holder died, is stopped or cannot hold it. What
// operators ask for still happens: new groups are placed, and drained and leaving nodes are emptied. A node that
// comes back gets its groups again, if no other node has them.

// decidePaused decides about a set of groups during a pause. It returns false if the usual rules apply to them.
func (d *decider) decidePaused(set []*state.Group) bool {
	if d.state.Paused == nil {
		return false
	}
	fresh := true
	for _, g := range set {
		a := d.state.Assignments[g.Name]
		if n := d.state.Nodes[a.Holder]; n.Live() && (n.Drained || n.Leaving) {
			return false
		}
		fresh = fresh && a.IsNew()
	}
	if fresh {
		return false
	}
	for _, g := range set {
		d.keep(g)
	}
	return true
}

// keep leaves a group to the node that has it or had it last. One that is new in its set goes to the node that has the others.
func (d *decider) keep(g *state.Group) {
	a := d.state.Assignments[g.Name]
	if h := d.health[a.Holder]; a.Holder != "" {
		if h.Incarnation == d.state.Nodes[a.Holder].Incarnation && h.Unfit != "" {
			d.add(g, state.Move{Reason: state.Reason{Cause: unfit(h), Node: a.Holder, Detail: h.Unfit, Paused: true}})
		}
		return
	}
	for _, c := range Rank(d.state, d.health, g, d.places) {
		switch {
		case !c.Eligible:
		case c.Node == a.Last:
			d.add(g, state.Move{To: c.Node, Reason: state.Reason{Cause: state.NodeReturned, Node: c.Node, Paused: true}})
		case a.IsNew() && slices.Equal(d.holders(setOf(d.state, g)), []string{c.Node}):
			d.add(g, state.Move{To: c.Node, Reason: state.Reason{Cause: state.ForTogether, Node: c.Node}})
		}
	}
}
