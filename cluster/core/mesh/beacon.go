package mesh

import "net/netip"

// broadcast is the IPv4 limited broadcast address. IPv6 has no equivalent.
var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// BroadcastAddress announces this node's address to the members on the local network, which receive it in Hints.
//
// It lets members find each other when all known addresses have become invalid, for example after a DHCP server
// assigned new ones. Like every datagram it is encrypted and accepted only once, so a replay can at most make members
// try an old address.
func (g *Gossip) BroadcastAddress() error {
	t := g.transport
	if t.broadcasts == nil {
		return nil
	}
	to := netip.AddrPortFrom(broadcast, uint16(t.sockets.port))
	// Every host on the link receives a broadcast, so it must not reveal the tag.
	return t.sockets.udp[t.links.listen[0]].Socket.Send(t.sealer.seal([]byte(t.advertised.String())), to)
}

// receiveBroadcasts turns received broadcasts into hints.
func (g *Gossip) receiveBroadcasts(datagrams [][]byte) {
	for _, data := range datagrams {
		if at, err := netip.ParseAddrPort(string(data)); err == nil && at != g.transport.advertised {
			g.Hint(at.String())
		}
	}
}

// maxHints is the capacity of Hints.
const maxHints = 16

// Hint adds an address to Hints, or drops it if the queue is full.
func (g *Gossip) Hint(address string) {
	select {
	case g.Hints <- address:
	default: // an isolated member keeps broadcasting
	}
}
