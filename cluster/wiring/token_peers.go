package wiring

import (
	"vipd/cluster/core/trust"
	"vipd/storage"
)

// TokenPeers returns the members that a token lists, beginning with this node. Witnesses cannot redeem tokens.
func (m *Member) TokenPeers() []storage.Peer {
	view := m.View()
	peers := []storage.Peer{{Gossip: m.Options.GossipAddress(), Address: m.Options.ClusterAddress()}}
	for _, peer := range m.Peers.List() {
		if len(peers) < trust.MaxTokenPeers && !view.Nodes[peer.Name].IsWitness() {
			peers = append(peers, storage.Peer{Gossip: peer.Gossip, Address: peer.Address})
		}
	}
	return peers
}
