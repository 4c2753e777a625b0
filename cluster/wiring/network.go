package wiring

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// openGossip binds the port for gossip and datagrams.
func (m *Member) openGossip() error {
	key, also, err := trust.GossipKeys(m.Identity)
	if err != nil {
		return err
	}
	m.Gossip, err = mesh.NewGossip(mesh.GossipOptions{
		Node:      m.Self.Node,
		Listen:    m.Options.Listen,
		Port:      m.Options.GossipPort,
		ReachedAt: m.Options.ReachedAt(),
		Key:       key,
		OtherKeys: also,
		Cluster:   m.Identity.ClusterID,
		Meta: mesh.MemberMeta{
			Address: m.Self.Address, DataDirID: m.Self.DataDirID, Version: m.Options.Version, Known: m.hadState,
		},
		Logger:  m.Log,
		Network: m.Options.Network,
	})
	if err != nil {
		return err
	}
	m.opened = append(m.opened, m.Gossip.Close)
	return nil
}

// openKeyring reads the cluster's secrets.
func (m *Member) openKeyring() (err error) {
	m.Keyring, err = trust.NewKeyring(trust.KeyringOptions{
		Node:          m.Self.Node,
		Identity:      m.Identity,
		Dir:           m.Options.Dir,
		Log:           m.Log,
		Dial:          m.Options.Dial,
		SetGossipKeys: m.Gossip.SetKeys,
	})
	return err
}

// openPort binds the cluster port, which carries Raft and the calls between nodes.
func (m *Member) openPort() error {
	m.Calls = trust.NewCallClient(m.Keyring.Credentials, "")
	listener, err := m.Options.Network.Listen(netip.AddrPortFrom(m.Options.Listen, uint16(m.Options.ClusterPort)))
	if err != nil {
		return fmt.Errorf("listen for other nodes: %w", err)
	}
	m.opened = append(m.opened, func() error {
		m.Calls.Close()
		if err := listener.Close(); !errors.Is(err, net.ErrClosed) { // The mux may have closed it already.
			return err
		}
		return nil
	})
	m.mux = trust.NewMux(listener, m.Keyring.Credentials, m.Log, trust.RaftProtocol, trust.CallProtocol)
	return nil
}

// openStores opens Raft's log and snapshots.
func (m *Member) openStores() (err error) {
	m.Stores, err = m.Options.Dir.OpenRaft(consensus.Logger(m.Log))
	if err != nil {
		return err
	}
	m.opened = append(m.opened, m.Stores.Close)
	m.hadState = m.Stores.HasState()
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
func (m *Member) openRaft() (err error) {
	stream := trust.RaftStream{
		Listener:        m.mux.Listener(trust.RaftProtocol),
		Credentials:     m.Keyring.Credentials,
		InConfiguration: m.inConfiguration,
	}
	o := consensus.Options{
		Name:      m.Self.Node,
		DataDirID: m.Self.DataDirID,
		Address:   m.Self.Address,
		Logs:      m.Stores.Logs,
		Stable:    m.Stores.Stable,
		Snapshots: m.Stores.Snapshots,
		Disk:      m.Stores,
		Stream:    raftStream{stream, m.Gossip},
		Logger:    m.Log,
		Fatal:     m.fatal,
		LogBytes:  m.Options.LogBytes,
	}
	if !m.hadState && m.initProfile != nil {
		first := state.Command{At: time.Now(), By: m.Identity.RequestedBy, Init: &state.Init{
			Cluster: m.Identity.ClusterID, Profile: *m.initProfile, Node: m.Options.Node(m.Self.DataDirID),
		}}
		if err := consensus.Bootstrap(o, first); err != nil {
			return err
		}
	}
	m.Keyring.Credentials.SetRevocationCheck(func(witness string, issuedAt uint64) bool {
		return m.View().IsRevoked(witness, issuedAt)
	})
	m.Raft, err = consensus.New(o)
	return err
}

// startNetwork starts gossip and Raft. From then on the components receive datagrams and commits, and act on them once
// they run.
func (m *Member) startNetwork() error {
	if err := m.Gossip.Start(m.receive); err != nil {
		return err
	}
	if err := m.Raft.Start(); err != nil {
		return err
	}
	m.opened = append(m.opened, m.Raft.Close)
	if a := m.host.Adopted; a != nil {
		return m.Raft.ApplyCommitted(a.Index)
	}
	return nil
}

// serveCalls serves the calls of other nodes until ctx ends.
func (m *Member) serveCalls(ctx context.Context) error {
	mux := http.NewServeMux()
	handle := func(verb string, handler http.HandlerFunc) { mux.HandleFunc("POST /"+verb, handler) }
	handle("join", trust.NotRevoked(trust.HandleCall(m.admitter.Admit)))
	// Open to a revoked witness, which learns from the response that it was removed.
	handle("membership", trust.HandleCall(m.Membership.HandleQuery))
	// Open to non-members, because a restarted node without a leader may not know the members.
	handle("recovery-status", trust.HandleCall(func(context.Context, struct{}) (membership.RecoveryStatus, error) {
		return membership.RecoveryStatusOf(m.Raft), nil
	}))
	logState := func(context.Context, struct{}) (membership.LogState, error) { return membership.LogStateOf(m.Raft) }
	handle("log-state", trust.HostsOnly(m.isMember, trust.HandleCall(logState)))
	handle("propose", trust.MembersOnly(m.isMember, trust.HandleCall(m.Proposer.Receive)))
	handle("preflight", trust.HostsOnly(m.isMember, trust.HandleCall(m.Preflight)))
	handle("drill-hooks", trust.HostsOnly(m.isMember, trust.HandleCall(m.drillHooks)))
	handle("rotate", trust.HostsOnly(m.isMember, trust.HandleCall(m.Rotator.Begin)))
	handle("abort-rotation", trust.HostsOnly(m.isMember, trust.HandleCall(m.Rotator.Abort)))
	handle("secret", trust.HostsOnly(m.isMember, trust.HandleCall(m.Rotator.Receive)))
	return trust.ServeCalls(ctx, m.mux.Listener(trust.CallProtocol), mux, m.Log)
}

// isMember reports whether a node is a member. Raft's configuration counts too, because the view lags behind the log
// after a restart.
func (m *Member) isMember(node string) bool {
	return m.View().Nodes[node] != nil || m.inConfiguration(node)
}

// inConfiguration reports whether a node is in Raft's latest configuration. A joining node has none yet, and has to
// accept any leader.
func (m *Member) inConfiguration(node string) bool {
	servers := m.Raft.Servers()
	return len(servers) == 0 || servers[node] != ""
}
