package doctor

import (
	"context"
	"fmt"
	"net"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// packet is the first packet of a connection or request from a peer, or a part of the exchange that resets a client.
type packet struct {
	what     string
	protocol byte
	port     uint16
	ipv6     bool
	link     *net.Interface // through which it passes; nil: unknown

	isReset    bool   // it belongs to an established connection, but has no socket
	sourcePort uint16 // 0: unknown, as for port
}

// checkFirewall evaluates the nftables ruleset, which includes the rules of iptables-nft, to see whether it drops
// packets from other nodes. It reports only definite drops, and assumes that a rule it does not understand may accept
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
		isInput := c.Hooknum != nil && *c.Hooknum == *nftables.ChainHookInput
		if !isInput || c.Table.Family == nftables.TableFamilyARP {
			continue
		}
		table := rulesetOf(conn, c.Table, chains)
		for _, p := range packets {
			if !familyMatches(c.Table.Family, p.ipv6) || !table.drops(c, p) {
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

// allowCommand returns a command that makes the chain accept the packet from one peer. The operator fills in the
// peer's address.
func (p packet) allowCommand(c *nftables.Chain, table ruleset) string {
	const perPeer = "; run it with each peer's address for PEER"
	protocol := map[byte]string{unix.IPPROTO_UDP: "udp", unix.IPPROTO_TCP: "tcp"}[p.protocol]
	match := fmt.Sprintf("%s dport %d", protocol, p.port)
	richMatch := fmt.Sprintf("port port=%d protocol=%s", p.port, protocol)
	if p.port == 0 {
		match = "meta l4proto vrrp"
		richMatch = "protocol value=vrrp"
	}
	richSource := "family=ipv4 source address=PEER"
	if p.ipv6 {
		richSource = "family=ipv6 source address=PEER"
	}
	_, usesUFW := table.rules[map[bool]string{false: "ufw-user-input", true: "ufw6-user-input"}[p.ipv6]] // The chain may be empty.
	switch {
	case c.Table.Name == "firewalld": // It recreates the table from its own configuration.
		return fmt.Sprintf("firewall-cmd --permanent --add-rich-rule='rule %s %s accept' && firewall-cmd --reload%s, "+
			"and with --zone if the interface is not in the default zone", richSource, richMatch, perPeer)
	case usesUFW && p.port != 0:
		return fmt.Sprintf("ufw allow from PEER to any port %d%s", p.port, perPeer)
	case belongsToIptables(c):
		ports := fmt.Sprintf("-p %s --dport %d", protocol, p.port)
		if p.port == 0 {
			ports = "-p vrrp"
		}
		return fmt.Sprintf("%s -s PEER %s -j ACCEPT%s, and add the rules to the firewall's configuration", insertCommand(c), ports, perPeer)
	}
	return fmt.Sprintf("%s %s saddr PEER %s accept%s, and add the rules to the firewall's configuration, such as /etc/nftables.conf",
		insertCommand(c), ipKeyword(p.ipv6), match, perPeer)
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

// packets returns the packets that other nodes and routers send to this one.
func (h Host) packets() []packet {
	const protocolVRRP = 112
	var all []packet
	for _, listen := range h.File.Listen {
		fromNodes := func(what string, protocol byte, port int) packet {
			p := packet{protocol: protocol, port: uint16(port), ipv6: listen.Is6(), link: linkOf(listen)}
			if protocol == unix.IPPROTO_UDP {
				p.sourcePort = p.port // Nodes normally use the same one.
			}
			p.what = fmt.Sprintf("%s port %d from other nodes", what, port)
			if len(h.File.Listen) > 1 {
				p.what += " at " + listen.String()
			}
			return p
		}
		all = append(all,
			fromNodes("datagrams to UDP", unix.IPPROTO_UDP, h.File.GossipPort),
			fromNodes("connections to TCP", unix.IPPROTO_TCP, h.File.GossipPort),
			fromNodes("connections to TCP", unix.IPPROTO_TCP, h.File.ClusterPort))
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
