package serving

import (
	"maps"
	"slices"

	"vipd/cluster/core/state"
)

// Arrival is what the hooks learn when a group comes to this node.
type Arrival struct {
	// Token is the fencing token, or 0 if the Raft log does not name this node yet.
	Token uint64
	// LastHolder is the node that had the group before, which may be this one. It is empty for a new group.
	LastHolder string
}

// lastHolders returns [Arrival.LastHolder] for those of the groups here that have hooks. It keeps the entries that are known.
func lastHolders(view *state.State, node string, here []string, known map[string]string) map[string]string {
	holders := map[string]string{}
	for _, name := range here {
		g, a := view.Groups[name], view.Assignments[name]
		switch last, isKnown := known[name]; {
		case g == nil || (g.Prepare == nil && g.Notify == nil):
		case isKnown:
			holders[name] = last
		case a.Holder == node && g.Failback != state.FailbackManual && view.WasServed(a):
			holders[name] = node // The log shows no move if the node has merely lost its lease, or the whole cluster its power.
		default:
			holders[name] = a.HolderBefore(node)
		}
	}
	return holders
}

// take returns the command that the groups with manual failback are waiting for, or nil.
func (r *Reconciler) take(view *state.State) *state.Command {
	takings := r.Active().takings
	take := state.Take{Node: r.opts.Self.Node}
	for _, name := range slices.Sorted(maps.Keys(takings)) {
		g, a := view.Groups[name], view.Assignments[name]
		if g != nil && g.Failback == state.FailbackManual && a.Use.ID != takings[name] && !a.IsStale(take.Node) {
			take.Groups = append(take.Groups, state.Taking{Group: name, ID: takings[name], Replaces: a.Use.ID})
		}
	}
	// A daemon that has stalled may get here before its next step, and must not make the new holder stale.
	if len(take.Groups) == 0 || !r.opts.Clock.Now().Before(r.opts.Lease.Status().Expiry) {
		return nil
	}
	return &state.Command{Take: &take}
}
