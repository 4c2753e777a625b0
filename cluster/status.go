package cluster

import (
	"context"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/member"
)

// Status returns what this node knows of itself and its cluster.
func (n *Node) Status(ctx context.Context, _ api.StatusRequest, _ api.Progress) (api.Status, error) {
	s := api.Status{Node: n.options.Name, Version: n.options.Version, Waiting: n.waiting(), Nodes: []api.NodeStatus{}, Groups: []api.GroupStatus{}}
	m := n.current()
	if m == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.blocked.Load() != nil {
			id, _, err := n.options.Dir.Identity()
			s.Cluster = id.ClusterID
			return s, err
		}
		if n.formerCluster != nil {
			s.Cluster = n.formerCluster.ClusterID
			s.Warnings = []string{(&member.SupersededError{By: n.formerCluster.Superseded}).Error()}
		}
		return s, nil
	}
	describeMember(ctx, m, &s)
	return s, nil
}

// Idle returns how long ago the lease keeper's timer last fired, which it does at least once a second; 0 if this node is not
// a member. It does not block, so a watchdog can call it.
func (n *Node) Idle() time.Duration {
	m := n.member.Load()
	if m == nil {
		return 0
	}
	return m.Clock.Now().Sub(m.Keeper.LastTimer())
}

// waiting returns what this node lacks before it can take part.
func (n *Node) waiting() []api.Waiting {
	var all []api.Waiting
	for _, w := range []*api.Waiting{n.address.Waiting(), n.blocked.Load(), n.bootstrapping.Load()} {
		if w != nil {
			all = append(all, *w)
		}
	}
	return all
}

// Describe returns a short text about what this node does. It does not block.
func (n *Node) Describe() (what string) {
	switch m := n.member.Load(); {
	case m != nil && m.HasLease():
		what = fmt.Sprintf("member of cluster %s, groups here: %d", m.Identity.ClusterID, len(m.View().AssignedTo(m.Self.Node)))
	case m != nil:
		what = fmt.Sprintf("member of cluster %s, without a lease", m.Identity.ClusterID)
	case n.blocked.Load() != nil:
		what = "member of a cluster"
	case n.bootstrapping.Load() != nil:
		what = "belongs to no cluster yet"
	default:
		what = "waiting for `vipctl init` or `vipctl join`"
	}
	for _, w := range n.waiting() {
		what += "; waiting for " + w.For
	}
	return what
}

// Metrics returns what this node tells Prometheus.
func (n *Node) Metrics(ctx context.Context, _ api.MetricsRequest, progress api.Progress) (api.Metrics, error) {
	status, err := n.Status(ctx, api.StatusRequest{}, progress)
	if err != nil {
		return api.Metrics{}, err
	}
	all := member.NodeMetrics{Status: status, Links: n.options.Links.Links()}
	if m := n.current(); m != nil {
		checks, _ := api.Ask(ctx, n.Handlers, api.ChecksRequest{}) // an error means that the node has just left its cluster
		all.Checks, all.Active, all.View = checks.Checks, m.ActiveGroups(), m.View()
	}
	text, err := n.options.Counters.Text(all)
	return api.Metrics{Text: text}, err
}
