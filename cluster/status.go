package cluster

import (
	"fmt"
	"time"

	"vipd/cluster/admin"
	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/wiring"
)

// RunningMember returns the running member, or nil. It never blocks, not even while the member is being started or
// stopped. The simulator uses it to observe the node.
func (n *Node) RunningMember() *wiring.Member {
	if r := n.member.Load(); r != nil {
		return r.Member
	}
	return nil
}

// Member returns the running member, or an error that tells the operator how to become one.
func (n *Node) Member() (*admin.Member, error) {
	m, err := n.requireMember()
	if err != nil {
		return nil, err
	}
	return &admin.Member{
		Self:      m.Self,
		ClusterID: m.Identity.ClusterID,
		Clock:     m.Clock,
		Replica:   m.Raft,
		Proposer:  m.Proposer,
		Signer:    m.Signer,
		Health:    m.Control.Health,
		Nodes:     m.Control.Nodes,
		Keyring:   m.Keyring,
		Rotator:   m.Rotator,
		Lease:     m.Lease,
		Hold:      m.RestartHold,
		Local:     m,
		Waiter:    m,
		Hosts:     m,
	}, nil
}

// Startup returns the ID of this node's cluster, which is empty if there is none, and the conditions that keep the
// node from taking part in it.
func (n *Node) Startup() (cluster string, conditions []condition.Condition, err error) {
	for _, w := range n.waiting() {
		blocked := condition.OfNode(condition.StartupBlocked, n.options.Name, "it needs "+w.For)
		conditions = append(conditions, blocked.StartedAt(w.Since))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch m := n.member.Load(); {
	case m != nil:
		return m.Identity.ClusterID, conditions, nil
	case n.blocked.Load() != nil, n.stopping:
		id, _, err := n.options.Dir.Identity()
		return id.ClusterID, conditions, err
	case n.inactive != nil && n.inactive.Superseded == "":
		blocked := condition.OfNode(condition.StartupBlocked, n.options.Name, n.inactiveError(*n.inactive).Error())
		return n.inactive.ClusterID, append(conditions, blocked), nil
	case n.inactive != nil:
		detail := "it continues as cluster " + n.inactive.Superseded
		dropped := condition.OfNode(condition.DroppedByRecovery, n.options.Name, detail)
		return n.inactive.ClusterID, append(conditions, dropped), nil
	}
	return "", conditions, nil
}

// SinceLastTick returns how long ago the lease manager's timer last fired, which it does at least once a second. It
// returns 0 if this node is not a member. It does not block, so a watchdog can call it.
func (n *Node) SinceLastTick() time.Duration {
	m := n.member.Load()
	if m == nil {
		return 0
	}
	return m.Clock.Now().Sub(m.LastTick())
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

// Describe returns a one-line summary of this node's state, for the service manager. It does not block.
func (n *Node) Describe() (what string) {
	switch m := n.member.Load(); {
	case m != nil && m.HasLease():
		what = fmt.Sprintf("member of cluster %s, groups here: %d",
			m.Identity.ClusterID, len(m.View().AssignedTo(m.Self.Node)))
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
