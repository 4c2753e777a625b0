package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// checkResets finds the output chains that keep this host from resetting the previous holder's TCP connections.
func (h Host) checkResets(context.Context) (found []Finding) {
	conn, err := nftables.New()
	if err != nil || h.Spec == nil {
		return nil
	}
	chains, _ := conn.ListChains() // The kernel check reports an error.
	for _, c := range chains {
		if c.Hooknum == nil || *c.Hooknum != *nftables.ChainHookOutput || c.Table.Family == nftables.TableFamilyARP {
			continue
		}
		table := rulesetOf(conn, c.Table, chains)
		for _, g := range h.Spec.Groups {
			for _, a := range g.Addresses {
				ip := a.Prefix.Addr()
				reset := packet{protocol: unix.IPPROTO_TCP, ipv6: ip.Is6(), isReset: true}
				reset.link, _ = net.InterfaceByName(a.Interface) // A missing interface is reported elsewhere.
				if slices.ContainsFunc(chains, isNAT) {
					// A reset has the port that the client uses. A rule for the service names the one after NAT.
					reset.sourcePort = unusedPort
				}
				if !g.ResetsConnections() || !familyMatches(c.Table.Family, ip.Is6()) || !table.drops(c, reset) {
					continue
				}
				found = append(found, Finding{
					Severity: Warning,
					About:    "firewall",
					Text:     fmt.Sprintf("%s can drop TCP resets from %s, so waiting clients would hang after a failover", nameOf(c), ip),
					Remedy: fmt.Sprintf("%s %s saddr %s ct state established accept, and add the rule to the firewall's configuration",
						insertCommand(c), ipKeyword(ip.Is6()), ip),
				})
			}
		}
	}
	return found
}

// unusedPort is a port that no service has.
const unusedPort = 4

func isNAT(c *nftables.Chain) bool { return c.Type == nftables.ChainTypeNAT }
