package mesh

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/storage"
)

// PeersOptions configure Peers.
type PeersOptions struct {
	Self   state.Node // this node, with the addresses at which others should find it
	Log    *slog.Logger
	Gossip *Gossip
	Raft   consensus.Replica
	Listen netip.Addr   // the first address that this node binds
	Dir    *storage.Dir // stores the members' addresses for the next start
	// SavedLinks is what Dir has of the links.
	SavedLinks link.Saved
}

// Peers tracks the addresses of the other members. A member may be at its saved address, the one in the state, or the
// one that gossip knows.
type Peers struct {
	PeersOptions
	Isolated   atomic.Bool // no member is reachable at any known address
	lastRejoin time.Time   // when Join last rejoined gossip after a move
	savedLinks link.Saved  // what Remember has saved

	mu    sync.Mutex
	saved []storage.Peer // the saved members, including this node, and those from Add
}

// NewPeers returns the Peers for the saved members. It contacts none of them.
func NewPeers(o PeersOptions, saved []storage.Peer) *Peers {
	return &Peers{PeersOptions: o, saved: saved, savedLinks: o.SavedLinks}
}

// List returns the other known members. A member that gossip knows at a different address is listed with that address
// first.
func (p *Peers) List() []storage.Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	var peers []storage.Peer
	for _, at := range p.saved {
		if at.Name == p.Self.Name || at.Gossip == p.Self.Gossip {
			continue
		}
		if now, alive := p.Gossip.Find(at.Name); alive && now.Addr != at.Gossip {
			peers = append(peers, storage.Peer{Name: at.Name, Gossip: now.Addr, Address: now.Meta.Address})
		}
		peers = append(peers, at)
	}
	return peers
}

// String returns the members' addresses for messages.
func (p *Peers) String() string {
	var addresses []string
	for _, at := range p.List() {
		addresses = append(addresses, at.Address)
	}
	return strings.Join(addresses, ", ")
}

// Add adds members to those that this node looks for.
func (p *Peers) Add(more []storage.Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.saved = slices.Clone(p.saved)
	for _, at := range more {
		if !slices.ContainsFunc(p.saved, func(k storage.Peer) bool { return k.Address == at.Address }) {
			p.saved = append(p.saved, at)
		}
	}
}

// Remember saves the addresses of a state's members and the links to them, if they have changed. Call it from one goroutine.
func (p *Peers) Remember(view *state.State) {
	p.mu.Lock()
	same := len(p.saved) == len(view.Nodes) && !slices.ContainsFunc(p.saved, func(at storage.Peer) bool {
		n := view.Nodes[at.Name]
		return n == nil || n.Gossip != at.Gossip || n.Address != at.Address
	})
	p.mu.Unlock()
	links := p.Gossip.Links.Saved()
	if same && maps.EqualFunc(links, p.savedLinks, slices.Equal) {
		return
	}
	var peers []storage.Peer
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		n := view.Nodes[name]
		peers = append(peers, storage.Peer{Name: name, Gossip: n.Gossip, Address: n.Address})
	}
	err := p.Dir.ChangeIdentity(func(id *storage.Identity) {
		id.Peers = peers
		id.Links = links
		id.Listen = p.Listen.String()
	})
	if err != nil {
		p.Log.Warn("cannot save the members' addresses", "error", err)
		return
	}
	p.savedLinks = links
	p.mu.Lock()
	defer p.mu.Unlock()
	p.saved = peers
}

// ProbeLinks keeps the links to the other members up to date until ctx ends.
func (p *Peers) ProbeLinks(ctx context.Context) error {
	p.Gossip.Links.run(ctx, p.members)
	return nil
}

// members returns every address that this node may send to. Those in the state come first, and only they have names once the state
// is known.
func (p *Peers) members() (members []link.Member) {
	add := func(name, gossip, cluster string) {
		m := link.Member{Name: name}
		m.Gossip, _ = netip.ParseAddrPort(gossip) // An invalid address is skipped below.
		m.Cluster, _ = netip.ParseAddrPort(cluster)
		if m.Gossip.IsValid() && m.Cluster.IsValid() && !slices.Contains(p.Gossip.Links.own.Gossip, m.Gossip) {
			members = append(members, m)
		}
	}
	nodes := p.Raft.View().Nodes
	for name, n := range nodes {
		if name != p.Self.Name {
			add(name, n.Gossip, n.Address)
		}
	}
	for _, peer := range p.List() {
		if nodes[peer.Name] != nil {
			peer.Name = ""
		}
		add(peer.Name, peer.Gossip, peer.Address)
	}
	for _, peer := range p.Gossip.Members() {
		if peer.State == Alive {
			add("", peer.Addr, peer.Meta.Address)
		}
	}
	return members
}

// SelfMoved reports whether this node was a member at a different address. Raft cannot reach it then, so it has to
// contact a member.
func (p *Peers) SelfMoved() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.saved, func(at storage.Peer) bool {
		return at.Name == p.Self.Name && (at.Gossip != p.Self.Gossip || at.Address != p.Self.Address)
	})
}

// Send sends a datagram to a member. It may get lost.
func (p *Peers) Send(to string, message wire.Message) {
	if n := p.Raft.View().Nodes[to]; n != nil {
		p.send(n, wire.Marshal(message))
	}
}

// SendRenewal is like Send, but also reaches a voter that only gossip knows. A node that cannot follow the log learns the names
// of new voters from the old ones, and may need them for a quorum.
//
// A wrong address is harmless, because a voter grants only if its own log has the request's configuration. Responses must go
// through Send, which sends nothing to a removed node.
func (p *Peers) SendRenewal(voter string, renewal wire.Renewal) {
	data := wire.Marshal(renewal)
	if n := p.Raft.View().Nodes[voter]; n != nil {
		p.send(n, data)
		return
	}
	// Gossip may be wrong about a failure, so the last known address counts.
	if found, _ := p.Gossip.Find(voter); found.Addr != "" {
		p.sendToAddress(voter, found.Addr, data)
	}
}

// SendTo sends a datagram to several members.
func (p *Peers) SendTo(names []string, message wire.Message) {
	data := wire.Marshal(message)
	if len(data) > wire.MaxDatagram {
		return // Raft or the next report has the same information
	}
	nodes := p.Raft.View().Nodes
	for _, name := range names {
		if n := nodes[name]; n != nil {
			p.send(n, data)
		}
	}
}

// SendToSaved sends a datagram to the members in [Peers.List], for a node that has no state yet.
func (p *Peers) SendToSaved(message wire.Message) {
	data := wire.Marshal(message)
	for _, peer := range p.List() {
		p.sendToAddress(peer.Name, peer.Gossip, data)
	}
}

// send sends to the address in the state, and also to the gossiped one if that differs, because the cluster may need
// this very member's vote to record its new address. Duplicates are harmless.
func (p *Peers) send(to *state.Node, data []byte) {
	p.sendToAddress(to.Name, to.Gossip, data)
	if now, alive := p.Gossip.Find(to.Name); alive && now.Addr != to.Gossip && now.Meta.DataDirID == to.DataDirID {
		p.sendToAddress(to.Name, now.Addr, data)
	}
}

// sendToAddress sends a datagram to one address of a member. A failure is only logged, because any datagram may get lost.
func (p *Peers) sendToAddress(name, address string, data []byte) {
	if err := p.Gossip.Send(address, data); err != nil {
		p.Log.Debug("send a datagram", "to", name, "address", address, "error", err)
	}
}
