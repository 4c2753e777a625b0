package status

import (
	"fmt"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
)

const noProber = "no other node is available to probe it"

// judgeReachability applies what the other nodes found when they probed the group's addresses.
func (c *cluster) judgeReachability(g *group) {
	verdict := c.Probes[g.spec.Name]
	for _, address := range g.spec.Addresses {
		if problem := c.report(g.holder).Interfaces[address.Interface]; problem != "" {
			g.add(condition.GroupUnreachable, g.holder+" has it, but "+problem, time.Time{})
			return
		}
		if c.report(g.holder).IsolatedOn[address.Interface] > 0 {
			g.add(condition.GroupUnreachable, g.holder+" is cut off from the network on "+address.Interface, time.Time{})
			return
		}
	}
	switch {
	case verdict != nil && verdict.Holder == g.holder:
		c.judgeFailedProbes(g, verdict)
	case len(g.service.SuccessfulClients) > 0:
		// That is better evidence than a probe.
	case g.spec.Attach != nil:
		// The attach script confirms that the provider's network routes the addresses to the holder.
	case !g.spec.Probe:
		g.add(condition.GroupNotProbed, "", time.Time{})
	default:
		for _, address := range g.spec.Addresses {
			probing := c.probingOf(address.Interface, g.holder)
			if peer := probing.sharesMAC; peer != "" {
				detail := fmt.Sprintf("%s and %s share a MAC address on %s, so the standby must not send there", g.holder, peer, address.Interface)
				g.add(condition.GroupNotProbed, detail, time.Time{})
				return
			}
			if !probing.hasProber {
				detail := noProber + " on " + address.Interface
				if _, failedBefore := c.report(g.holder).Blackholed[g.spec.Name]; failedBefore {
					detail += ", and it was unreachable when it was last probed there"
				}
				g.add(condition.GroupUnverified, detail, time.Time{})
				return
			}
		}
	}
}

// probing says whether the addresses of a holder can be probed on an interface.
type probing struct {
	sharesMAC string // another node with the holder's MAC address, if any
	hasProber bool
}

// probingOf remembers its results, because finding one takes a pass over all nodes, and many groups share a holder and an interface.
func (c *cluster) probingOf(iface, holder string) probing {
	key := [2]string{iface, holder}
	known, isKnown := c.knownProbing[key]
	if !isKnown {
		known = probing{c.sharesMAC(iface, holder), c.assumesProbers || c.hasProber(iface, holder)}
		c.knownProbing[key] = known
	}
	return known
}

// sharesMAC returns another node that has the holder's MAC address on an interface, or "".
func (c *cluster) sharesMAC(iface, holder string) string {
	mac := c.report(holder).InterfaceMACs[iface]
	for _, node := range c.nodeNames {
		if mac != "" && node != holder && c.report(node).InterfaceMACs[iface] == mac {
			return node
		}
	}
	return ""
}

// hasProber reports whether a node other than the holder is able to send probes on an interface.
func (c *cluster) hasProber(iface, holder string) bool {
	reports := c.currentReports()
	isAware := func(node string) bool { return !health.MayBeUnaware(reports[node], holder) }
	return slices.ContainsFunc(health.Probers(c.State, reports, iface, holder), isAware)
}

func (c *cluster) judgeFailedProbes(g *group, verdict *health.ProbeVerdict) {
	probes := fmt.Sprintf("probes of %s on %s from %s",
		verdict.Address.Prefix.Addr(), verdict.Address.Interface, condition.Enumerate(verdict.FailedProbers))
	since := verdict.Since.UTC()
	switch {
	case verdict.Result == health.PingsDropped:
		g.add(condition.PingsDropped, probes+" get a reply to ARP or neighbour discovery only", since)
	case len(verdict.SuccessfulProbers) > 0:
		others := condition.Enumerate(verdict.SuccessfulProbers)
		g.add(condition.GroupPartlyReachable, probes+" fail, while those from "+others+" succeed", since)
	case verdict.Result == health.OtherHost:
		// Which host a client reaches depends on which reply it has cached.
		g.add(condition.AddressConflict, probes+" get replies from "+verdict.By+", which is not a member of the cluster", since)
	case verdict.Result == health.HolderUnreachable:
		g.add(condition.GroupUnverified, probes+" fail, and "+g.holder+" itself is unreachable on that network, or the link loses frames", since)
	default:
		code := condition.GroupUnreachable
		if g.spec.VRRP != nil && g.spec.VRRP.VirtualMAC {
			code = condition.VirtualMACBlocked
		}
		detail := probes + " fail, although " + g.holder + " itself is reachable"
		if len(verdict.BlackholedOn) > 0 {
			detail += "; they also failed while the group was on " + condition.Enumerate(verdict.BlackholedOn)
		}
		g.add(code, detail, since)
	}
}
