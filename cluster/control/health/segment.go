package health

import (
	"net/netip"
	"slices"
)

// Segment describes the exchange of hellos on one network. It maps each node that takes part to the peers whose hellos
// the node does not receive.
//
// The main part of a segment consists of the nodes that exchange hellos, in both directions, with a majority of the
// segment. A node counts toward its own majority.
type Segment map[string][]string

// InMainPart reports whether node belongs to the main part.
func (s Segment) InMainPart(node string) bool {
	connected := 0
	for peer, missing := range s {
		if !slices.Contains(missing, node) && !slices.Contains(s[node], peer) {
			connected++
		}
	}
	return 2*connected > len(s)
}

// HasMainPart reports whether any node belongs to the main part. Two nodes that miss each other's hellos have none, and
// neither does a network that passes no broadcasts.
func (s Segment) HasMainPart() bool {
	for node := range s {
		if s.InMainPart(node) {
			return true
		}
	}
	return false
}

// NeighborTest is a node's attempt to reach hosts outside the cluster on a segment that has no main part.
type NeighborTest struct {
	// Targets has the host that replied if Reached is set. Otherwise it has the hosts that the node knows.
	Targets []netip.Addr `json:"targets,omitempty"`
	Reached bool         `json:"reached,omitempty"`
}

// ReceivesHellos reports whether node receives the hellos of peer on an interface, according to their reports.
func ReceivesHellos(reports map[string]Report, iface, node, peer string) bool {
	missing, listens := reports[node].MissingHellos[iface]
	_, sends := reports[peer].MissingHellos[iface]
	return node != peer && listens && sends && !slices.Contains(missing, peer)
}
