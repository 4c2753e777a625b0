package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/member"
	"vipd/cluster/mesh"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

func (m commandTarget) nodeStatus(view *state.State, leader string) []api.NodeStatus {
	seen := map[string]mesh.Peer{}
	for _, g := range m.Gossip.Members() {
		seen[g.Name] = g
	}
	leased := m.HasLease()
	nodes := []api.NodeStatus{}
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		n := view.Nodes[name]
		account, _ := m.Reports.Of(name)
		by := seen[name]
		if !m.hears(view, name) {
			by.State = mesh.Gone // which gossip notices seconds later
		}
		nodes = append(nodes, api.NodeStatus{
			Name: name, State: nodeState(n, by, account, leased, name == m.Self.Node), Role: string(view.RoleOf(name)),
			Leader: name == leader, Address: n.Address, Gossip: n.Gossip, Answers: m.Keeper.AnswersWithin(name).Round(100 * time.Microsecond), Version: seen[name].Meta.Version, MaxCommandVersion: account.CommandVersion,
			Drained: n.Drained, Labels: n.Labels, Groups: view.AssignedTo(name), Unfit: account.Unfit, Failing: account.Failing(view),
		})
	}
	return nodes
}

// nodeState derives a node's state from the log, from gossip and from its last report. Without a majority this node does not know
// who is off. Gossip takes seconds to notice that a node has died.
func nodeState(n *state.Node, seen mesh.Peer, said health.Report, leased, self bool) api.NodeState {
	switch {
	case n.Leaving:
		return api.Leaving
	case self && !leased:
		return api.NoLease
	case n.Live() && !leased && seen.State != mesh.Alive:
		return api.Unreachable
	case n.Live():
		return api.Alive
	case seen.State == mesh.Alive && !said.Stopping:
		return api.NoLease
	case said.Stopping:
		return api.Off
	}
	return api.Failed
}

func (m commandTarget) fenceStatus() *api.FenceCounters {
	status := &api.FenceCounters{Enforced: m.Options.Fence, Open: m.Fence.IsOpen()}
	if !m.Options.Fence {
		return status
	}
	if c, err := m.Fence.Kernel.Counters(); err == nil {
		status.Dropped = map[string]uint64{
			"arp_out": c.ARPOut, "ipv4_in": c.IPv4In, "ipv4_out": c.IPv4Out, "ipv6_in": c.IPv6In, "ipv6_out": c.IPv6Out,
		}
	}
	return status
}

// listedNodes is how many of the best nodes a status has for each group. With all of them, that of a hundred hosts would have megabytes.
const listedNodes = 10

// describeMember adds the state of a member and of its cluster to a status.
func describeMember(ctx context.Context, of *member.Member, s *api.Status) {
	m := commandTarget{of}
	view := m.View()
	s.Cluster = m.Identity.ClusterID
	if s.Quorum = m.HasLease(); s.Quorum || m.Raft.HasLeader() {
		s.Leader, _ = m.Raft.Leader()
	}
	if since := m.Keeper.Absence().Since; !s.Quorum && since != 0 {
		s.AloneSince = time.Now().Add(-m.Clock.Now().Sub(since)).Round(time.Millisecond)
	}
	s.CatchingUp = !m.IsCurrent(view) && !m.Keeper.Replaced()
	s.Profile = &view.Profile
	s.Paused = view.Paused
	s.Index = view.Index
	version, behind := m.Proposer.UsableVersion(view, state.CommandVersion)
	s.Commands = &api.Commands{Version: version, MaxCommandVersion: state.CommandVersion, Behind: behind}
	s.Warnings = m.warnings(view)
	s.Secret = m.secretStatus(view)
	s.Nodes = m.nodeStatus(view, s.Leader)
	s.Groups = m.groupStatus(view, listedNodes, view.Catalog().Names...)
	for _, g := range s.Groups {
		for i := range g.Nodes {
			g.Nodes[i].Terms = nil // `vipctl why` shows them
		}
	}
	s.Fence = m.fenceStatus()
}

// NodeHealth is cheap, since load balancers ask often.
func (m commandTarget) NodeHealth(context.Context, api.HealthRequest, api.Progress) (api.Health, error) {
	h := api.Health{Node: m.Self.Node, Holds: []string{}}
	if h.Lease = max(m.Fence.HeldUntil(), m.Keeper.BackedUntil()).Sub(m.Clock.Now()); h.Lease <= 0 {
		h.Lease, h.Problem = 0, "it has no lease from a majority of the voters"
		return h, nil
	}
	h.Holds = slices.AppendSeq(h.Holds, maps.Keys(m.ActiveGroups()))
	slices.Sort(h.Holds)
	for name, d := range m.Reports.OwnProbeVerdicts(m.View()) {
		if d.AllFailed() && (d.Result == health.Dropped || d.Result == health.OtherHost) {
			if h.Unanswered == nil {
				h.Unanswered = map[string]string{}
			}
			h.Unanswered[name] = d.String()
		}
	}
	report, _ := m.Reports.Of(m.Self.Node)
	h.Problem = report.Unfit
	return h, nil
}

func (m commandTarget) Checks(ctx context.Context, _ api.ChecksRequest, _ api.Progress) (api.CheckList, error) {
	view := m.View()
	list := api.CheckList{Checks: []api.CheckStatus{}}
	for _, name := range slices.Sorted(maps.Keys(view.Checks)) {
		list.Checks = append(list.Checks, m.checkStatus(view, view.Checks[name]))
	}
	return list, nil
}

func (m commandTarget) checkStatus(view *state.State, c *state.Check) api.CheckStatus {
	status := api.CheckStatus{Name: c.Name, What: spec.What(c), About: c.About, Interval: c.Interval, Groups: []api.CheckUse{}, Nodes: []api.CheckResult{}}
	for _, g := range view.Catalog().ByCheck[c.Name] {
		for _, u := range g.Checks {
			if u.Name == c.Name {
				status.Groups = append(status.Groups, api.CheckUse{Group: g.Name, Weight: u.Weight, Reverse: u.Reverse})
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(view.Nodes)) {
		if !view.UsedOn(node, c.Name) {
			continue
		}
		account, _ := m.Reports.Of(node)
		said, ran := account.Checks[c.Name]
		if !ran {
			said.State = health.Waiting
		}
		status.Nodes = append(status.Nodes, api.CheckResult{Node: node, State: string(said.State), Since: said.Since.UTC(), Value: said.Value, Text: said.Text})
	}
	return status
}

// Events follows this node's view, so it works without a majority, and costs nothing while nothing is committed.
func (m commandTarget) Events(ctx context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
	seen, skipped := r.After, false
	err := loop.Await(ctx, func() (bool, error) {
		events, missed := m.View().EventsAfter(seen)
		skipped = skipped || missed && seen > 0
		for _, e := range events {
			seen = e.Seq
			if !r.Wants(e) {
				continue
			}
			if err := r.Each(worded(e), skipped); err != nil {
				return false, err
			}
			skipped = false
		}
		return !r.Follow, nil
	}, m.Raft.Commits().Later())
	if ctx.Err() != nil {
		err = nil
	}
	return api.EventsResult{Last: seen}, err
}

// worded returns an event with its reason in words.
func worded(e *state.Event) *state.Event {
	told := *e
	told.Reason = cmp.Or(e.Reason, e.Why.String())
	return &told
}
