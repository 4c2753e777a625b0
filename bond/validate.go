package bond

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Problem is an error in a configuration.
type Problem struct {
	Bond   int    // index among several bonds
	Key    string // in the node file, such as "up_delay"
	Text   string // what is wrong
	Remedy string // how to correct it
}

// Error implements error.
func (p Problem) Error() string { return p.Key + ": " + p.Text + "; " + p.Remedy }

// problems accumulates the results of validation.
type problems []Problem

func (p *problems) add(key, remedy, format string, args ...any) {
	*p = append(*p, Problem{Key: key, Text: fmt.Sprintf(format, args...), Remedy: remedy})
}

// Validate returns the problems of a node file's bonds in a stable order. The kernel may still refuse a valid bond.
func Validate(bonds []Config) []Problem {
	var all []Problem
	bondOf := make(map[string]string) // maps each member to its bond
	for i, c := range bonds {
		p := problems(c.validate())
		named := func(name string) func(Config) bool { return func(c Config) bool { return c.Name == name } }
		if slices.ContainsFunc(bonds[:i], named(c.Name)) {
			p.add("name", "give each bond a unique name", "two bonds are named %s", c.Name)
		}
		for _, m := range c.MemberNames() {
			if other, used := bondOf[m]; used {
				p.add("members", "remove it from one of the bonds", "%s is already a member of %s", m, other)
			}
			if slices.ContainsFunc(bonds, named(m)) {
				p.add("members", "list its interfaces instead", "%s is itself a bond", m)
			}
			bondOf[m] = c.Name
		}
		for _, problem := range p {
			problem.Bond = i
			all = append(all, problem)
		}
	}
	return all
}

func (c Config) validate() []Problem {
	var p problems
	if c.Name == "" {
		p.add("name", "set a name such as bond0", "the bond has no name")
	}
	if !slices.Contains(modes, c.mode()) {
		p.add("mode", "use one of "+strings.Join(modes, ", "), "%q is not a bonding mode", c.Mode)
		return p // the other rules depend on the mode
	}
	explicit := c.explicit()
	for _, o := range options {
		if value, ok := explicit[o.key]; ok {
			c.checkOption(&p, o, value)
		}
	}
	c.checkMembers(&p)
	c.checkMonitor(&p)
	c.checkAddresses(&p)
	return p
}

// checkOption checks whether the mode and the monitor use an option, and whether the driver accepts its value.
func (c Config) checkOption(p *problems, o option, value string) {
	n, _ := strconv.Atoi(value)
	switch {
	case !slices.Contains(o.modes, c.mode()):
		p.add(o.key, "remove it, or use mode "+strings.Join(o.modes, " or "), "mode %s does not support it", c.mode())
	case o.names != nil && !slices.Contains(o.names, value):
		p.add(o.key, "use one of "+strings.Join(o.names, ", "), "%q is not a valid value", value)
	case o.names == nil && o.max > 0 && (n < o.min || n > o.max):
		p.add(o.key, fmt.Sprintf("use %d to %d", o.min, o.max), "%d is out of range", n)
	case o.monitor != noMonitor && o.monitor != c.monitor() && value != "0":
		p.add(o.key, fmt.Sprintf("remove it, or use only %s", o.monitor),
			"links are monitored by %s, not by %s", c.monitor(), o.monitor)
	case slices.Contains(delays, o.key) && c.interval() > 0 && n%c.interval() != 0:
		// The driver would silently round the delay down.
		lower := n / c.interval() * c.interval()
		p.add(o.key, fmt.Sprintf("use %d or %d", lower, lower+c.interval()),
			"%d is not a multiple of miimon (%d)", n, c.interval())
	}
}

func (c Config) checkMembers(p *problems) {
	if c.Manage && len(c.Members) == 0 {
		p.add("members", "list the interfaces of the bond", "manage is true, but no members are listed")
	}
	if hasActiveMember(c.mode()) && c.Primary != "" && !slices.Contains(c.MemberNames(), c.Primary) {
		p.add("primary", "name one of the members", "%s is not a member", c.Primary)
	}
	if c.MinLinks != nil && len(c.Members) > 0 && *c.MinLinks > len(c.Members) {
		p.add("min_links", fmt.Sprintf("use at most %d", len(c.Members)), "%d is more than the number of members (%d)",
			*c.MinLinks, len(c.Members))
	}
	for _, m := range c.Members {
		if m.Prio != nil && !hasActiveMember(c.mode()) {
			p.add("members", "remove it, or use mode "+strings.Join(withActive, " or "),
				"prio of %s: mode %s does not support it", m.Name, c.mode())
		}
	}
}

