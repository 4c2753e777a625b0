package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// Init creates a cluster with this node as its only member.
func (n *Node) Init(ctx context.Context, r api.InitRequest, progress api.Progress) (api.MemberResult, error) {
	profile := state.LAN
	if r.Profile != "" {
		var err error
		if profile, err = state.ProfileByName(r.Profile); err != nil {
			return api.MemberResult{}, err
		}
	}
	if m := n.current(); m != nil {
		return initAgain(ctx, m)
	}
	if n.bootstrapping.Load() != nil {
		return api.MemberResult{}, errors.New("this host gets its cluster from the `cluster` section of its node file; " +
			"remove that section to create one by hand")
	}
	if err := errors.Join(n.address.Await(ctx, progress), n.awaitAdvertised(ctx, progress)); err != nil {
		return api.MemberResult{}, err
	}
	return n.create(ctx, trust.NewSecret(), profile, progress)
}

// create makes this node the first member of a new cluster.
func (n *Node) create(
	ctx context.Context, secret trust.Secret, profile state.Profile, progress api.Progress,
) (api.MemberResult, error) {
	id := storage.Identity{
		Node:        n.options.Name,
		ClusterID:   fmt.Sprintf("%016x", rand.Uint64()),
		Secret:      secret.Bytes(),
		RequestedBy: api.By(ctx, n.options.Name),
	}
	m, err := n.startNewMember(id, &profile)
	if err != nil {
		return api.MemberResult{}, err
	}
	n.mu.Lock()
	address := n.options.ReachedAt().Addr()
	n.mu.Unlock()
	progress(fmt.Sprintf("creating cluster %s; %s", id.ClusterID, addressAdvice(address)))
	if err := m.WaitLease(ctx); err != nil {
		return api.MemberResult{}, fmt.Errorf("the cluster was created, but this node has no lease yet: %w", err)
	}
	return api.MemberResult{Cluster: id.ClusterID, Node: m.Self.Node}, nil
}

// addressAdvice tells the operator what the first node's address means for the nodes that will join.
func addressAdvice(address netip.Addr) string {
	if address.IsLoopback() {
		return fmt.Sprintf("other hosts cannot reach this one at %s, so set `listen` in the node file "+
			"and restart vipd before you add a node", address)
	}
	return fmt.Sprintf("other hosts must reach this one at %s", address)
}

// initAgain handles `vipctl init` on a member. It changes nothing and succeeds, so that the command is idempotent. A
// node that is still alone first waits for its lease, in case an earlier init was interrupted.
func initAgain(ctx context.Context, m *wiring.Member) (api.MemberResult, error) {
	if len(m.Peers.List()) == 0 {
		if err := m.WaitLease(ctx); err != nil {
			return api.MemberResult{}, fmt.Errorf("this node is already a member of cluster %s, but has no lease yet: %w",
				m.Identity.ClusterID, err)
		}
	}
	return api.MemberResult{Cluster: m.Identity.ClusterID, Node: m.Self.Node, Already: true}, nil
}
