package doctor

import (
	"context"
	"fmt"
	"net"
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
}

// checkFirewall evaluates the nftables ruleset, which includes the rules of iptables-nft, to see whether it drops
// packets between the nodes. It reports only definite drops, and assumes that a rule it does not understand may accept
// the packet.
func (h Host) checkFirewall(context.Context) []Finding {
	conn, err := nftables.New()
	if err != nil || len(h.File.Listen) == 0 {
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
			if p.isOutgoing != isOutput || !familyMatches(c.Table.Family, p.ipv6) || !table.drops(c, p) {
				continue
			}
			found = append(found, Finding{
				Severity: Problem,
				About:    "firewall",
				Text:     nameOf(c) + " drops " + p.what,
				Remedy:   p.allowCommand(c, table),
			})
		}
	}
	return found
}

// allowCommand returns a command that makes the chain accept the packet for one peer. The operator fills in the
// peer's address.
func (p packet) allowCommand(c *nftables.Chain, table ruleset) string {
	const perPeer = "; run it with each peer's address for PEER"
	protocol := map[byte]string{unix.IPPROTO_UDP: "udp", unix.IPPROTO_TCP: "tcp"}[p.protocol]
	peer, ufwPeer := "s", "from PEER to any"
	if p.isOutgoing {
		peer, ufwPeer = "d", "out to PEER"
	}
	var match, iptablesMatch string
	richMatch := fmt.Sprintf("port port=%d protocol=%s", p.port, protocol)
	switch {
	case p.isReply:
		match, iptablesMatch = fmt.Sprintf("tcp sport %d", p.sourcePort), fmt.Sprintf("-p tcp --sport %d", p.sourcePort)
	case p.port != 0:
		match, iptablesMatch = fmt.Sprintf("%s dport %d", protocol, p.port), fmt.Sprintf("-p %s --dport %d", protocol, p.port)
	default:
		match, iptablesMatch, richMatch = "meta l4proto vrrp", "-p vrrp", "protocol value=vrrp"
	}
	richSource := "family=ipv4 source address=PEER"
	if p.ipv6 {
		richSource = "family=ipv6 source address=PEER"
	}
	_, usesUFW := table.rules[map[bool]string{false: "ufw-user-input", true: "ufw6-user-input"}[p.ipv6]] // The chain may be empty.
	switch {
	case c.Table.Name == "firewalld" && !p.isOutgoing: // It recreates the table from its own configuration.
		return fmt.Sprintf("firewall-cmd --permanent --add-rich-rule='rule %s %s accept' && firewall-cmd --reload%s, "+
			"and with --zone if the interface is not in the default zone", richSource, richMatch, perPeer)
	case usesUFW && p.port != 0 && !p.isReply:
		return fmt.Sprintf("ufw allow %s port %d%s", ufwPeer, p.port, perPeer)
	case belongsToIptables(c):
		return fmt.Sprintf("%s -%s PEER %s -j ACCEPT%s, and add the rules to the firewall's configuration",
			insertCommand(c), peer, iptablesMatch, perPeer)
	}
	return fmt.Sprintf("%s %s %saddr PEER %s accept%s, and add the rules to the firewall's configuration, such as /etc/nftables.conf",
		insertCommand(c), ipKeyword(p.ipv6), peer, match, perPeer)
}

func nameOf(c *nftables.Chain) string {
	return fmt.Sprintf("chain %s of table %s", c.Name, c.Table.Name)
}

// belongsToIptables reports whether a base chain is one of iptables-nft, which refuses a table with rules that nft has written.
func belongsToIptables(c *nftables.Chain) bool {
	return c.Table.Family != nftables.TableFamilyINet && (c.Name == "INPUT" || c.Name == "OUTPUT")
}

// insertCommand returns the beginning of a command that puts a rule first in a chain.
func insertCommand(c *nftables.Chain) string {
	if belongsToIptables(c) {
		return fmt.Sprintf("%stables -t %s -I %s", ipKeyword(c.Table.Family == nftables.TableFamilyIPv6), c.Table.Name, c.Name)
	}
	families := map[nftables.TableFamily]string{
		nftables.TableFamilyIPv4: "ip",
		nftables.TableFamilyIPv6: "ip6",
		nftables.TableFamilyINet: "inet",
	}
	return fmt.Sprintf("nft insert rule %s %s %s", families[c.Table.Family], c.Table.Name, c.Name)
}

func ipKeyword(ipv6 bool) string {
	if ipv6 {
		return "ip6"
	}
	return "ip"
}

// packets returns the packets that this node exchanges with the others, and those that it gets from routers.
func (h Host) packets() []packet {
	const protocolVRRP = 112
	var all []packet
	gossip, cluster := uint16(h.File.GossipPort), uint16(h.File.ClusterPort)
	for _, listen := range h.File.Listen {
		var at string
		if len(h.File.Listen) > 1 {
			at = " at " + listen.String()
		}
		link := linkOf(listen)
		add := func(p packet, what string, port uint16) {
			p.ipv6, p.link = listen.Is6(), link
			for _, direction := range []string{"from", "to"} {
				p.isOutgoing, p.what = direction == "to", fmt.Sprintf("%s port %d %s other nodes%s", what, port, direction, at)
				all = append(all, p)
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
