package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// packet is a packet between this node and a peer, or a part of the exchange that resets a client.
type packet struct {
	what     string
	protocol byte
	port     uint16
	ipv6     bool
	link     *net.Interface // through which it passes; nil: unknown

	isOutgoing bool
	isReply    bool   // it comes from the port of a connection's server
	isReset    bool   // it belongs to an established connection, but has no socket
	sourcePort uint16 // 0: unknown, as for port
	tcpFlags   byte   // 0: unknown

	own, peer netip.Addr // the addresses of the two ends, if the peer is known
	perPeer   []packet   // if it is not, the same packet for each peer
}

// checkFirewall evaluates the nftables ruleset, which includes the rules of iptables-nft, to see whether it drops
// packets between the nodes. It reports only definite drops, and assumes that a rule it does not understand may accept
// the packet.
func (h Host) checkFirewall(context.Context) []Finding {
	if len(h.File.Listen) == 0 {
		return []Finding{{
			Severity: Note,
			About:    "firewall",
			Text:     "the firewall was not checked, because this node's address is unknown",
			Remedy:   "name the daemon's node file with --config, and set listen there",
		}}
	}
	conn, err := nftables.New()
	if err != nil {
		return nil
	}
	return droppedPackets(conn, h.packets())
}

// droppedPackets returns a finding for each packet that is definitely dropped.
func droppedPackets(conn *nftables.Conn, packets []packet) (found []Finding) {
	chains, err := conn.ListChains()
	if err != nil {
		return nil // The kernel check reports why.
	}
	for _, c := range chains {
		if c.Hooknum == nil || !slices.Contains([]nftables.ChainHook{*nftables.ChainHookInput, *nftables.ChainHookOutput}, *c.Hooknum) {
			continue
		}
		isOutput := *c.Hooknum == *nftables.ChainHookOutput
		table := rulesetOf(conn, c.Table, chains)
		for _, p := range packets {
			if p.isOutgoing == isOutput && familyMatches(c.Table.Family, p.ipv6) {
				found = append(found, table.findDrops(c, p)...)
			}
		}
	}
	return found
}

// findDrops returns one finding if a chain drops a packet whatever the peer, and otherwise one for each peer that it shuts out.
func (r ruleset) findDrops(c *nftables.Chain, p packet) (found []Finding) {
	if r.drops(c, p) {
		return []Finding{{Severity: Problem, About: "firewall", Text: nameOf(c) + " drops " + p.what, Remedy: p.allowCommand(c, r)}}
	}
	for _, one := range p.perPeer {
		found = append(found, r.findDrops(c, one)...)
	}
	return found
}

func nameOf(c *nftables.Chain) string {
	return fmt.Sprintf("chain %s of table %s", c.Name, c.Table.Name)
}

// packets returns the packets that this node exchanges with the others, and those that it gets from routers.
func (h Host) packets() []packet {
	const protocolVRRP = 112
	var all []packet
	gossip, cluster := uint16(h.File.GossipPort), uint16(h.File.ClusterPort)
	ends := h.peerEnds()
	for _, listen := range h.File.Listen {
		var at string
		if len(h.File.Listen) > 1 {
			at = " on the link of " + listen.String()
		}
		link := linkOf(listen)
		add := func(p packet, what string, port uint16) {
			p.ipv6, p.link = listen.Is6(), link
			for _, direction := range []string{"from", "to"} {
				describe := func(peer string) string { return fmt.Sprintf("%s port %d %s %s%s", what, port, direction, peer, at) }
				p.isOutgoing, p.what = direction == "to", describe("other nodes")
				all = append(all, p.withPeers(listen, ends, describe))
			}
		}
		add(packet{protocol: unix.IPPROTO_UDP, port: gossip, sourcePort: gossip}, "datagrams to UDP", gossip) // Nodes normally use the same port.
		for _, port := range []uint16{gossip, cluster} {
			add(packet{protocol: unix.IPPROTO_TCP, port: port}, "connections to TCP", port)
			add(packet{protocol: unix.IPPROTO_TCP, sourcePort: port, port: unusedPort, isReply: true}, "replies of TCP", port)
		}
	}
	if h.Spec == nil {
		return all
	}
	for _, g := range h.Spec.Groups {
		if g.VRRP != nil && len(g.Addresses) > 0 {
			link, _ := net.InterfaceByName(g.Addresses[0].Interface) // Another check reports a missing one.
			return append(all, packet{
				what:     "VRRP advertisements from other routers",
				protocol: protocolVRRP,
				link:     link,
				ipv6:     g.Addresses[0].Prefix.Addr().Is6(),
			})
		}
	}
	return all
}

// withPeers fills in perPeer with the peers that this node reaches from one of its addresses.
func (p packet) withPeers(own netip.Addr, ends []peer, describe func(peer string) string) packet {
	one := p
	for _, n := range ends {
		if n.from == own {
			one.own, one.peer, one.what = own, n.addr.Addr(), describe(n.name)
			p.perPeer = append(p.perPeer, one)
		}
	}
	return p
}

// familyMatches reports whether a table of the given family sees packets of an IP version.
func familyMatches(family nftables.TableFamily, ipv6 bool) bool {
	switch family {
	case nftables.TableFamilyIPv4:
		return !ipv6
	case nftables.TableFamilyIPv6:
		return ipv6
	}
	return family == nftables.TableFamilyINet
}
