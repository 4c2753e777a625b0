package member

import (
	"context"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/membership"
)

// InTouch reports whether this node has a lease, which takes answers from a majority. A nil Member, of a node outside any
// cluster, is never in touch.
func (m *Member) HasLease() bool {
	if m == nil {
		return false
	}
	return m.Keeper.HasLease()
}

// WaitLease waits until a majority of the voters answers this node, and the cluster knows that it runs.
func (m *Member) WaitLease(ctx context.Context) error {
	return m.await(ctx, func() (bool, error) {
		if m.HasLease() && m.IsCurrent(m.View()) {
			return true, nil
		}
		return false, m.Joiner.Status().Refused
	})
}

// keepInTouch joins gossip and saves the members' addresses for the next start. It also makes the cluster record this node,
// or finds out that it was removed.
func (m *Member) keepInTouch(ctx context.Context) error {
	for {
		m.Peers.Join(ctx)
		m.Joiner.RequestJoin(ctx)
		if view := m.View(); m.Me(view) != nil { // otherwise the state lags, and the saved addresses are better
			m.Peers.Remember(view)
		}
		m.Membership.NoticeRemoval(ctx, m.HasLease(), m.Joiner.Status().Joining)
		wait := meetEach
		if m.HasLease() {
			wait = loop.UntilTick()
		}
		if !loop.Sleep(ctx, wait) {
			return nil
		}
	}
}

// WasRemoved reports whether this node was a member and is no longer one. It is false for a node that was never admitted:
// that node continues to ask, and must not come back as another instance while the cluster may be admitting this one.
func (m *Member) WasRemoved(ctx context.Context) bool {
	return !m.Joiner.Status().Joining && m.RemovedByOthers(ctx)
}

// RemovedByOthers reports whether another member says that this node is no longer a member, as after a leave that was
// interrupted.
func (m *Member) RemovedByOthers(ctx context.Context) bool {
	return !m.HasLease() && m.Membership.IsRemoved(ctx)
}

// meetEach is how often a node that is not a member yet looks for members.
const meetEach = 500 * time.Millisecond

// watchStrangers ends the membership when a node answers that has the secret and belongs to a later generation of the cluster: this
// node's generation is over.
func (m *Member) watchStrangers(ctx context.Context) error {
	credentials := m.Keyring.Credentials
	loop.Run(ctx, loop.Subscribe(&credentials.Strangers), func() time.Duration {
		if who := credentials.Stranger(); who != nil && membership.Supersedes(who.Peer, m.Identity.ClusterID) {
			m.Raft.DisableCampaign(true)
			m.fatal.Report(&SupersededError{By: who.Peer})
		}
		return time.Hour // the next one wakes it
	})
	return nil
}

// SupersededError ends a membership after a recovery that dropped this node.
type SupersededError struct{ By string }

func (e *SupersededError) Error() string {
	return "the cluster was recovered without this node, and continues as " + e.By + ": this node's data is no longer valid; " +
		"let it join again: `vipctl token` on a member, `vipctl join -` here, which removes its former data; " +
		"if that cluster does not exist, run `vipctl recover` here"
}
