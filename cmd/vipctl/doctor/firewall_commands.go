package doctor

import (
	"fmt"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// allowCommand returns a command that makes the chain accept the packet for one peer, and what else the operator has to do.
func (p packet) allowCommand(c *nftables.Chain, table ruleset) string {
	peer, perPeer := "PEER", "; run it with each peer's address for PEER"
	if p.peer.IsValid() {
		peer, perPeer = p.peer.WithZone("").String(), ""
	}
	_, usesUFW := table.rules[map[bool]string{false: "ufw-user-input", true: "ufw6-user-input"}[p.ipv6]] // The chain may be empty.
	switch {
	case c.Table.Name == "firewalld" && !p.isOutgoing: // It recreates the table from its own configuration.
		return p.firewalldCommand(peer) + perPeer + ", and add --zone if the interface is not in the default zone"
	case usesUFW && p.port != 0 && !p.isReply:
		return p.ufwCommand(peer) + perPeer
	case belongsToIptables(c):
		return p.iptablesCommand(c, peer) + perPeer + ", and add the rules to the firewall's configuration"
	}
	return p.nftCommand(c, peer) + perPeer + ", and add the rules to the firewall's configuration, such as /etc/nftables.conf"
}

func (p packet) firewalldCommand(peer string) string {
	family, match := "ipv4", "protocol value=vrrp"
	if p.ipv6 {
		family = "ipv6"
	}
	if p.port != 0 {
		match = fmt.Sprintf("port port=%d protocol=%s", p.port, p.transport())
	}
	return fmt.Sprintf("firewall-cmd --permanent --add-rich-rule='rule family=%s source address=%s %s accept' && firewall-cmd --reload",
		family, peer, match)
}

func (p packet) ufwCommand(peer string) string {
	if p.isOutgoing {
		return fmt.Sprintf("ufw allow out to %s port %d", peer, p.port)
	}
	return fmt.Sprintf("ufw allow from %s to any port %d", peer, p.port)
}

func (p packet) iptablesCommand(c *nftables.Chain, peer string) string {
	match := "vrrp"
	if p.port != 0 {
		match = p.transport() + " --" + p.serverPort()
	}
	return fmt.Sprintf("%s -%s %s -p %s -j ACCEPT", insertCommand(c), p.peerSide(), peer, match)
}

func (p packet) nftCommand(c *nftables.Chain, peer string) string {
	match := "meta l4proto vrrp"
	if p.port != 0 {
		match = p.transport() + " " + p.serverPort()
	}
	return fmt.Sprintf("%s %s %saddr %s %s accept", insertCommand(c), ipKeyword(p.ipv6), p.peerSide(), peer, match)
}

func (p packet) transport() string {
	return map[byte]string{unix.IPPROTO_UDP: "udp", unix.IPPROTO_TCP: "tcp"}[p.protocol]
}

func (p packet) serverPort() string {
	if p.isReply {
		return fmt.Sprintf("sport %d", p.sourcePort)
	}
	return fmt.Sprintf("dport %d", p.port)
}

// peerSide returns "s" if the peer is the source of the packet, and "d" if it is the destination, as in `-s` and `daddr`.
func (p packet) peerSide() string {
	if p.isOutgoing {
		return "d"
	}
	return "s"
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
