package bond

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
)

// plan returns the changes that make the bond match its configuration, in order. The configuration must be valid, and
// check must have returned no problem. Additional addresses and routes on the bond stay.
func plan(cfg Config, actual Actual) []Change {
	p := &planner{cfg: cfg, actual: actual, up: actual.Link.Up}
	p.plan()
	return p.changes
}

// planner collects the changes of a plan.
type planner struct {
	cfg       Config
	actual    Actual
	up        bool // whether the bond is up at this point of the plan
	takenDown bool // the plan has taken the bond down, so its routes are gone
	changes   []Change
	// addresses and routes were removed from members or from the bond, and must end up on the bond.
	addresses []netlink.Addr
	routes    []netlink.Route
	// restore puts back the addresses and routes that links on top of the bond lose while it is down.
	restore []Change
}

// do appends a change to the plan.
func (p *planner) do(c Change) { p.changes = append(p.changes, c) }

// undo plans the inverse of a change.
func (p *planner) undo(c Change) { p.do(c.inverse()) }

// plan orders the changes so that the host is without a network for as short a time as possible: members that carry
// none of its addresses join first, and those that do only once the bond works.
func (p *planner) plan() {
	diffs := p.optionDiffs()
	released := p.prepare(diffs)
	for _, d := range diffs {
		p.do(setOption(p.cfg.Name, d.key, d.from, d.to))
	}
	p.planMTU()
	unused, inUse := p.newMembers(released)
	for _, m := range unused {
		p.join(m)
	}
	if !p.up && len(unused) > 0 {
		p.do(setUp(p.cfg.Name))
		p.up = true
	}
	if len(unused) > 0 && len(inUse) > 0 {
		p.do(awaitLink(p.cfg.Name))
	}
	for _, m := range inUse {
		p.join(m)
	}
	if released && cmp.Or(p.cfg.FailOverMAC, "none") == "none" {
		p.do(keepMAC(p.cfg.Name, p.actual.Link.MAC))
	}
	if !p.up {
		p.do(setUp(p.cfg.Name))
	}
	p.planAddresses()
	for _, c := range p.restore {
		p.do(c)
	}
	p.planPrio(released)
	p.releaseExtra(released)
	if len(inUse) > 0 {
		p.do(announceAddresses(p.cfg.Name))
	}
}

// prepare creates the bond, or puts it in the state that changing its options requires. It reports whether that meant
// releasing all members.
func (p *planner) prepare(diffs []optionDiff) (released bool) {
	if !p.actual.Link.exists() {
		p.do(createBond(p.cfg.Name, p.cfg.mode(), p.firstMAC()))
		return false
	}
	required := always
	for _, d := range diffs {
		required = max(required, findOption(d.key).requires)
	}
	if required > always && p.up {
		p.takeDown()
	}
	released = required == noMembers && len(p.actual.Members) > 0
	if released {
		// A bond without members loses its MAC address. This step restores it during an undo, and a later one does so in
		// the plan itself.
		p.do(keepMAC(p.cfg.Name, p.actual.Link.MAC))
		for _, m := range p.actual.Members {
			p.undo(addMember(p.cfg.Name, m))
		}
	}
	return released
}

// takeDown brings the bond down. The bond and its VLANs would lose their routes and IPv6 addresses, so takeDown first
// removes these explicitly, which lets both the plan and its undo restore them.
func (p *planner) takeDown() {
	for _, upper := range p.actual.Uppers {
		p.clear(upper, ipv6Addresses(upper))
		for _, a := range ipv6Addresses(upper) {
			p.restore = append(p.restore, addAddress(upper.Name, a))
		}
		for _, r := range upper.Routes {
			p.restore = append(p.restore, addRoute(upper.Name, r))
		}
	}
	p.moveToBond(p.actual.Link, ipv6Addresses(p.actual.Link))
	p.undo(setUp(p.cfg.Name))
	p.up = false
	p.takenDown = true
}

// defaultMTU is the MTU that the kernel gives a new bond.
const defaultMTU = 1500

