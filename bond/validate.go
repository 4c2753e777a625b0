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

// problems collects the results of the rules.
type problems []Problem

func (p *problems) add(key, remedy, format string, args ...any) {
	*p = append(*p, Problem{Key: key, Text: fmt.Sprintf(format, args...), Remedy: remedy})
}

// Validate returns the problems of a node file's bonds in a stable order. The kernel may still refuse a valid bond.
func Validate(bonds []Config) []Problem {
	var all []Problem
	users := make(map[string]string) // the bond of each member
	for i, c := range bonds {
		p := problems(c.validate())
		called := func(name string) func(Config) bool { return func(c Config) bool { return c.Name == name } }
		if slices.ContainsFunc(bonds[:i], called(c.Name)) {
			p.add("name", "give each bond a name of its own", "two bonds are called %s", c.Name)
		}
		for _, m := range c.MemberNames() {
			if other, used := users[m]; used {
				p.add("members", "leave it in one of them", "%s is a member of %s already", m, other)
			}
			if slices.ContainsFunc(bonds, called(m)) {
				p.add("members", "list the interfaces below it instead", "%s is a bond itself", m)
			}
			users[m] = c.Name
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
		p.add("name", "call it bond0, for example", "it is missing")
	}
	if !slices.Contains(modes, c.mode()) {
		p.add("mode", "use one of "+strings.Join(modes, ", "), "%q is not a bonding mode", c.Mode)
		return p // the other rules depend on the mode
	}
	stated := c.stated()
	for _, o := range options {
		if value, ok := stated[o.key]; ok {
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
		p.add(o.key, "remove it, or use mode "+strings.Join(o.modes, " or "), "mode %s does not take it", c.mode())
	case o.names != nil && !slices.Contains(o.names, value):
		p.add(o.key, "use one of "+strings.Join(o.names, ", "), "%q is not a value of it", value)
	case o.names == nil && o.max > 0 && (n < o.min || n > o.max):
		p.add(o.key, fmt.Sprintf("use %d to %d", o.min, o.max), "%d is out of range", n)
	case o.monitor != noMonitor && o.monitor != c.monitor() && value != "0":
		p.add(o.key, fmt.Sprintf("remove it, or use only %s", o.monitor), "links are monitored by %s, and not by %s", c.monitor(), o.monitor)
	case slices.Contains(delays, o.key) && c.interval() > 0 && n%c.interval() != 0: // the driver would silently round it down
		lower := n / c.interval() * c.interval()
		p.add(o.key, fmt.Sprintf("use %d or %d", lower, lower+c.interval()), "%d is not a multiple of miimon (%d)", n, c.interval())
	}
}

func (c Config) checkMembers(p *problems) {
	if c.Manage && len(c.Members) == 0 {
		p.add("members", "list the interfaces of the bond", "none are listed, and manage is true")
	}
	if hasActiveMember(c.mode()) && c.Primary != "" && !slices.Contains(c.MemberNames(), c.Primary) {
		p.add("primary", "name one of the members", "%s is not a member", c.Primary)
	}
	if c.MinLinks != nil && len(c.Members) > 0 && *c.MinLinks > len(c.Members) {
		p.add("min_links", fmt.Sprintf("use at most %d", len(c.Members)), "%d links can never work: there are %d members", *c.MinLinks, len(c.Members))
	}
	for _, m := range c.Members {
		if m.Prio != nil && !hasActiveMember(c.mode()) {
			p.add("members", "remove it, or use mode "+strings.Join(withActive, " or "), "prio of %s: mode %s does not take it", m.Name, c.mode())
		}
	}
}

func (c Config) checkMonitor(p *problems) {
	switch {
	case c.monitor() == miiMonitor && c.interval() == 0:
		p.add("miimon", "use 100, or remove it", "0 turns monitoring off: a dead member would go on being used")
	case c.monitor() == arpMonitor && len(c.ARPTargets) == 0:
		p.add("arp_interval", "state arp_ip_targets, such as the gateway", "there is nobody to ask: arp_ip_targets is missing")
	}
	for _, target := range c.ARPTargets {
		if !target.Is4() {
			p.add("arp_ip_targets", "use IPv4 addresses", "%s is not an IPv4 address", target)
		}
	}
}

func (c Config) checkAddresses(p *problems) {
	const minMTU, maxMTU = 68, 65535 // RFC 791
	if c.MTU != nil && (*c.MTU < minMTU || *c.MTU > maxMTU) {
		p.add("mtu", "use 68 to 65535, usually 1500 or 9000", "%d is out of range", *c.MTU)
	}
	for _, a := range c.Addresses {
		if a == a.Masked() && !a.IsSingleIP() && a.Addr().Is4() && a.Bits() != 31 {
			p.add("addresses", "use the address of this host", "%s is the address of the network", a)
		}
	}
	for i, gateway := range []netip.Addr{c.Gateway, c.Gateway6} {
		key := []string{"gateway", "gateway6"}[i]
		onLink := func(a netip.Prefix) bool { return a.Contains(gateway) }
		switch {
		case !gateway.IsValid():
		case gateway.Is6() != (i == 1):
			p.add(key, "use the key of its family", "%s is an address of the other family", gateway)
		case len(c.Addresses) > 0 && !gateway.IsLinkLocalUnicast() && !slices.ContainsFunc(c.Addresses, onLink):
			p.add(key, "use a gateway within one of the addresses' networks", "%s cannot be reached from the bond's addresses", gateway)
		}
	}
}

// skipReason returns why Apply must not change the bond, or "" if it may.
func skipReason(cfg Config, actual Actual) string {
	switch {
	case len(cfg.Members) == 0:
		return fmt.Sprintf("%s is only watched: the configuration lists no members", cfg.Name)
	case actual.Link.Kind == "bond" && !actual.Link.Ours && !cfg.Manage:
		return fmt.Sprintf("%s was made by others: manage: true takes it over", cfg.Name)
	}
	return ""
}

// check returns the problems of this host that prevent a valid configuration. A missing member is no problem if another
// one exists: it joins in a later plan, when it appears.
func check(cfg Config, actual Actual) []Problem {
	var p problems
	if actual.Link.exists() && actual.Link.Kind != "bond" {
		p.add("name", "give the bond another name", "%s exists and is not a bond (%s)", cfg.Name, orNone(actual.Link.Kind))
	}
	if now := actual.Options["mode"]; !actual.Link.Ours && cfg.Mode == "" && now != "" && now != defaultMode {
		p.add("mode", "state mode: "+now+", or another one", "%s was made by others with mode %s, and the configuration states none", cfg.Name, now)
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
			p.add("members", "list the interfaces below it instead", "%s is a %s", name, link.Kind)
		case link.Master == "" && len(link.Uppers) > 0:
			p.add("members", fmt.Sprintf("move it to %s first, or remove it", cfg.Name), "%s carries %s, which would be cut off", name, link.Uppers[0])
		case link.Master != "" && link.Master != cfg.Name:
			p.add("members", fmt.Sprintf("take it out of %s first", link.Master), "%s belongs to %s", name, link.Master)
		}
	}
	if present == 0 {
		p.add("members", "see ip link for the names of this host", "none of them exists on this host")
	}
	return p
}
