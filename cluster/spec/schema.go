package spec

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/vrrp"
)

// Schema returns the JSON Schema of a specification.
func Schema() *JSONSchema { return rules.Schema("vipd cluster specification", Spec{}) }

// Defaults that other packages need.
const (
	DefaultPriority      = 100 // as in keepalived
	DefaultNotifyTimeout = 30 * time.Second
)

// Limits of a specification.
const (
	MaxGroups        = 1000 // this and MaxAddresses are the largest sizes that the benchmark runs
	MaxAddresses     = 4000
	MaxAttachTimeout = time.Hour
	maxLabel         = 15  // IFNAMSIZ without the terminating NUL
	maxChecks        = 128 // keeps a node's check results within one datagram
	maxArgs          = 64
	maxArgBytes      = 128<<10 - 1 // of one argument; Linux runs no program with a longer one
	maxHops          = 8
	maxRoutes        = 1024 // routes and rules of all groups together
)

var (
	consecutiveResults = Bound{Min: 1, Max: 1000, Default: 1, Remedy: "use 1 to 1000 consecutive results"}
	anyWeight          = Bound{Min: -state.MaxWeight, Max: state.MaxWeight,
		Remedy: "use -254 to 254; with 0 a node on which the check fails cannot hold the group"}
	link = InterfaceName

	hookTimeout = Bound{
		Min: time.Millisecond, Max: time.Hour, Default: 30 * time.Second,
		Remedy: "use 1ms to 1h; the default is 30s",
	}
)

// rules holds the constraints and defaults of individual keys. Rules that relate several keys are in checker.
var rules = Rules{
	"checks[].name":           PlainName("a check name").Required("add `name: haproxy`"),
	"checks[].process.name":   {Missing: "write the name of a process, as in `process: haproxy`"},
	"checks[].http.status":    {Min: 100, Max: 599}, // RFC 9110 section 15
	"checks[].dns.name":       {Missing: "write the name to look up, as in `dns: example.org`"},
	"checks[].dns.server":     {Default: "127.0.0.1"},
	"checks[].dns.type":       {OneOf: []any{"A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"}, Default: "A"},
	"checks[].process.quorum": {Min: 0, Max: 65535, Default: 1},
	"checks[].unit":           UnitName,
	"checks[].interface":      link,
	"checks[].ping.interface": link,
	"checks[].ping.count":     {Min: 1, Max: 20, Default: 3, Remedy: "use 1 to 20 requests per run"},
	"checks[].ping.answers":   {Min: 1, Max: 20, Default: 1}, // tolerates one or two lost packets
	"checks[].arp.interface":  link.Required("write `{address: 192.0.2.1, interface: eth0}`"),
	"checks[].bond.name":      link.Required("write the name of a bond, as in `bond: bond0`"),
	"checks[].bond.links":     {Min: 1, Max: 255, Remedy: "use 1 to 255, or leave it out for all links of the bond"},
	"checks[].interval":       {Min: 100 * time.Millisecond, Max: time.Hour, Default: time.Second},
	"checks[].timeout": {Min: 10 * time.Millisecond, Max: time.Hour, Default: func(in Ancestors) any {
		return Enclosing[state.Check](in).Interval
	}},
	"checks[].start_period": {Min: time.Duration(0), Max: time.Hour, Default: func(in Ancestors) any {
		if Enclosing[state.Check](in).About == state.AboutService {
			return state.DefaultStartPeriod
		}
		return time.Duration(0)
	}},
	"checks[].rise": consecutiveResults,
	"checks[].fall": consecutiveResults,
	"checks[].weight": anyWeight.WithDefault(func(in Ancestors) any {
		if c := Enclosing[state.Check](in); c.File != "" && c.About != state.AboutService {
			return 1 // The number in the file is used unchanged.
		}
		return 0
	}),
	"checks[].about": {
		OneOf: []any{string(state.AboutHost), string(state.AboutService), string(state.AboutRole), string(state.AboutOutside)},
		Default: func(in Ancestors) any {
			return string(defaultAbout(Enclosing[state.Check](in), Enclosing[Spec](in).Groups))
		},
		Printed: string(state.AboutService),
	},
	"checks[].init_fail": {Default: false},
	"checks[].reverse":   {Default: false},

	"groups[].name":      PlainName("a group name").Required("add `name: web`"),
	"groups[].addresses": {Missing: "list them under `addresses:`, or remove the group"},
	"groups[].interface": link.WithDefault(func(in Ancestors) any {
		if Enclosing[state.Group](in).Routed {
			return "lo"
		}
		return ""
	}),
	"groups[].addresses[].interface": link.WithDefault(func(in Ancestors) any {
		return Enclosing[state.Group](in).Interface
	}),
	"groups[].addresses[].broadcast": {Parse: parseBroadcast},
	"groups[].addresses[].scope":     {Parse: parseScope},
	"groups[].addresses[].preferred_lft": {OneOf: []any{deprecated, preferred},
		Remedy: "write `preferred_lft: 0` to keep the address from being used as a source, or `forever`; " +
			"vipd renews lifetimes itself"},
	"groups[].priority": {Min: 1, Max: 254, Default: DefaultPriority,
		Remedy: "use 1 to 254; to keep a node from holding the group, give it 0 under `priorities`"},
	"groups[].priorities": {Min: 0, Max: 254, Remedy: "use 1 to 254, or 0 for a node that never holds the group"},
	"groups[].preempt": {Default: func(in Ancestors) any {
		g := Enclosing[state.Group](in)
		return (!g.IsCostlyToMove() && g.Attach == nil) || g.Balance
	}},
	"groups[].preempt_delay": {Min: time.Duration(0), Max: 1000 * time.Second, Default: time.Duration(0),
		Remedy: "use 0s to 1000s"}, // as in keepalived
	"groups[].link_weight":       {Min: 0, Max: 253, Remedy: "use 0 to 253; 0 ignores missing links as long as one works"},
	"groups[].on_quorum_loss":    {OneOf: []any{"release", string(state.QuorumLossVRRP)}, Default: "release"},
	"groups[].on_shared_failure": {OneOf: []any{string(state.SharedFailureKeep), string(state.SharedFailureRelease)}},
	"groups[].guard":             {OneOf: []any{"all", string(state.GuardARP)}, Default: "all"},
	"groups[].probe": {Default: func(in Ancestors) any {
		g := Enclosing[state.Group](in)
		return g.Attach == nil && !g.Routed // Cloud networks reply to ARP for any address they know.
	}},
	"groups[].together":  PlainName("the name of a set"),
	"groups[].apart.set": PlainName("the name of a set"),
	"groups[].nodes":     NodeName,
	"groups[].balance":   {Default: false},
	"groups[].damping": {Min: time.Duration(0), Max: time.Hour, Default: state.DefaultDamping,
		Remedy: "use 0s to 1h; 0s disables damping"},
	"groups[].checks[].weight":  anyWeight.WithDefault(func(in Ancestors) any { return usedCheck(in).Weight }),
	"groups[].checks[].reverse": {Default: func(in Ancestors) any { return usedCheck(in).Reverse }},
	"groups[].notify.timeout": {Min: time.Millisecond, Max: time.Hour, Default: DefaultNotifyTimeout,
		Remedy: "use 1ms to 1h; the default is 30s"},

	"groups[].vrrp.virtual_router_id": {
		Min: 1, Max: 255, Missing: "add `virtual_router_id: 51`, with the same ID as on the peers",
	},
	"groups[].vrrp.version": {
		OneOf: []any{vrrp.V2, vrrp.V3}, Remedy: "use 2 (RFC 3768) or 3 (RFC 9568)", Default: func(in Ancestors) any {
			return defaultVersion(Enclosing[state.Group](in))
		},
	},
	"groups[].vrrp.advert_int": {Default: time.Second},
	"groups[].vrrp.priority": {Min: 1, Max: 255,
		Remedy: "use 1 to 254, or 255 for the owner of the addresses; the default is the group's highest priority"},
	"groups[].vrrp.min_ttl":     {Min: 1, Max: 255, Remedy: "use 1 to 255; 255 accepts only peers on the same link"},
	"groups[].vrrp.virtual_mac": {Default: false},

	"groups[].vrrp.virtual_mac_name": link,

	"groups[].attach.timeout":    {Min: time.Second, Max: MaxAttachTimeout, Remedy: "use 1s to 1h; the default is 3m"},
	"groups[].prepare.timeout":   hookTimeout,
	"groups[].release.timeout":   hookTimeout,
	"groups[].wait_for_token":    {Default: false},
	"groups[].skip_late_release": {Default: false},
	"groups[].service":           UnitName,
	"groups[].failback":          {OneOf: []any{"auto", string(state.FailbackManual)}, Default: "auto"},
	"groups[].keep_connections":  {Default: false},
}

