package wiring

import (
	"fmt"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
)

// SnapshotInput gathers what the components know about the cluster, without drawing conclusions. The caller adds
// Fitness, FirstSeen and Local.Secret if it needs them.
func (m *Member) SnapshotInput() status.Input {
	cluster := m.Control.Health.Cluster()
	return status.Input{
		Now:    time.Now(),
		Local:  m.localFacts(cluster),
		State:  cluster.State,
		Peers:  m.snapshotPeers(cluster),
		Probes: cluster.ProbeVerdicts(),
	}
}

func (m *Member) localFacts(cluster health.Cluster) status.Local {
	view := cluster.State
	now := cluster.Now
	version, behind := m.Proposer.UsableVersion(view, state.CommandVersion)
	local := status.Local{
		Name:             m.Self.Node,
		Version:          m.options.Version,
		Cluster:          m.Identity.ClusterID,
		Lease:            max(m.Lease.Status().Expiry.Sub(now), 0),
		CatchingUp:       m.isCatchingUp(cluster),
		ReceivesRenewals: m.Voter.Renewals.VoterLongerThan(view.Profile.Lease),
		Fence:            &api.FenceCounters{Enforced: m.options.Fence, Open: m.Gate.Fence.Status().IsOpen},
		Links:            m.Gossip.Links.Status(),
		Commands:         &api.Commands{Version: version, MaxCommandVersion: state.CommandVersion, Behind: behind},
	}
	if local.Lease > 0 || m.Raft.HasLeader() {
		local.Leader, _ = m.Raft.Leader()
	}
	if local.Lease == 0 {
		local.NoQuorumReason = m.noQuorumReason(view)
		// Right after a stall, the last loss on record is still the one before.
		if loss := m.Losses.LastLoss(); loss.Since != 0 && loss.Until == 0 {
			local.QuorumLostAt = time.Now().Add(-now.Sub(loss.Since))
		}
	}
	if m.Membership.Removed.Load() {
		local.Conditions = append(local.Conditions, condition.OfNode(condition.NodeRemoved, m.Self.Node, m.removalDetail(view)))
	}
	if !m.Keyring.Credentials.IsValid() {
		local.Conditions = append(local.Conditions, condition.OfNode(condition.WitnessKeysInvalid, m.Self.Node, ""))
	}
	if m.Voter.Status().Replaced {
		local.Conditions = append(local.Conditions, condition.OfNode(condition.DuplicateNode, m.Self.Node, ""))
	}
	if view.Nodes[m.Self.Node] == nil { // The status reads only the reports of members, and the view is empty after a boot.
		local.Conditions = append(local.Conditions, condition.List(cluster.Own().Conditions).WithCode(condition.DiskFailed)...)
	}
	if view.Rejected != nil && m.Self.IsRegisteredIn(view) { // Before that, the node may be replaying old specifications.
		local.Conditions = append(local.Conditions, condition.OfNode(condition.SpecRejected, m.Self.Node, view.Rejected.Reason))
	}
	return local
}

// removalDetail explains a removal that the operator may not expect, because the cluster does have a member of this name.
func (m *Member) removalDetail(view *state.State) string {
	if view.Nodes[m.Self.Node] == nil || m.Self.EntryIn(view) != nil {
		return ""
	}
	return "its data directory is from before the node last joined, perhaps from a backup; " +
		"first run `vipctl remove " + m.Self.Node + "` on a member"
}

// isCatchingUp reports whether this node has just started and still lacks the current state, or the first report of a
// live node. A node whose report is merely outstanding must not be taken for one that has failed.
func (m *Member) isCatchingUp(cluster health.Cluster) bool {
	if !m.Self.IsRegisteredIn(cluster.State) {
		return !m.Voter.Status().Replaced
	}
	if cluster.Now.Sub(m.OpenedAt) > health.MaxReportAge {
		return false
	}
	for name := range cluster.State.Running() {
		if !cluster.HasReported(name) {
			return true
		}
	}
	return false
}

