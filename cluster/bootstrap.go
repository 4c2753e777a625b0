package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// bootstrapTimeout limits one attempt to create or join a cluster.
const bootstrapTimeout = 30 * time.Second

// bootstrap creates or joins a cluster according to the node file or the start token, whenever this host belongs to
// none. It returns when ctx is done.
func (n *Node) bootstrap(ctx context.Context) {
	if n.options.Bootstrap == nil {
		return
	}
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.stopDiscovery()
	}()
	for {
		waits, err := n.bootstrapStep(ctx)
		level := slog.LevelInfo
		if err != nil && ctx.Err() == nil {
			level = slog.LevelWarn
			waits = "a remedy for this error: " + err.Error()
		}
		n.noteBootstrapping(level, waits)
		if !loop.Sleep(ctx, loop.UntilTick()) {
			return
		}
	}
}

// noteBootstrapping records and logs what this host is waiting for. An empty text means that it is not waiting.
func (n *Node) noteBootstrapping(level slog.Level, waits string) {
	before := n.bootstrapping.Load()
	switch {
	case waits == "":
		n.bootstrapping.Store(nil)
	case before == nil || before.For != waits:
		w := &api.Waiting{For: waits, Since: time.Now()}
		n.bootstrapping.Store(w)
		n.options.Logger.Log(context.Background(), level, "waiting for "+waits)
	}
}

// bootstrapStep makes one attempt to create or join a cluster, and returns what this host is still waiting for.
func (n *Node) bootstrapStep(ctx context.Context) (waits string, err error) {
	if m := n.current(); m != nil {
		return n.applyFirstSpec(ctx, m)
	}
	c, err := n.options.Bootstrap(ctx)
	configured := c.Hosts != nil || c.Token != ""
	if err != nil || !configured || n.address.Waiting() != nil {
		return "", err
	}
	if n.options.Dir.HasLeft() {
		return "`vipctl join`, because an operator made it leave its cluster", nil
	}
	n.mu.Lock()
	inactive := n.inactive != nil && !isOfLaterGeneration(c.Token, n.inactive.ClusterID)
	hasCluster := n.member.Load() != nil || inactive || n.blocked.Load() != nil
	if hasCluster {
		n.mu.Unlock()
		return "", nil
	}
	if c.Token != "" {
		n.mu.Unlock()
		return n.joinByToken(ctx, c.Token)
	}
	port, err := n.startDiscovery(c)
	n.mu.Unlock()
	if err != nil {
		return "", err
	}

	responses := port.Query(ctx)
	d := membership.DecideBootstrap(port.At.Addr(), c.Hosts, responses)
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()
	progress := func(text string) { n.options.Logger.Info("bootstrap: " + text) }
	switch {
	case d.Join != "":
		waits = "cluster " + d.Join + " to admit this node"
		n.noteBootstrapping(slog.LevelInfo, waits)
		err = n.joinListed(ctx, c, d.Join, responses, progress)
	case d.Create:
		waits = "the new cluster's first lease"
		n.noteBootstrapping(slog.LevelInfo, waits)
		_, err = n.create(ctx, c.Secret, state.LAN, progress)
	default:
		return strings.Join(d.Waits, ", "), nil
	}
	return waits, err // the next step applies the first specification
}

// isOfLaterGeneration reports whether a token is for a recovered successor of a cluster. A witness that a recovery has
// dropped rejoins when it is restarted with such a token.
func isOfLaterGeneration(token, cluster string) bool {
	parsed, err := trust.ParseToken(token)
	return err == nil && membership.Supersedes(parsed.Cluster, cluster)
}

// joinByToken joins the cluster of a token that the daemon was started with.
func (n *Node) joinByToken(ctx context.Context, token string) (waits string, err error) {
	waits = "the cluster to admit this node"
	n.noteBootstrapping(slog.LevelInfo, waits)
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()
	_, err = n.Join(ctx, api.JoinRequest{Token: token}, func(text string) { n.options.Logger.Info("join: " + text) })
	return waits, err
}

// startDiscovery starts discovery, unless it is running with the same settings. The caller holds mu.
func (n *Node) startDiscovery(c membership.BootstrapConfig) (*membership.Discovery, error) {
	at := netip.AddrPortFrom(n.options.Listen, uint16(n.options.ClusterPort))
	if p := n.discovery; p != nil && p.At == at && p.Secret == c.Secret && slices.Equal(p.Hosts, c.Hosts) {
		return p, nil
	}
	n.stopDiscovery()
	var err error
	n.discovery, err = membership.StartDiscovery(membership.DiscoveryOptions{
		BootstrapConfig: c,
		Name:            n.options.Name,
		At:              at,
		Network:         n.options.Network,
		Log:             n.options.Logger,
	})
	return n.discovery, err
}

// stopDiscovery frees the cluster port. The caller holds mu.
func (n *Node) stopDiscovery() {
	if n.discovery != nil {
		n.discovery.Close()
		n.discovery = nil
	}
}

// joinListed joins the cluster that the listed hosts belong to. If this host was a member before it lost its disk, it
// replaces its former self.
func (n *Node) joinListed(
	ctx context.Context, c membership.BootstrapConfig, cluster string,
	responses map[netip.Addr]membership.DiscoveryResult, progress api.Progress,
) error {
	n.mu.Lock()
	local := n.options
	n.mu.Unlock()
	id := storage.Identity{Node: local.Name, ClusterID: cluster, Secret: c.Secret.Bytes()}
	credentials, err := trust.NewCredentials(local.Dial, cluster, id.Node, c.Secret)
	if err != nil {
		return err
	}
	calls := trust.NewCallClient(credentials, "")
	defer calls.Close()
	for host, response := range responses {
		if response.Cluster != cluster {
			continue
		}
		peer := local // All listed hosts use the same ports.
		peer.Listen = host
		id.Peers = append(id.Peers, storage.Peer{Gossip: peer.GossipAddress(), Address: peer.ClusterAddress()})
		former, err := membership.FormerDataDirID(ctx, calls, peer.ClusterAddress(), local.Name, local.ClusterAddress())
		if err != nil {
			progress("cannot ask " + host.String() + " for this host's previous data directory: " + err.Error())
		}
		if former != "" {
			id.Replaces = former
		}
	}
	_, err = n.joinAs(ctx, id, true, progress)
	return err
}

// applyFirstSpec applies the node file's specification if the cluster has none yet.
func (n *Node) applyFirstSpec(ctx context.Context, m *wiring.Member) (waits string, err error) {
	view := m.View()
	// Unlike SpecIndex, the serial number cannot be forged. It can be withheld; see signing.Signer.SetGroups.
	hasSpecification := view.Signature.Serial != 0 || len(view.Groups) > 0 || view.Rejected != nil
	if hasSpecification || m.Me(view) == nil {
		return "", nil
	}
	c, err := n.options.Bootstrap(ctx)
	if err != nil || c.Specification == nil {
		return "", err
	}
	var members []netip.Addr
	for _, node := range view.Nodes {
		members = append(members, node.IPs()...)
	}
	if !membership.MayServe(c.Hosts, members) {
		return "more than half of the listed hosts to join, before the node file's specification is applied", nil
	}
	s, err := c.Specification()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()
	// Force is safe because nothing is served yet, and needed because hosts may still lack software that is installed
	// later.
	_, err = api.Call(ctx, n, api.ApplyRequest{Groups: s.Groups, Checks: s.Checks, Revision: new(uint64), Force: true})
	if errors.Is(err, state.ErrSpecChanged) {
		err = nil // Another member has applied it already.
	}
	return "", err
}
