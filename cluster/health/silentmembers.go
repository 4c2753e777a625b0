package health

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/state"
)

// Silent returns the live members that a majority of the voters does not hear. The leader declares them dead. This voter
// counts as not hearing a member when nothing came from it for longer than a promise lasts; the other voters' reports say
// whom they do not hear. So a member that only this node does not hear keeps its groups. A former process of this node is
// treated like another member.
func Silent(view *state.State, self state.Process, silentFor func(string) time.Duration, unheard Connectivity) (silent []state.Process) {
	if !slices.Contains(view.Voters.Names, self.Node) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		n := view.Nodes[name]
		if !n.Live() || self == (state.Process{Node: name, Incarnation: n.Incarnation}) || silentFor(name) < max(view.Profile.Lease, n.ExtendedLease)+view.Profile.Margin {
			continue
		}
		deaf := 1
		if n.ExtendedLease != 0 || n.Leaving {
			deaf = len(view.Voters.Names) // the other voters do not report a member that may be restarting, or leaves
		}
		for _, voter := range view.Voters.Names {
			if voter != self.Node && slices.Contains(unheard[voter], name) {
				deaf++
			}
		}
		if deaf > len(view.Voters.Names)/2 {
			silent = append(silent, state.Process{Node: name, Incarnation: n.Incarnation})
		}
	}
	return silent
}
