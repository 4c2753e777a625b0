package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink"

	"vipd/vip/fence"
)

// checkUnfenced finds the paths on which this host could serve a virtual IP without a lease. docs/design.md lists them
// under "When split brain is possible".
func (h Host) checkUnfenced(context.Context) []Finding {
	virtual := h.virtualIPs()
	if len(virtual) == 0 {
		return nil
	}
	isVirtual := func(ip netip.Addr) bool {
		return slices.ContainsFunc(virtual, func(u virtualIP) bool { return u.prefix.Addr() == ip })
	}
	return slices.Concat(unfencedRules(isVirtual), proxiedAddresses(isVirtual), xdpPrograms(virtual))
}

func unfenced(text, remedy string) Finding {
	return Finding{Severity: Warning, About: "fence", Text: text + ", which can cause split brain", Remedy: remedy}
}

// unfencedRules examines the nftables ruleset, which includes the rules of iptables-nft. It sees the addresses that a
// rule names, but not those in sets and maps.
func unfencedRules(isVirtual func(netip.Addr) bool) (found []Finding) {
	conn, err := nftables.New()
	if err != nil {
		return nil // The kernel check reports why.
	}
	chains, _ := conn.ListChains()
	usesNAT := slices.ContainsFunc(chains, func(c *nftables.Chain) bool { return c.Type == nftables.ChainTypeNAT })
	for _, c := range chains {
		where := fmt.Sprintf("chain %s of table %s", c.Name, c.Table.Name)
		rules, _ := conn.GetRules(c.Table, c) // A chain that was just deleted has no rules.
		for _, rule := range rules {
			r := summarize(rule.Exprs, isVirtual)
			switch {
			case r.offloads && usesNAT:
				found = append(found, unfenced(where+" offloads connections to a flowtable, where they bypass the fence",
					"exclude translated connections: add `ct status & (snat | dnat) == 0` before `flow add`"))
			case r.classifies && runsBesideNAT(c):
				found = append(found, unfenced(where+" classifies packets at the priority of NAT, and so confuses the fence",
					"move the rule to a chain with the priority `mangle`"))
			case r.target.IsValid() && r.rewrites:
				found = append(found, unfenced(fmt.Sprintf("%s writes %s into packets without NAT", where, r.target),
					"use `snat` or `dnat` instead"))
			case r.target.IsValid() && r.matched.IsValid() && r.matched != r.target:
				found = append(found, unfenced(
					fmt.Sprintf("%s translates the virtual IP %s to the virtual IP %s", where, r.matched, r.target),
					"translate to a fixed address, or manage the two addresses with separate clusters"))
			}
		}
	}
	return found
}

// runsBesideNAT reports whether another program's base chain runs between the fence's chains before and after NAT.
func runsBesideNAT(c *nftables.Chain) bool {
	if c.Priority == nil || c.Table.Name == fence.Name {
		return false
	}
	distance := func(to int32) int32 { return max(int32(*c.Priority)-to, to-int32(*c.Priority)) }
	return min(distance(-100), distance(100)) <= 3
}

// ruleSummary says what a rule does with virtual IPs.
type ruleSummary struct {
	matched    netip.Addr // a virtual IP that the rule compares with
	target     netip.Addr // a virtual IP that the rule puts into packets
	rewrites   bool       // the rule changes the IP header itself
	classifies bool       // the rule sets the packet's priority
	offloads   bool       // the rule adds connections to a flowtable, whether or not they are translated
}

func summarize(exprs []expr.Any, isVirtual func(netip.Addr) bool) (r ruleSummary) {
	note := func(field *netip.Addr, value []byte) {
		if ip, ok := netip.AddrFromSlice(value); ok && isVirtual(ip.Unmap()) {
			*field = ip.Unmap()
		}
	}
	testsStatus := false
	for _, e := range exprs {
		switch e := e.(type) {
		case *expr.Cmp:
			if e.Op == expr.CmpOpEq {
				note(&r.matched, e.Data)
			}
		case *expr.Immediate:
			note(&r.target, e.Data)
		case *expr.Target: // SNAT or DNAT of iptables
			if nat, ok := e.Info.(*xt.NatRange2); ok {
				note(&r.target, nat.MinIP)
			}
			if nat, ok := e.Info.(*xt.NatRange); ok {
				note(&r.target, nat.MinIP)
			}
		case *expr.Payload:
			r.rewrites = r.rewrites || e.OperationType == expr.PayloadWrite
		case *expr.Meta:
			r.classifies = r.classifies || (e.SourceRegister && e.Key == expr.MetaKeyPRIORITY)
		case *expr.Ct:
			testsStatus = testsStatus || e.Key == expr.CtKeySTATUS
		case *expr.FlowOffload:
			r.offloads = !testsStatus
		}
	}
	return r
}

// proxiedAddresses finds the virtual IPs for which the host replies to neighbour solicitations as a proxy.
func proxiedAddresses(isVirtual func(netip.Addr) bool) (found []Finding) {
	proxied, _ := netlink.NeighProxyList(0, netlink.FAMILY_V6)
	for _, n := range proxied {
		link, err := netlink.LinkByIndex(n.LinkIndex)
		if ip, _ := netip.AddrFromSlice(n.IP); err == nil && isVirtual(ip) {
			found = append(found, unfenced(fmt.Sprintf("this host proxies neighbour discovery for %s", ip),
				fmt.Sprintf("ip -6 neighbour delete proxy %s dev %s", ip, link.Attrs().Name)))
		}
	}
	return found
}

// xdpPrograms finds the interfaces of virtual IPs whose packets reach an XDP program before the fence.
func xdpPrograms(virtual []virtualIP) (found []Finding) {
	links, _ := netlink.LinkList()
	for _, link := range links {
		attrs := link.Attrs()
		hasVirtualIP := slices.ContainsFunc(virtual, func(u virtualIP) bool { return u.link == attrs.Name })
		if hasVirtualIP && attrs.Xdp != nil && attrs.Xdp.Attached {
			found = append(found, Finding{
				Severity: Note,
				About:    "fence",
				Text:     attrs.Name + " has an XDP program; the fence does not see the packets that it sends or redirects",
			})
		}
	}
	return found
}
