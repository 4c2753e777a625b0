package leader

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/voters"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

const (
	// transferBackoff is how long a voter that was offered leadership is not offered it again.
	transferBackoff = 5 * time.Second

	// witnessTransferDelay is the minimum delay of a transfer to or from a witness. A distant witness may notice a dead
	// host later than the other host does. And a newly elected witness should first record that failure, because Raft
	// accepts no commands during a transfer.
	witnessTransferDelay = time.Second
)

// transferPolicy decides when a poorly connected leader should hand leadership to another voter. It does no I/O.
type transferPolicy struct {
	self string

	betterSince uptime.Instant            // since when a better leader has existed; zero if there is none
	offeredAt   map[string]uptime.Instant // by voter
	heardAt     uptime.Instant            // when this leader last had a lease or a peer's report, or has acted on their lack
}

// isDeaf reports whether the leader should give way to any voter. Raft needs only TCP, so a node that receives no datagrams can go on
// leading, but it knows nothing about its peers and so decides nothing.
func (p *transferPolicy) isDeaf(cluster health.Cluster) bool {
	isDeaf := cluster.Own().NoLease && len(cluster.Current()) == 1 && p.heardAt != 0
	if isDeaf && cluster.Now.Sub(p.heardAt) < transferBackoff {
		return false
	}
	p.heardAt = cluster.Now
	return isDeaf
}

// next returns the voter to transfer to now, or "", and the delay until next should be called again. It waits until all
// nodes have had time to report the same failure, since some notice it before others.
func (p *transferPolicy) next(
	now uptime.Instant, view *state.State, udp, tcp health.Connectivity,
) (target string, delay time.Duration) {
	maps.DeleteFunc(p.offeredAt, func(_ string, at uptime.Instant) bool { return now.Sub(at) > transferBackoff })
	var candidates, witnesses []string
	for _, voter := range voters.Staying(view) { // any other voter would hand leadership back in order to stop voting
		if _, offered := p.offeredAt[voter]; !offered {
			candidates = append(candidates, voter)
		}
	}
	for _, voter := range view.Voters.Names {
		if view.Nodes[voter].IsWitness() {
			witnesses = append(witnesses, voter)
		}
	}
	better := betterLeader(p.self, candidates, witnesses, udp, tcp)
	if better == "" {
		p.betterSince = 0
		return "", loop.UntilTick()
	}
	if p.betterSince == 0 {
		p.betterSince = now
	}
	transferDelay := health.UDPTimeout(view)
	if view.Nodes[better].IsWitness() || view.Nodes[p.self].IsWitness() {
		transferDelay = max(transferDelay, witnessTransferDelay)
	}
	if left := transferDelay - now.Sub(p.betterSince); left > 0 {
		return "", left
	}
	if p.offeredAt == nil {
		p.offeredAt = map[string]uptime.Instant{}
	}
	p.offeredAt[better] = now
	return better, loop.UntilTick()
}

// betterLeader returns the candidate with the fewest broken links if it has fewer than the leader, and otherwise "".
// On a tie, a host beats a witness, which may be far away. A candidate must be reachable from the leader and vice
// versa.
func betterLeader(leader string, candidates, witnesses []string, udp, tcp health.Connectivity) string {
	penalty := func(member string) int {
		n := 2 * (udp.Count(member) + tcp.Count(member))
		if slices.Contains(witnesses, member) {
			n++
		}
		return n
	}
	var best string
	lowest := penalty(leader)
	for _, candidate := range slices.Sorted(slices.Values(candidates)) {
		unreachable, reported := udp[candidate]
		cutOff := slices.Contains(unreachable, leader) || slices.Contains(udp[leader], candidate)
		if reported && !cutOff && penalty(candidate) < lowest {
			best = candidate
			lowest = penalty(candidate)
		}
	}
	return best
}
