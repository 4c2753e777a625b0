package core

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/platform"
)

// openGossip binds the port for gossip and datagrams.
func (c *Core) openGossip() error {
	key, also, err := trust.GossipKeys(c.Identity)
	if err != nil {
		return err
	}
	c.Gossip, err = mesh.NewGossip(mesh.GossipOptions{
		Node:         c.Self.Node,
		Listen:       c.options.Addresses(),
		Port:         c.options.GossipPort,
		PortDistance: c.options.ClusterPort - c.options.GossipPort,
		Saved:        c.Identity.Links,
		ReachedAt:    c.options.ReachedAt(),
		Key:          key,
		OtherKeys:    also,
		Cluster:      c.Identity.ClusterID,
		Meta: mesh.MemberMeta{
			Address: c.Self.Address, DataDirID: c.Self.DataDirID, Version: c.options.Version, Known: c.hadState,
		},
		Logger:  c.Log,
		Clock:   c.Clock,
		Network: c.options.Network,
	})
	if err != nil {
		return err
	}
	c.opened = append(c.opened, c.Gossip.Close)
	return nil
}

// openKeyring reads the cluster's secrets.
func (c *Core) openKeyring() (err error) {
	c.Keyring, err = trust.NewKeyring(trust.KeyringOptions{
		Node:          c.Self.Node,
		Identity:      c.Identity,
		Dir:           c.options.Dir,
		Log:           c.Log,
		Dial:          c.Gossip.Links.Dial,
		SetGossipKeys: c.Gossip.SetKeys,
	})
	return err
}

// openPort binds the cluster port, which carries Raft and the calls between nodes.
func (c *Core) openPort() error {
	c.Calls = trust.NewCallClient(c.Keyring.Credentials, "")
	c.HostCalls = trust.NewHostCallClient(c.Keyring.Credentials, "")
	listener, err := platform.ListenOnAll(c.options.Network, c.options.Addresses(), platform.ClusterPortKey, c.options.ClusterPort)
	if err != nil {
		return err
	}
	c.opened = append(c.opened, func() error {
		c.Calls.Close()
		c.HostCalls.Close()
		if err := listener.Close(); !errors.Is(err, net.ErrClosed) { // The mux may have closed it already.
			return err
		}
		return nil
	})
	c.mux = trust.NewMux(listener, c.Keyring.Credentials, c.Log, trust.RaftProtocol, trust.CallProtocol)
	return nil
}

// openStores opens Raft's log and snapshots.
func (c *Core) openStores() (err error) {
	c.Stores, err = c.options.Dir.OpenRaft(consensus.Logger(c.Log))
	if err != nil {
		return err
	}
	c.opened = append(c.opened, c.Stores.Close)
	c.hadState = c.Stores.HasState()
	return nil
}

// raftStream implements consensus.Stream over the cluster port.
type raftStream struct {
	trust.RaftStream
	gossip *mesh.Gossip
}

// AddressOf implements consensus.Stream.
func (s raftStream) AddressOf(node string, member *state.Node) string {
	return s.gossip.AddressOf(node, member)
}

// openRaft creates the Raft node, which uses the connections of the mux.
func (c *Core) openRaft() (err error) {
	stream := trust.RaftStream{
		Listener:    c.mux.Listener(trust.RaftProtocol),
		Credentials: c.Keyring.Credentials,
		MayLead:     c.mayLead,
	}
	c.verifier = signing.NewVerifier(signing.VerifierOptions{
		Self:       c.Self,
		OriginalID: membership.OriginalID(c.Identity.ClusterID),
		Keyring:    c.Keyring,
		Dir:        c.options.Dir,
		Log:        c.Log,
	})
	o := consensus.Options{
		Name:      c.Self.Node,
		DataDirID: c.Self.DataDirID,
		Address:   c.Self.Address,
		Logs:      c.Stores.Logs,
		Stable:    c.Stores.Stable,
		Snapshots: c.Stores.Snapshots,
		Disk:      c.Stores,
		Stream:    raftStream{stream, c.Gossip},
		Logger:    c.Log,
		Fatal:     c.Fatal,
		LogBytes:  c.options.LogBytes,
		Verify:    c.verifier.Verify,
	}
	if !c.hadState && c.initProfile != nil {
		first := state.Command{At: time.Now(), By: c.Identity.RequestedBy, Init: &state.Init{
			Cluster: c.Identity.ClusterID, Profile: *c.initProfile, Node: c.options.Node(c.Self.DataDirID),
		}}
		if err := consensus.Bootstrap(o, first); err != nil {
			return err
		}
	}
	c.Keyring.Credentials.SetRevocationCheck(func(witness string, issuedAt uint64) bool {
		return c.View().IsRevoked(witness, issuedAt)
	})
	c.Raft, err = consensus.New(o)
	return err
}