// defaultAbout returns what the failure of a check means if the user has not said so.
func defaultAbout(c *state.Check, groups []state.Group) state.About {
	switch {
	case c.Ping != nil || c.ARP != nil:
		return state.AboutOutside
	case testsOwnAddress(c, groups):
		return state.AboutService
	}
	return state.AboutHost
}

// testsOwnAddress reports whether a check connects to an address of a group that uses it, and has no key that rules out a
// service check. Such a check tests the holder, whichever host runs it.
func testsOwnAddress(c *state.Check, groups []state.Group) (found bool) {
	if _, connects := c.Target(); !connects || c.Weight != 0 || c.Reverse || c.InitFail {
		return false
	}
	for i := range groups {
		for _, use := range groups[i].Checks {
			if use.Name == c.Name && (use.Weight != 0 || use.Reverse) {
				return false
			}
			found = found || (use.Name == c.Name && c.Targets(&groups[i]))
		}
	}
	return found
}

// usedCheck returns the check that a group refers to. For an undefined check, which checker reports, it returns a zero
// Check.
func usedCheck(in Ancestors) *state.Check {
	name := Enclosing[state.CheckUse](in).Name
	checks := Enclosing[Spec](in).Checks
	for i := range checks {
		if checks[i].Name == name {
			return &checks[i]
		}
	}
	return new(state.Check)
}

// defaultVersion returns keepalived's default: IPv6 has only version 3, and most IPv4 peers use version 2.
func defaultVersion(g *state.Group) uint8 {
	if list := g.Advertised(); len(list) > 0 && list[0].Is6() {
		return vrrp.V3
	}
	return vrrp.V2
}
