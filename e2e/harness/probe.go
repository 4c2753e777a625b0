package harness

import (
	"net/netip"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/e2e/probe"
)

// ProbeOptions returns options for a probe that watches addrs from the lab's client and polls all current hosts. The
// probe runs in its own process, so the program must call [probe.Main].
func (c *Cluster) ProbeOptions(addrs ...netip.Addr) probe.Options {
	client := c.Lab.Client
	o := probe.Options{
		Do: client.Do, Interface: client.Interface, Addrs: addrs, Separate: true,
		Source4: client.IPv4.Addr(), Source6: client.IPv6.Addr(),
	}
	for _, h := range c.Lab.Hosts {
		o.Hosts = append(o.Hosts, probe.Station{Name: h.Name, MAC: h.MAC})
	}
	return o
}

// Group returns a group on eth0 with the specification's defaults. An address without a prefix length gets that of the
// lab's network.
func Group(name string, addresses ...string) state.Group {
	g := state.Group{Name: name, Interface: "eth0", Priority: spec.DefaultPriority, Preempt: true}
	for _, text := range addresses {
		g.Addresses = append(g.Addresses, state.Address{Prefix: prefix(text), Interface: "eth0"})
	}
	return g
}

// prefix panics on invalid input, because all callers pass constants.
func prefix(text string) netip.Prefix {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p
	}
	ip := netip.MustParseAddr(text)
	if ip.Is4() {
		return netip.PrefixFrom(ip, 24)
	}
	return netip.PrefixFrom(ip, 64)
}