// registerCalls registers the handlers for the calls of other nodes.
func (c *Core) registerCalls() {
	c.verbs = http.NewServeMux()
	handle := func(verb string, handler http.HandlerFunc) { c.verbs.HandleFunc("POST /"+verb, handler) }
	handle("join", trust.NotRevoked(trust.HandleCall(c.admitter.Admit)))
	// Open to a revoked witness, which learns from the response that it was removed.
	handle("membership", trust.HandleCall(c.Membership.HandleQuery))
	// Open to non-members, because a restarted node without a leader may not know the members.
	handle("recovery-status", trust.HandleCall(func(context.Context, struct{}) (membership.RecoveryStatus, error) {
		return membership.RecoveryStatusOf(c.Raft, c.Keyring), nil
	}))
	logState := func(context.Context, struct{}) (membership.LogState, error) { return membership.LogStateOf(c.Raft) }
	handle("propose", trust.MembersOnly(c.isMember, trust.HandleCall(c.Proposer.Receive)))
	c.ServeHosts("log-state", trust.HandleCall(logState))
	c.ServeHosts("rotate", trust.HandleCall(c.Rotator.Begin))
	c.ServeHosts("abort-rotation", trust.HandleCall(c.Rotator.Abort))
	c.ServeHosts("secret", trust.HandleCall(c.Rotator.Receive))
}

// ServeHosts registers the handler of a call that only members other than witnesses may make.
func (c *Core) ServeHosts(verb string, handler http.HandlerFunc) {
	c.verbs.HandleFunc("POST /"+verb, trust.HostsOnly(c.isMember, handler))
}

// serveCalls serves the calls of other nodes until ctx ends.
func (c *Core) serveCalls(ctx context.Context) error {
	return trust.ServeCalls(ctx, c.mux.Listener(trust.CallProtocol), c.verbs, c.Log)
}

// isMember reports whether a node is a member. Raft's configuration counts too, because the view lags behind the log
// after a restart.
func (c *Core) isMember(node string) bool {
	return c.View().Nodes[node] != nil || c.inConfiguration(node)
}

// mayLead reports whether this node accepts a witness as Raft's leader. A joining node receives the log from its beginning,
// which may predate the witness.
func (c *Core) mayLead(witness string) bool {
	return !c.Raft.IsAdmitted() || c.inConfiguration(witness) || c.mayRemovalBeLost(witness)
}

// mayRemovalBeLost reports whether this node's log has taken a member out of the configuration, and that entry may not be
// committed. The other voters can then elect that member, which overwrites the entry.
func (c *Core) mayRemovalBeLost(node string) bool {
	if c.Raft.NewestConfig() == c.View().Voters.Index {
		return false
	}
	// The view lags after a restart. But the leader deletes a member from the state only when its removal is committed.
	latest, _, err := c.Raft.StateAtLogEnd()
	return err == nil && latest.Nodes[node] != nil
}

// inConfiguration reports whether a node is in Raft's latest configuration. A joining node has none yet, and has to
// accept any leader.
func (c *Core) inConfiguration(node string) bool {
	servers := c.Raft.Servers()
	return len(servers) == 0 || servers[node] != ""
}
