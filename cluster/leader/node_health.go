package leader

import (
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/placement"
	"vipd/cluster/state"
)

// Nodes evaluates the nodes for placement, by their reports and by how long this node has not heard them.
type Nodes struct {
	health.Base
	Keeper *hold.Keeper
}

// Silent returns the live members that a majority of the voters does not hear, see health.Silent. What the others report counts only when
// this node has had a majority for a lease: after an outage of the whole network, the first reports still say that nobody is heard.
func (n Nodes) Silent(view *state.State) []state.Process {
	var unheard health.Connectivity
	if n.Clock.Now().Sub(n.Keeper.Regained()) > view.Profile.Lease {
		unheard = n.Reports.UDPUnreachable(view)
	}
	return health.Silent(view, state.Process{Node: n.Self.Node, Incarnation: n.Self.Incarnation}, n.Keeper.SilentFor, unheard)
}

// Health returns the health of all nodes.
func (n Nodes) Health(view *state.State) placement.Health {
	return n.HealthIf(view, func(string, *health.Report) {})
}

// HealthIf is Health with each report changed first, for simulations.
func (n Nodes) HealthIf(view *state.State, change func(node string, a *health.Report)) placement.Health {
	late := 2 * view.Profile.Renew // a lost renewal is repeated before that
	listens := n.Keeper.VoterLongerThan(late)
	return n.Reports.HealthWith(view, func(node string) string {
		if silent := n.Keeper.SilentFor(node); listens && silent > late {
			return "it is silent"
		}
		return ""
	}, change)
}