func (m *Member) snapshotPeers(cluster health.Cluster) map[string]status.Peer {
	view := cluster.State
	gossip := map[string]mesh.Peer{}
	for _, peer := range m.Gossip.Members() {
		gossip[peer.Name] = peer
	}
	peers := make(map[string]status.Peer, len(view.Nodes))
	for name := range view.Nodes {
		peer := status.Peer{
			ReportIsCurrent: cluster.IsCurrent(name),
			SinceRenewal:    m.Voter.Renewals.SinceLastRenewal(name),
			RoundTrip:       m.Lease.RoundTrip(name).Round(100 * time.Microsecond),
			IsInGossip:      gossip[name].State == mesh.Alive,
			Version:         gossip[name].Meta.Version,
			CommandVersion:  m.Progress.Of(name).CommandVersion,
		}
		report := cluster.Report(name)
		received := cluster.HasReported(name)
		if received {
			peer.ReportAge = cluster.Now.Sub(cluster.ReportedAt(name))
		}
		if name == m.Self.Node {
			// The node's own report lags by a few milliseconds, during which another node may have taken over.
			report.Holds = m.ActiveGroups()
			report.Routers = m.Control.Routers.Routers()
			report.AttachFailed = m.Control.Attacher.Status().Failures
			peer.ReportIsCurrent = true
			received = true
		}
		if received {
			peer.Report = &report
		}
		peers[name] = peer
	}
	return peers
}

// noQuorumReason says why this node has no lease, as far as it can tell.
func (m *Member) noQuorumReason(view *state.State) string {
	if m.Control.Drills.IsSilent() {
		return "it has stopped renewing its lease for a drill"
	}
	if has, err := m.options.Network.HasAddress(m.options.Listen); err == nil && !has && len(m.options.AlsoListen) == 0 {
		return fmt.Sprintf("the host does not have its cluster address, %s", m.options.Listen)
	}
	if rolledBack := m.Raft.RolledBack(); rolledBack != nil {
		return rolledBack.Error() + "; it is waiting for the voters that are down (if they are lost for good, run " +
			"`vipctl remove` on another member; if no leader is elected, run `vipctl recover` there)"
	}
	hasLeader := m.Raft.HasLeader()
	if m.Joiner.Status().Joining || (hasLeader && view.Nodes[m.Self.Node] == nil) {
		return fmt.Sprintf("it has not finished joining the cluster; firewalls must allow TCP port %d (cluster_port), "+
			"and TCP and UDP port %d (gossip_port)", m.options.ClusterPort, m.options.GossipPort)
	}
	voters := m.Raft.VoterNames() // Unlike the view, Raft knows the voters before it has a leader.
	needed := fmt.Sprintf("it needs %d of the voters %s", state.Voters{Names: voters}.Quorum(), strings.Join(voters, ", "))
	if !hasLeader && m.Peers.Isolated.Load() {
		return fmt.Sprintf("%s, and no member responds at its last known address (%s); if the addresses have changed, "+
			"pass the output of `vipctl token` on another member to `vipctl join -` here", needed, m.Peers)
	}
	return needed
}

// FenceTimeLeft returns how much longer the kernel lets this host serve its addresses. It is negative if the fence is
// closed.
func (m *Member) FenceTimeLeft() time.Duration { return m.Gate.Deadline().Sub(m.Clock.Now()) }

// DroppedPackets returns the counters of the fence by protocol and direction, or nil if they are unavailable.
func (m *Member) DroppedPackets() map[string]uint64 {
	if !m.options.Fence {
		return nil
	}
	counters, err := m.Gate.Fence.Counters()
	if err != nil {
		return nil
	}
	return map[string]uint64{
		"arp_out":  counters.ARPOut,
		"ipv4_in":  counters.IPv4In,
		"ipv4_out": counters.IPv4Out,
		"ipv6_in":  counters.IPv6In,
		"ipv6_out": counters.IPv6Out,
	}
}
