package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/health"
	"vipd/cluster/member"
	"vipd/cluster/overview"
	"vipd/cluster/snapshot"
	"vipd/cluster/state"
)

// This file gathers the input of package snapshot from the member's components. It draws no conclusions.

// Status returns the daemon's snapshot. It also works while the daemon is not a member of a cluster.
func (s *Server) Status(context.Context, api.StatusRequest, api.Progress) (api.Status, error) {
	in, m, err := s.input()
	if err != nil {
		return api.Status{}, err
	}
	if m != nil {
		in.Fitness = m.Nodes.Health(in.State)
		in.Local.Fence.Dropped = droppedPackets(m)
	}
	return snapshot.Take(in), nil
}

// input returns the input of a snapshot without Fitness, and the running member if there is one.
func (s *Server) input() (snapshot.Input, *member.Member, error) {
	cluster, startup, err := s.options.Daemon.Startup()
	if err != nil {
		return snapshot.Input{}, nil, err
	}
	in := snapshot.Input{
		Now:       time.Now(),
		Local:     snapshot.Local{Name: s.options.Name, Version: s.options.Version, Cluster: cluster},
		FirstSeen: s.tracker.FirstSeen,
	}
	m, _ := s.options.Daemon.Member() // The startup conditions already say why there is no member.
	if m != nil {
		in = handler{m, s}.input()
	}
	in.Local.Conditions = append(in.Local.Conditions, startup...)
	return in, m, nil
}

// rankedInput returns the complete input of a snapshot.
func (m handler) rankedInput() snapshot.Input {
	in := m.input()
	in.Fitness = m.Nodes.Health(in.State)
	return in
}

// input returns the input of a snapshot without Fitness, which is expensive to compute.
func (m handler) input() snapshot.Input {
	view := m.View()
	return snapshot.Input{
		Now:       time.Now(),
		Local:     m.localFacts(view),
		State:     view,
		Peers:     m.peers(view),
		Probes:    m.Reports.ProbeVerdicts(view),
		FirstSeen: m.server.tracker.FirstSeen,
	}
}

func (m handler) localFacts(view *state.State) snapshot.Local {
	now := m.Clock.Now()
	version, behind := m.Proposer.UsableVersion(view, state.CommandVersion)
	local := snapshot.Local{
		Name:             m.Self.Node,
		Version:          m.Options.Version,
		Cluster:          m.Identity.ClusterID,
		Lease:            max(m.Lease.Status().Expiry.Sub(now), 0),
		CatchingUp:       m.isCatchingUp(view),
		ReceivesRenewals: m.Lease.VoterLongerThan(view.Profile.Lease),
		Fence:            &api.FenceCounters{Enforced: m.Options.Fence, Open: m.Fence.IsOpen()},
		Commands:         &api.Commands{Version: version, MaxCommandVersion: state.CommandVersion, Behind: behind},
		Secret:           m.secretStatus(view),
	}
	if local.Lease > 0 || m.Raft.HasLeader() {
		local.Leader, _ = m.Raft.Leader()
	}
	if local.Lease == 0 {
		local.NoQuorumReason = m.noQuorumReason(view)
		if lostAt := m.Lease.Status().LastLoss.Since; lostAt != 0 {
			local.QuorumLostAt = time.Now().Add(-now.Sub(lostAt))
		}
	}
	if m.Membership.Removed.Load() {
		local.Conditions = append(local.Conditions, condition.OfNode(condition.NodeRemoved, m.Self.Node, ""))
	}
	if m.Lease.Status().Replaced {
		local.Conditions = append(local.Conditions, condition.OfNode(condition.DuplicateNode, m.Self.Node, ""))
	}
	return local
}

