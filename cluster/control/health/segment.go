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
func (s Segment) InMainPart(node string) bool { return s.reachesMajority(node, "") }

// IsIsolated reports whether node is outside the main part, and another node reaches a majority of the segment without it. A
// node may be neither isolated nor in the main part, for example in a pair, or on a network that passes no broadcasts.
//
// The second condition protects a node that lags behind the log. The other nodes stop listing a dead peer as missing once its
// failure is committed, so the lagging node seems to be the only one that cannot hear that peer.
func (s Segment) IsIsolated(node string) bool {
	if s.InMainPart(node) {
		return false
	}
	for other := range s {
		if s.reachesMajority(other, node) {
			return true
		}
	}
	return false
}

// reachesMajority reports whether node exchanges hellos with a majority of the segment. The peer named by ignored, if any,
// does not count toward that majority.
func (s Segment) reachesMajority(node, ignored string) bool {
	connected := 0
	for peer, missing := range s {
		exchangesHellos := !slices.Contains(missing, node) && !slices.Contains(s[node], peer)
		if exchangesHellos && peer != ignored {
			connected++
		}
	}
	return 2*connected > len(s)
}

// NeighborTest is a node's attempt to reach hosts outside the cluster when the hellos cannot tell whether it is isolated.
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

// isLossy reports whether frames get lost between two nodes on an interface, in either direction. If no hellos pass at all, the
// network may merely filter them.
func isLossy(reports map[string]Report, iface, a, b string) bool {
	aHearsSome, aMissesSome := reports[a].LossyHellos[iface][b]
	bHearsSome, bMissesSome := reports[b].LossyHellos[iface][a]
	// LossyHellos covers a few seconds, in which a bad link can look clean.
	hasBeenLosing := slices.Contains(reports[a].LosesFrames, iface) || slices.Contains(reports[b].LosesFrames, iface)
	return aHearsSome || bHearsSome || aMissesSome != bMissesSome || hasBeenLosing
}

// LosesFramesAlone reports whether this node loses hellos to or from each of its peers on an interface, and one of those peers loses
// none with any other host. Without a third host, either end of a link may be at fault.
func (c Cluster) LosesFramesAlone(iface string, peers []string) bool {
	var lossy []string
	for _, peer := range peers {
		hearsSome, missesSome := c.Own().LossyHellos[iface][peer]
		isSomeHeard, isSomeMissed := c.Report(peer).LossyHellos[iface][c.Self]
		if !missesSome && !isSomeMissed {
			return false
		}
		if hearsSome || isSomeHeard { // A link that passes nothing may merely filter the hellos.
			lossy = append(lossy, peer)
		}
	}
	return slices.ContainsFunc(lossy, func(peer string) bool { return c.isOtherwiseClean(iface, peer) })
}

// isOtherwiseClean reports whether a peer receives all hellos of some third host, and has no lossy link to any.
func (c Cluster) isOtherwiseClean(iface, peer string) (isClean bool) {
	lossy := c.Report(peer).LossyHellos[iface]
	for third, report := range c.Reports() {
		if _, sends := report.MissingHellos[iface]; !sends || third == c.Self || third == peer || c.State.Nodes[third] == nil {
			continue
		}
		hearsSome, missesSome := lossy[third]
		if hearsSome || (c.IsCurrent(third) && report.LossyHellos[iface][peer]) {
			return false
		}
		isClean = isClean || !missesSome
	}
	return isClean
}
