package mesh

import (
	"crypto/rand"
	"net/netip"
	"slices"

	"vipd/cluster/core/wire"
	"vipd/cluster/platform"
)

// SealInAdvance returns a datagram for each IP link to a member, which another process can send without knowing the cluster's keys.
func (p *Peers) SealInAdvance(to string, message wire.Message) []platform.Datagram {
	n := p.Raft.View().Nodes[to]
	if n == nil {
		return nil
	}
	address, err := netip.ParseAddrPort(n.Gossip)
	if err != nil {
		return nil
	}
	return p.Gossip.Links.sealInAdvance(wire.Marshal(message), address)
}

// sealInAdvance uses a salt of its own. With this process's, the datagram would soon fall behind the receiver's replay window.
func (l *Links) sealInAdvance(data []byte, to netip.AddrPort) (datagrams []platform.Datagram) {
	var once sealer
	rand.Read(once.salt[:])
	once.ciphers.Store(l.sealer.ciphers.Load())
	packet := once.seal(data)
	for _, choice := range l.choices(to) {
		if socket := l.sockets.udp[choice.Local]; socket != nil {
			tagged := slices.Concat(socket.tag.Load()[:], packet)
			datagrams = append(datagrams, platform.Datagram{From: choice.Local, To: choice.Remote, Payload: tagged})
		}
	}
	return datagrams
}