// isCatchingUp reports whether this node has just started and still lacks the current state, or the first report of a
// live node. A node whose report is merely outstanding must not be taken for one that has failed.
func (m handler) isCatchingUp(view *state.State) bool {
	if !m.IsCurrent(view) {
		return !m.Lease.Status().Replaced
	}
	if m.Clock.Now().Sub(m.OpenedAt) > health.MaxReportAge {
		return false
	}
	for name := range view.Running() {
		if _, received := m.Reports.Of(name); !received {
			return true
		}
	}
	return false
}

func (m handler) peers(view *state.State) map[string]snapshot.Peer {
	versions := map[string]string{}
	for _, peer := range m.Gossip.Members() {
		versions[peer.Name] = peer.Meta.Version
	}
	peers := make(map[string]snapshot.Peer, len(view.Nodes))
	for name := range view.Nodes {
		peer := snapshot.Peer{
			ReportIsCurrent: m.Reports.HeardWithin(name, health.MaxReportAge),
			SinceRenewal:    m.Lease.SinceLastRenewal(name),
			RoundTrip:       m.Lease.RoundTrip(name).Round(100 * time.Microsecond),
			Version:         versions[name],
		}
		report, received := m.Reports.Of(name)
		if name == m.Self.Node {
			// The node's own report lags by a few milliseconds, during which another node may have taken over.
			report.Holds = m.ActiveGroups()
			report.Routers = m.Routers.Routers()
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
func (m handler) noQuorumReason(view *state.State) string {
	if m.Drills.Suppressing() {
		return "it has stopped renewing its lease for a drill"
	}
	if has, err := m.Options.Network.HasAddress(m.Options.Listen); err == nil && !has {
		return fmt.Sprintf("the host does not have its cluster address, %s", m.Options.Listen)
	}
	if rolledBack := m.Raft.RolledBack(); rolledBack != nil {
		return rolledBack.Error() + "; it is waiting for the voters that are down (if they are lost for good, run " +
			"`vipctl remove` on another member)"
	}
	hasLeader := m.Raft.HasLeader()
	if m.Joiner.Status().Joining || (hasLeader && view.Nodes[m.Self.Node] == nil) {
		return "it has not finished joining the cluster"
	}
	voters := m.Raft.VoterNames() // Unlike the view, Raft knows the voters before it has a leader.
	needed := fmt.Sprintf("it needs %d of the voters %s", len(voters)/2+1, strings.Join(voters, ", "))
	if !hasLeader && m.Peers.Isolated.Load() {
		return fmt.Sprintf("%s, and no member responds at its last known address (%s); if the addresses have changed, "+
			"pass the output of `vipctl token` on another member to `vipctl join -` here", needed, m.Peers)
	}
	return needed
}

// droppedPackets returns the counters of the packet filter, or nil if they are unavailable.
func droppedPackets(m *member.Member) map[string]uint64 {
	if !m.Options.Fence {
		return nil
	}
	counters, err := m.Fence.Counters()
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

// NodeHealth returns the part of the snapshot that load balancers ask for.
func (m handler) NodeHealth(context.Context, api.HealthRequest, api.Progress) (api.Health, error) {
	in := m.input()
	// The fence can be open without a lease, for the groups that fall back to VRRP.
	return snapshot.Holds(in, max(in.Local.Lease, m.Fence.Deadline().Sub(m.Clock.Now()))), nil
}

// Why returns the state of one group, with the ranking of all nodes.
func (m handler) Why(_ context.Context, r api.WhyRequest, _ api.Progress) (api.GroupStatus, error) {
	return m.explain(r.Group)
}

func (m handler) explain(group string) (api.GroupStatus, error) {
	in := m.rankedInput()
	if in.State.Groups[group] == nil {
		return api.GroupStatus{}, unknownGroup(group)
	}
	status := snapshot.Explain(in, group)
	for _, e := range slices.Backward(in.State.History) {
		if e.Group == group && e.EndsOutage() && (e.Duration == 0 || e.Duration >= overview.Noticeable) {
			status.LastOutage = withReasonText(e)
			break
		}
	}
	return status, nil
}