func (c Config) checkMonitor(p *problems) {
	switch {
	case c.monitor() == miiMonitor && c.interval() == 0:
		p.add("miimon", "use 100, or remove it", "0 turns monitoring off, so a failed member would stay in use")
	case c.monitor() == arpMonitor && len(c.ARPTargets) == 0:
		p.add("arp_interval", "set it, for example to the gateway", "ARP monitoring requires arp_ip_targets")
	}
	if len(c.ARPTargets) > maxARPTargets {
		p.add("arp_ip_targets", fmt.Sprintf("use at most %d", maxARPTargets), "%d targets are too many for the kernel", len(c.ARPTargets))
	}
	for i, target := range c.ARPTargets {
		switch {
		case !target.Is4():
			p.add("arp_ip_targets", "use IPv4 addresses", "%s is not an IPv4 address", target)
		case !target.IsGlobalUnicast() && !target.IsLinkLocalUnicast():
			p.add("arp_ip_targets", "use the address of a neighbour, such as the gateway", "%s cannot reply to ARP", target)
		case slices.ContainsFunc(c.Addresses, func(own netip.Prefix) bool { return own.Addr() == target }):
			p.add("arp_ip_targets", "use the address of a neighbour, such as the gateway", "%s is the bond's own address", target)
		case slices.Contains(c.ARPTargets[:i], target):
			p.add("arp_ip_targets", "remove one of them", "%s is listed twice", target)
		}
	}
	if c.ARPAllTargets == "all" && (c.ARPValidate == "none" || c.ARPValidate == "filter") {
		p.add("arp_all_targets", "remove arp_validate, or set it to all", "it has no effect with `arp_validate: %s`", c.ARPValidate)
	}
}

func (c Config) checkAddresses(p *problems) {
	const minMTU, maxMTU = 68, 65535 // RFC 791
	if c.MTU != nil && (*c.MTU < minMTU || *c.MTU > maxMTU) {
		p.add("mtu", "use 68 to 65535, usually 1500 or 9000", "%d is out of range", *c.MTU)
	}
	for _, a := range c.Addresses {
		isNetwork := a.Addr().Is4() && a.Bits() < 31 && a == a.Masked() // RFC 3021 exempts /31.
		if isNetwork {
			p.add("addresses", "use the address of this host", "%s is a network address", a)
		}
	}
	c.checkGateway(p, "gateway", c.Gateway, c.Gateway.Is4())
	c.checkGateway(p, "gateway6", c.Gateway6, c.Gateway6.Is6())
}

func (c Config) checkGateway(p *problems, key string, gateway netip.Addr, hasRightFamily bool) {
	if !gateway.IsValid() {
		return
	}
	inSubnet := slices.ContainsFunc(c.Addresses, func(a netip.Prefix) bool { return a.Contains(gateway) })
	isOnLink := inSubnet || gateway.IsLinkLocalUnicast()
	switch {
	case !hasRightFamily:
		p.add(key, "use gateway for IPv4 and gateway6 for IPv6", "%s has the wrong address family", gateway)
	case len(c.Addresses) > 0 && !isOnLink:
		p.add(key, "use a gateway in one of those subnets", "%s is outside the subnets of the bond's addresses", gateway)
	}
}

// skipReason returns why Apply must not change the bond, or "" if it may.
func skipReason(cfg Config, actual Actual) string {
	switch {
	case len(cfg.Members) == 0:
		return fmt.Sprintf("%s is only monitored, because the node file lists no members", cfg.Name)
	case actual.Link.Kind == "bond" && !actual.Link.Ours && !cfg.Manage:
		return fmt.Sprintf("%s was not created by vipd; set `manage: true` to take it over", cfg.Name)
	}
	return ""
}

// check returns the conflicts between a valid configuration and the state of this host. A missing member is not a
// conflict as long as another member exists: a later plan adds it.
func check(cfg Config, actual Actual) []Problem {
	var p problems
	if actual.Link.exists() && actual.Link.Kind != "bond" {
		p.add("name", "give the bond another name", "%s exists and is not a bond (%s)", cfg.Name, orNone(actual.Link.Kind))
	}
	current := actual.Options["mode"]
	wouldChangeMode := cfg.Mode == "" && current != "" && current != defaultMode
	if !actual.Link.Ours && wouldChangeMode {
		p.add("mode", "set it explicitly", "%s already has mode %s, but the node file sets no mode", cfg.Name, current)
	}
	present := 0
	for _, name := range cfg.MemberNames() {
		link, ok := actual.Links[name]
		if !ok {
			continue
		}
		present++
		switch {
		case link.Kind == "bond" || link.Kind == "team" || link.Kind == "bridge":
			p.add("members", "list its interfaces instead", "%s is a %s", name, link.Kind)
		case link.Master == "" && len(link.Uppers) > 0:
			p.add("members", fmt.Sprintf("move it to %s first, or remove it", cfg.Name),
				"%s is the parent of %s, which would stop working", name, link.Uppers[0])
		case link.Master == "" && len(link.SharedRoutes) > 0:
			p.add("members", "remove that route first, or build the bond with the program that added it",
				"%s is one of several next hops of the route %s, which cannot move", name, routeText(link.SharedRoutes[0]))
		case link.Master != "" && link.Master != cfg.Name:
			p.add("members", fmt.Sprintf("remove it from %s first", link.Master), "%s belongs to %s", name, link.Master)
		}
	}
	if present == 0 {
		p.add("members", "check the names with ip link", "none of these interfaces exists")
	}
	return p
}
