package core

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/membership"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/storage"
)

// WaitLease waits until this node has a lease and the cluster has registered its process.
func (c *Core) WaitLease(ctx context.Context) error {
	return loop.Await(ctx, func() (bool, error) {
		if c.Lease.HasLease() && c.Self.IsRegisteredIn(c.View()) {
			return true, nil
		}
		return false, c.Joiner.Status().Refused
	}, c.changes...)
}

// maintainMembership joins gossip, has the cluster record this node, saves the peers' addresses for the next start,
// and notices a removal, until ctx ends.
func (c *Core) maintainMembership(ctx context.Context) error {
	hasJoinRequest := c.Identity.HasJoinRequest()
	if hasJoinRequest && c.isAdmittedInLog() {
		c.Joiner.Stop() // An operator may have removed this node since.
	}
	for {
		c.Peers.Join(ctx)
		c.Joiner.RequestJoin(ctx)
		if view := c.View(); c.Me(view) != nil { // otherwise the state lags, and the saved addresses are better
			c.Peers.Remember(view)
			if hasJoinRequest {
				hasJoinRequest = !c.forgetJoinRequest()
			}
		}
		c.Membership.NoticeRemoval(ctx, c.Lease.HasLease(), c.Joiner.Status().Joining)
		wait := joinRetry
		if c.Lease.HasLease() {
			wait = loop.UntilTick()
		}
		if !loop.Sleep(ctx, wait) {
			return nil
		}
	}
}

// isAdmittedInLog reports whether this node's log has its admission. After a start, the view may lack that.
func (c *Core) isAdmittedInLog() bool {
	latest, _, err := c.Raft.StateAtLogEnd()
	return err == nil && c.Me(latest) != nil
}

// forgetJoinRequest removes the request to be admitted from the data directory, and reports whether that succeeded.
func (c *Core) forgetJoinRequest() bool {
	err := c.options.Dir.ChangeIdentity(func(id *storage.Identity) {
		id.Replaces = ""
		id.Role = ""
		id.RequestedBy = ""
	})
	if err != nil {
		c.Log.Warn("cannot record that this node has joined", "error", err)
	}
	return err == nil
}

// WasRemoved reports whether this node was a member and no longer is. It is false for a node that is still joining,
// which must not reset its data directory while the cluster may be admitting it.
func (c *Core) WasRemoved(ctx context.Context) bool {
	return !c.Joiner.Status().Joining && c.RemovedByOthers(ctx)
}

// RemovedByOthers reports whether another member says that this node is no longer a member, for example after an
// interrupted leave.
func (c *Core) RemovedByOthers(ctx context.Context) bool {
	return !c.Lease.HasLease() && c.Membership.IsRemoved(ctx)
}

// TokenPeers returns the members that a token lists, beginning with this node. Witnesses cannot redeem tokens.
func (c *Core) TokenPeers() []storage.Peer {
	view := c.View()
	peers := []storage.Peer{{Gossip: c.Self.Gossip, Address: c.Self.Address}}
	for _, ip := range c.options.AlsoListen { // The new node may not be on the network of the first address.
		at := func(port int) string { return netip.AddrPortFrom(ip, uint16(port)).String() }
		position := len(peers)
		if byRoute, _ := c.options.Network.DefaultAddress(c.isVirtual); byRoute == ip { // Most nodes can reach that one.
			position = 0
		}
		peers = slices.Insert(peers, position, storage.Peer{Gossip: at(c.options.GossipPort), Address: at(c.options.ClusterPort)})
	}
	for _, peer := range c.Peers.List() {
		if !view.Nodes[peer.Name].IsWitness() {
			peers = append(peers, storage.Peer{Gossip: peer.Gossip, Address: peer.Address})
		}
	}
	return peers[:min(len(peers), trust.MaxTokenPeers)]
}

func (c *Core) isVirtual(ip netip.Addr) bool { return c.View().GroupOf(ip) != nil }

// joinRetry is the interval of maintainMembership while this node has no lease.
const joinRetry = 500 * time.Millisecond

// watchSuccessors stops the member when it meets an authenticated node of a later generation of the cluster.
func (c *Core) watchSuccessors(ctx context.Context) error {
	credentials := c.Keyring.Credentials
	loop.Run(ctx, loop.Subscribe(&credentials.WrongClusterSeen), func() time.Duration {
		if peer := credentials.LastWrongCluster(); peer != nil && membership.Supersedes(peer.Peer, c.Identity.ClusterID) {
			c.Raft.DisableCampaign(true)
			c.Fatal.Report(&SupersededError{By: peer.Peer})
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