// planMTU sets the configured MTU. If there is none, a new bond inherits the MTU of its first member that is in use, or else
// of its first member.
func (p *planner) planMTU() {
	current := p.actual.Link.MTU
	want := current
	if !p.actual.Link.exists() {
		current = defaultMTU
		if unused, inUse := p.newMembers(false); len(unused)+len(inUse) > 0 {
			want = slices.Concat(inUse, unused)[0].MTU
		}
	}
	if p.cfg.MTU != nil {
		want = *p.cfg.MTU
	}
	if want != current {
		p.do(setMTU(p.cfg.Name, current, want))
	}
}

// firstMAC returns the address of a new bond: the permanent one of its first member, which is the same at every boot, even if
// that card has failed or appears late.
func (p *planner) firstMAC() net.HardwareAddr {
	for _, name := range p.cfg.MemberNames() {
		link, exists := p.actual.Links[name]
		if first := p.actual.former.FirstMember; !exists && first.Name == name {
			link.PermMAC = first.MAC
		}
		if mac, _ := net.ParseMAC(cmp.Or(link.PermMAC, link.MAC)); len(mac) == ethernetMACLength {
			return mac
		}
	}
	return nil
}

const ethernetMACLength = 6

// optionDiff is an option whose current value differs from the desired one.
type optionDiff struct{ key, from, to string }

// optionDiffs compares the options. If the kernel does not report an option, it is changed only if the node file
// contains it.
func (p *planner) optionDiffs() []optionDiff {
	explicit := p.cfg.explicit()
	wanted := p.cfg.wanted()
	current := p.currentOptions()
	p.refineDefaults(wanted, current)
	var diffs []optionDiff
	for _, o := range options {
		to, isWanted := wanted[o.key]
		from, known := current[o.key]
		_, isExplicit := explicit[o.key]
		if isWanted && from != to && (known || isExplicit) {
			diffs = append(diffs, optionDiff{o.key, from, to})
		}
	}
	return diffs
}

// refineDefaults changes the wanted value of the options whose default depends on the host.
func (p *planner) refineDefaults(wanted, current map[string]string) {
	// The driver chooses this by itself if the first member cannot change its MAC address.
	if p.cfg.FailOverMAC == "" && current["fail_over_mac"] == "active" {
		delete(wanted, "fail_over_mac")
	}
	// Without validation, any frame counts as a reply, and a cluster always has other hosts that send some. The load balancing modes
	// do without it, because a switch may deliver all replies on one link.
	if p.cfg.ARPValidate == "" && p.cfg.monitor() == arpMonitor && p.cfg.mode() == activeBackup && p.canAskTargets() {
		wanted["arp_validate"] = "all"
	}
}

// canAskTargets reports whether the host has a lasting address from which the bond can ask an ARP target. Replies are valid only if
// they are sent to one, so validation would otherwise take all links down.
func (p *planner) canAskTargets() bool {
	var subnets []*net.IPNet
	for _, prefix := range p.cfg.Addresses {
		subnets = append(subnets, ipNet(prefix))
	}
	former := Link{Addresses: p.actual.former.addresses()}
	for _, l := range slices.Concat([]Link{p.actual.Link, former}, p.actual.Uppers, slices.Collect(maps.Values(p.actual.Links))) {
		for _, a := range l.Addresses {
			if !hasLifetime(a) {
				subnets = append(subnets, cmp.Or(a.Peer, a.IPNet))
			}
		}
	}
	return slices.ContainsFunc(p.cfg.ARPTargets, func(target netip.Addr) bool {
		return slices.ContainsFunc(subnets, func(subnet *net.IPNet) bool { return subnet.Contains(target.AsSlice()) })
	})
}

// currentOptions returns the observed options, or the defaults for a new bond. If the driver changes an option as a
// side effect of setting another, Apply corrects that in its next round.
func (p *planner) currentOptions() map[string]string {
	if p.actual.Link.exists() {
		return p.actual.Options
	}
	current := make(map[string]string)
	for _, o := range options {
		current[o.key] = o.unset
	}
	current["mode"] = p.cfg.mode()
	return current
}

func atoi(s string) int {
	n, _ := strconv.Atoi(s) // 0 for an option that the kernel does not report
	return n
}
