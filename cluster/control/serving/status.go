package serving

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/vip"
	"vipd/vrrp"
)

// Status describes what this node serves, and what prevents it from serving more.
type Status struct {
	SpecIndex uint64              // see [ActiveGroups]
	Groups    map[string]uint64   // see [ActiveGroups]
	Handovers map[string]Handover // see [ActiveGroups]

	// Released has the time since each group that this node has just handed over left it.
	Released map[string]time.Duration

	// Ineligible explains, by group, why this node must not be assigned it.
	Ineligible map[string]string
	// Refused explains, by group, why any other node should take it: the kernel has recently refused an address, or
	// the service has failed.
	Refused map[string]string
	// Avoided explains, by group, why this node should be the last choice for it.
	Avoided map[string]string

	// ServiceFailures has the groups whose service did not work on this node.
	ServiceFailures map[string]health.ServiceFailure
	// FailsOnLoopback lists the groups in Avoided whose service keeps failing on this node's loopback address, sorted.
	FailsOnLoopback []string
	// OnProbation lists the groups that this node must not preempt yet, because they have failed here repeatedly.
	OnProbation []string

	// Networks has the subnets of the host's own addresses, by interface that some group uses.
	Networks map[string][]netip.Prefix
	// Gateways are the next hops of the host's default routes.
	Gateways   []netip.Addr
	Conditions []condition.Condition
}

// Status returns the current status. It reads the host's addresses and routes.
func (r *Reconciler) Status() Status {
	s := Status{Ineligible: map[string]string{}, Refused: map[string]string{}, Avoided: map[string]string{}}
	cluster := r.opts.Health.Cluster()
	r.mu.Lock()
	s.SpecIndex = r.active.SpecIndex
	s.Groups = r.active.Groups
	s.Handovers = r.active.Handovers
	s.Released = r.recentReleases()
	r.addRefusals(&s, cluster.State)
	r.mu.Unlock()

	node := r.opts.Self.Node
	r.services.addTo(&s, cluster)
	r.standby.addTo(&s, cluster)
	r.scripts.addTo(&s, cluster.State, node)
	r.units.addTo(&s, cluster.State, node)
	s.Conditions = append(r.conflicts(), s.Conditions...)
	var foreign []ForeignAddress
	foreign, s.Networks = r.ForeignAddresses()
	for _, address := range foreign {
		s.Conditions = append(s.Conditions, address.condition(node))
	}
	s.Gateways, _ = r.opts.Host.Gateways() // they only help to find mistakes in a specification
	return s
}

// conflicts returns a condition for each served address that another host claims too, in a stable order.
func (r *Reconciler) conflicts() []condition.Condition {
	cluster := r.opts.Health.Cluster()
	var conflicts condition.List
	for _, c := range r.opts.Server.Conflicts() {
		if g := cluster.State.GroupOf(c.Addr); g != nil {
			detail := fmt.Sprintf("%s also claims %s on %s", cluster.HostOf(c.MAC), c.Addr, c.Interface)
			conflicts = append(conflicts, condition.OfGroup(condition.AddressConflict, g.Name, r.opts.Self.Node, detail))
		}
	}
	conflicts.Sort()
	return conflicts
}

// ForeignAddresses inspects the addresses on this host that vipd did not add.
//
// virtual has those that are virtual IPs. They are harmless, because the fence blocks them until this node holds their
// group. Groups with `guard: arp` are left out, because load balancers need such copies. So are the cloud groups that
// this node serves, because a cloud's agent adds each address that is assigned to the host. networks has the subnets of
// the other addresses, by interface that some group uses.
func (r *Reconciler) ForeignAddresses() (virtual []ForeignAddress, networks map[string][]netip.Prefix) {
	view := r.opts.Health.Cluster().State
	if len(view.Groups) == 0 {
		return nil, nil
	}
	addresses, err := r.opts.Host.Foreign()
	if err != nil {
		r.opts.Log.Warn("cannot list the addresses of other programs", "error", err)
		return nil, nil
	}
	byInterface := map[string]ForeignAddress{}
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
		if g.Guard != state.GuardAll || (g.Attach != nil && r.Active().Groups[g.Name] != 0) {
			continue
		}
		if links == nil {
			links, _ = r.opts.Host.Interfaces() // they only improve the advice on how to remove the address
		}
		found := byInterface[a.Interface]
		byInterface[a.Interface] = ForeignAddress{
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

// ForeignAddress summarizes the virtual IPs that another program has configured on one interface.
type ForeignAddress struct {
	Interface string
	First     netip.Prefix
	Count     int
	// VirtualMAC is set if the interface has a VRRP MAC address, and so exists only for virtual IPs.
	VirtualMAC bool
}

// Removal returns the shell command that removes the first address.
func (a ForeignAddress) Removal() string {
	if a.VirtualMAC {
		return "ip link delete " + a.Interface // left behind by a keepalived that was killed
	}
	return fmt.Sprintf("ip address delete %s dev %s", a.First, a.Interface)
}

func (a ForeignAddress) condition(node string) condition.Condition {
	detail := fmt.Sprintf("%s on %s", a.First.Addr(), a.Interface)
	if a.Count > 1 {
		detail += fmt.Sprintf(" and %d more", a.Count-1)
	}
	return condition.OfNode(condition.ForeignAddress, node, detail+"; `"+a.Removal()+"` removes it")
}
