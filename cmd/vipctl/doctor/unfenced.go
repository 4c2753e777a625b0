package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip/fence"
)

// checkUnfenced finds the paths on which this host could serve a virtual IP without a lease. cluster/core/exceptions.md lists them
// under "When split brain is possible".
func (h Host) checkUnfenced(context.Context) []Finding {
	virtual := h.virtualIPs()
	if len(virtual) == 0 {
		return nil
	}
	isVirtual := func(ip netip.Addr) bool {
		return slices.ContainsFunc(virtual, func(u virtualIP) bool { return u.prefix.Addr() == ip })
	}
	return slices.Concat(unfencedRules(isVirtual), proxiedAddresses(isVirtual), divertedAddresses(virtual), xdpPrograms(virtual))
}

func unfenced(text, remedy string) Finding {
	return Finding{Severity: Warning, About: "fence", Text: text + ", which can cause split brain", Remedy: remedy}
}

// unfencedRules examines the nftables ruleset, which includes the rules of iptables-nft. It sees the addresses that a
// rule names, but not those in sets and maps.
func unfencedRules(isVirtual func(netip.Addr) bool) (found []Finding) {
	usesNAT := false
	eachRule(func(c *nftables.Chain, _ *nftables.Rule) { usesNAT = usesNAT || isNAT(c) })
	eachRule(func(c *nftables.Chain, rule *nftables.Rule) {
		where := nameOf(c)
		switch r := summarize(rule.Exprs, isVirtual); {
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
	})
	return found
}

// eachRule visits the rules of all tables. The kernel check reports why they cannot be read.
func eachRule(visit func(*nftables.Chain, *nftables.Rule)) {
	conn, err := nftables.New()
	if err != nil {
		return
	}
	chains, _ := conn.ListChains()
	for _, c := range chains {
		rules, _ := conn.GetRules(c.Table, c) // A chain that was just deleted has no rules.
		for _, rule := range rules {
			visit(c, rule)
		}
	}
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

// divertedAddresses finds the routing rules that can send the packets of a virtual IP to another machine although this host has the
// address. A transparent proxy in a container is reached like that, and the fence takes it for routing.
func divertedAddresses(virtual []virtualIP) (found []Finding) {
	for _, u := range virtual {
		ip := u.prefix.Addr().AsSlice()
		covers := func(network *net.IPNet) bool { return network == nil || network.Contains(ip) }
		family := nl.GetIPFamily(ip)
		rules, _ := netlink.RuleList(family)
		for _, rule := range rules {
			if rule.Table == unix.RT_TABLE_LOCAL {
				break
			}
			// The rule for VRFs names no table, and one with a source alone selects the uplink for a local address.
			if rule.Table == unix.RT_TABLE_UNSPEC || !covers(rule.Dst) || (rule.Src != nil && rule.Dst == nil && rule.Mark == 0) {
				continue
			}
			routes, _ := netlink.RouteListFiltered(family, &netlink.Route{Table: rule.Table}, netlink.RT_FILTER_TABLE)
			if slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Gw != nil && covers(r.Dst) }) {
				found = append(found, unfenced(
					fmt.Sprintf("the routing rule %d can send the packets of %s to a proxy without NAT", rule.Priority, u.prefix.Addr()),
					"reach the proxy with `dnat` or `tproxy`, which the fence sees"))
			}
		}
	}
	return found
}

// checkWitnessAddresses finds the virtual IPs on a witness's machine, which has no fence.
func (h Host) checkWitnessAddresses(context.Context) (found []Finding) {
	own, _ := netlink.AddrList(nil, netlink.FAMILY_ALL)
	for _, u := range h.virtualIPs() {
		if slices.ContainsFunc(own, func(a netlink.Addr) bool { return a.IP.Equal(u.prefix.Addr().AsSlice()) }) {
			found = append(found, unfenced(fmt.Sprintf("this witness has no fence, and its machine has the virtual IP %s", u.prefix.Addr()),
				"remove the address from this machine's network configuration"))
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
