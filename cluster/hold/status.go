package hold

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/condition"
	"vipd/cluster/health"
	"vipd/cluster/state"
	"vipd/vip"
	"vipd/vrrp"
)

// Status describes what this node serves, and what prevents it from serving more.
type Status struct {
	GuardedIndex uint64            // see [Reconciler.GuardedIndex]
	Groups       map[string]uint64 // see [ActiveGroups]

	// Ineligible explains, by group, why this node must not be assigned it.
	Ineligible map[string]string
	// Refused explains, by group, which address the kernel has recently refused.
	Refused map[string]string
	// Avoided explains, by group, why this node should be the last choice for it.
	Avoided map[string]string

	// Conflicts describes, by served address, another host that claims it too.
	Conflicts map[string]string
	// ForeignAddresses are virtual IPs that another program has added on this host.
	ForeignAddresses []health.ForeignAddress
	// Networks has the subnets of the host's own addresses, by interface that some group uses.
	Networks map[string][]netip.Prefix
	// Gateways are the next hops of the host's default routes.
	Gateways   []netip.Addr
	Conditions []condition.Condition
}

// Status returns the current status. It reads the host's addresses and routes.
func (r *Reconciler) Status() Status {
	// The index is read first, so that the groups are never those of an older specification.
	s := Status{
		GuardedIndex: r.GuardedIndex(),
		Ineligible:   map[string]string{},
		Avoided:      map[string]string{},
		Conflicts:    map[string]string{},
	}
	r.mu.Lock()
	s.Groups = r.active.Groups
	s.Refused = r.refusals.running(r.opts.Clock.Now())
	r.mu.Unlock()

	r.scripts.addTo(&s, r.opts.Self.Node)
	for _, c := range r.opts.Announcer.Conflicts() {
		host := r.opts.Reports.HostOf(c.MAC)
		s.Conflicts[c.Addr.String()] = fmt.Sprintf("%s also claims %s on %s", host, c.Addr, c.Interface)
	}
	s.ForeignAddresses, s.Networks = r.ForeignAddresses()
	s.Gateways, _ = r.opts.Host.Gateways() // they only help to find mistakes in a specification
	return s
}

// ForeignAddresses inspects the addresses on this host that vipd did not add.
//
// virtual has those that are virtual IPs. They are harmless, because the fence blocks them until this node holds their
// group. Groups with `guard: arp` are left out, because load balancers need such copies. networks has the subnets of
// the other addresses, by interface that some group uses.
func (r *Reconciler) ForeignAddresses() (virtual []health.ForeignAddress, networks map[string][]netip.Prefix) {
	view := r.opts.Replica.View()
	if len(view.Groups) == 0 {
		return nil, nil
	}
	addresses, err := r.opts.Host.Foreign()
	if err != nil {
		r.opts.Log.Warn("cannot list the addresses of other programs", "error", err)
		return nil, nil
	}
	byInterface := map[string]health.ForeignAddress{}
	networks = map[string][]netip.Prefix{}
	var links map[string]vip.Interface
	for _, a := range addresses {
		g := view.GroupOf(a.Prefix.Addr())
		if g == nil {
			subnet := a.Prefix.Masked()
			used := view.Catalog().ByInterface[a.Interface] != nil
			if used && !subnet.IsSingleIP() && !slices.Contains(networks[a.Interface], subnet) {
				networks[a.Interface] = append(networks[a.Interface], subnet)
			}
			continue
		}
		if g.Guard != state.GuardAll {
			continue
		}
		if links == nil {
			links, _ = r.opts.Host.Interfaces() // they only improve the advice on how to remove the address
		}
		found := byInterface[a.Interface]
		byInterface[a.Interface] = health.ForeignAddress{
			Interface:  a.Interface,
			First:      cmp.Or(found.First, a.Prefix),
			Count:      found.Count + 1,
			VirtualMAC: vrrp.IsVirtualMAC(links[a.Interface].MAC),
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byInterface)) {
		virtual = append(virtual, byInterface[name])
	}
	return virtual, networks
}
