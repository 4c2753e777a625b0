package doctor

import (
	"context"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// unusedPort is a port that no rule names, like that of a client.
const unusedPort = 4

// The flags of a TCP header.
const (
	tcpFlagsOffset = 13
	flagRST        = 0x04
	flagACK        = 0x10
)

// checkResets finds the chains that keep this host from resetting the previous holder's TCP connections.
func (h Host) checkResets(context.Context) (found []Finding) {
	conn, err := nftables.New()
	if err != nil || h.Spec == nil {
		return nil
	}
	chains, _ := conn.ListChains() // The kernel check reports an error.
	var servicePort uint16
	if slices.ContainsFunc(chains, isNAT) {
		servicePort = unusedPort // The exchange has the port that the client uses, but a rule for the service names the one after NAT.
	}
	for _, c := range chains {
		reset := packet{protocol: unix.IPPROTO_TCP, isReset: true}
		switch {
		case c.Hooknum == nil:
			continue
		case *c.Hooknum == *nftables.ChainHookOutput:
			reset.sourcePort, reset.port, reset.tcpFlags = servicePort, unusedPort, flagRST
		case *c.Hooknum == *nftables.ChainHookInput:
			reset.sourcePort, reset.port, reset.tcpFlags = unusedPort, servicePort, flagACK
		default:
			continue
		}
		table := rulesetOf(conn, c.Table, chains)
		for ip, link := range h.resetAddresses() {
			reset.ipv6, reset.link = ip.Is6(), link
			if familyMatches(c.Table.Family, ip.Is6()) && table.drops(c, reset) {
				found = append(found, Finding{
					Severity: Warning,
					About:    "firewall",
					Text:     fmt.Sprintf("%s can keep vipd from resetting the clients of %s, which would hang after a failover", nameOf(c), ip),
					Remedy:   acceptEstablished(c, ip) + ", and add the rule to the firewall's configuration",
				})
			}
		}
	}
	return found
}

// resetAddresses iterates over the virtual IPs whose connections are reset, with their interfaces. A missing interface is nil.
func (h Host) resetAddresses() iter.Seq2[netip.Addr, *net.Interface] {
	return func(yield func(netip.Addr, *net.Interface) bool) {
		links := map[string]*net.Interface{}
		all, _ := net.Interfaces()
		for _, link := range all {
			links[link.Name] = &link
		}
		for _, g := range h.Spec.Groups {
			for _, a := range g.Addresses {
				if g.ResetsConnections() && !yield(a.Prefix.Addr(), links[a.Interface]) {
					return
				}
			}
		}
	}
}

// acceptEstablished returns a command that makes a chain accept the established connections of an address.
func acceptEstablished(c *nftables.Chain, ip netip.Addr) string {
	end := "s"
	if *c.Hooknum == *nftables.ChainHookInput {
		end = "d"
	}
	if belongsToIptables(c) {
		return fmt.Sprintf("%s -%s %s -m conntrack --ctstate ESTABLISHED -j ACCEPT", insertCommand(c), end, ip)
	}
	return fmt.Sprintf("%s %s %saddr %s ct state established accept", insertCommand(c), ipKeyword(ip.Is6()), end, ip)
}

func isNAT(c *nftables.Chain) bool { return c.Type == nftables.ChainTypeNAT }
