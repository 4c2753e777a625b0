package bond

import (
	"cmp"
	"slices"
)

// guestKinds lists the kinds of bridge port behind which there is usually a virtual machine or a container.
var guestKinds = []string{"tun", "veth", "netkit", "dummy"}

// addPorts lists the ports of a bridge, and those that lead out of the host by their nature.
func (s *Status) addPorts(bridge Link, all linkTable) {
	for _, l := range all {
		if l.master != bridge.Index {
			continue
		}
		s.Ports = append(s.Ports, l.Name)
		if !slices.Contains(guestKinds, l.Kind) {
			s.Uplinks = append(s.Uplinks, l.Name)
		}
	}
	slices.Sort(s.Ports)
	slices.Sort(s.Uplinks)
}

// lowest returns the name of the lowest link below VLANs and similar links.
func lowest(l Link, all linkTable) (name string) {
	for all[l.lower].exists() {
		l = all[l.lower]
		name = l.Name
	}
	return name
}

// stack contains links by name, together with the links below them.
type stack map[string]Status

// below returns the links through which the frames of a link leave the host.
func (all stack) below(name string) (names []string) {
	for _, next := range all[name].next() {
		names = append(append(names, next), all.below(next)...)
	}
	return names
}

// next returns the links to which this one passes frames for other hosts.
func (s Status) next() []string {
	if s.Lower != "" {
		return []string{s.Lower}
	}
	return s.Uplinks
}

// withBelow returns a link and those below it.
func (all stack) withBelow(name string) (links []Status) {
	for _, link := range append(all.below(name), name) {
		links = append(links, all[link])
	}
	return links
}

// health judges a link by its way out of the host. own judges a single link.
func (all stack) health(s Status, own func(Status) Health) Health {
	health := own(s)
	var ways []Health
	for _, name := range s.next() {
		if next, known := all[name]; known {
			ways = append(ways, all.health(next, own))
		}
	}
	if health.Dead || len(ways) == 0 {
		return health
	}
	best := slices.MinFunc(ways, func(a, b Health) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Missing, b.Missing))
	})
	if best.Dead && s.Kind == "bridge" {
		return Health{Link: best.Link, Reason: best.Reason, NoUplink: true}
	}
	best.NoTraffic = max(best.NoTraffic, health.NoTraffic)
	return best
}

// rank is lower for a better way out.
func (h Health) rank() int {
	switch {
	case h.Dead || h.NoUplink:
		return 3
	case h.Unfit:
		return 2
	case h.NoTraffic > 0:
		return 1
	}
	return 0
}
