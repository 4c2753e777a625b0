package wiring

import (
	"context"
	"time"

	"vipd/cluster/core/membership"
	"vipd/cluster/loop"
)

// HasLease reports whether this node holds a lease, which requires a quorum. It returns false for a nil Member.
func (m *Member) HasLease() bool {
	if m == nil {
		return false
	}
	return m.Lease.HasLease()
}

// WaitLease waits until this node has a lease and the cluster has registered its process.
func (m *Member) WaitLease(ctx context.Context) error {
	return m.await(ctx, func() (bool, error) {
		if m.HasLease() && m.IsCurrent(m.View()) {
			return true, nil
		}
		return false, m.Joiner.Status().Refused
	})
}

// maintainMembership joins gossip, has the cluster record this node, saves the peers' addresses for the next start,
// and notices a removal, until ctx ends.
func (m *Member) maintainMembership(ctx context.Context) error {
	for {
		m.Peers.Join(ctx)
		m.Joiner.RequestJoin(ctx)
		if view := m.View(); m.Me(view) != nil { // otherwise the state lags, and the saved addresses are better
			m.Peers.Remember(view)
		}
		m.Membership.NoticeRemoval(ctx, m.HasLease(), m.Joiner.Status().Joining)
		wait := joinRetry
		if m.HasLease() {
			wait = loop.UntilTick()
		}
		if !loop.Sleep(ctx, wait) {
			return nil
		}
	}
}

// WasRemoved reports whether this node was a member and no longer is. It is false for a node that is still joining,
// which must not reset its data directory while the cluster may be admitting it.
func (m *Member) WasRemoved(ctx context.Context) bool {
	return !m.Joiner.Status().Joining && m.RemovedByOthers(ctx)
}

// RemovedByOthers reports whether another member says that this node is no longer a member, for example after an
// interrupted leave.
func (m *Member) RemovedByOthers(ctx context.Context) bool {
	return !m.HasLease() && m.Membership.IsRemoved(ctx)
}

// joinRetry is the interval of maintainMembership while this node has no lease.
const joinRetry = 500 * time.Millisecond

// watchSuccessors stops the member when it meets an authenticated node of a later generation of the cluster.
func (m *Member) watchSuccessors(ctx context.Context) error {
	credentials := m.Keyring.Credentials
	loop.Run(ctx, loop.Subscribe(&credentials.WrongClusterSeen), func() time.Duration {
		if peer := credentials.LastWrongCluster(); peer != nil && membership.Supersedes(peer.Peer, m.Identity.ClusterID) {
			m.Raft.DisableCampaign(true)
			m.fatal.Report(&SupersededError{By: peer.Peer})
		}
		return time.Hour // The next such node wakes the loop.
	})
	return nil
}

// SupersededError ends a member whose cluster was recovered without it. By is the new cluster ID.
type SupersededError struct{ By string }

func (e *SupersededError) Error() string {
	return "the cluster was recovered without this node, and continues as " + e.By + ": " +
		"this node's data is no longer valid; " +
		"to discard it and rejoin, run `vipctl token` on a member and `vipctl join -` here; " +
		"if that cluster does not exist, run `vipctl recover` here"
}
