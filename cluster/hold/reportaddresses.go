package hold

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/state"
	"vipd/vip"
	"vipd/vrrp"
)

// fenceUnrest is how long a node reports that its fence was removed. Restoring it takes milliseconds, but a program that
// removes it again and again must not fill the history.
const fenceUnrest = 10 * time.Second

// AddTo adds to a report what this node holds and what is in its way.
func (r *Reconciler) AddTo(report *health.Report) {
	report.Guarded = r.GuardedIndex() // first, so that the groups are not those of an older specification
	report.Holds, report.Refused = r.Active().Groups, r.Refused()
	report.Claimed = r.foreignClaims()
	report.ForeignAddresses, report.Networks = r.ForeignAddresses()
	report.Unfenced, report.FenceRemoved = !r.Host.Gate.Enforced(), r.Host.Gate.RemovedWithin(fenceUnrest)
	report.Gateways, _ = r.Host.Gateways() // they only help to find mistakes in a specification
}

// foreignClaims returns which other hosts claim addresses that this node holds, by address, shortened for the report; nil:
// none.
func (r *Reconciler) foreignClaims() map[string]string {
	by := map[string]string{}
	for _, c := range r.Announcer.Conflicts() {
		by[c.Addr.String()] = fmt.Sprintf("%s also claims %s on %s", r.Reports.HostOf(c.MAC), c.Addr, c.Interface)
	}
	return health.FirstFew(by)
}

// ForeignAddresses returns virtual addresses on this host that vipd did not put there. They do no harm: the fence keeps them
// silent until this node holds the address. Groups with `guard: arp` are left out, because load balancing needs copies on
// other hosts. networks are those of the host's own addresses, by interface that groups use.
func (r *Reconciler) ForeignAddresses() (virtual []health.ForeignAddress, networks map[string][]netip.Prefix) {
	view := r.Raft.View()
	if len(view.Groups) == 0 {
		return nil, nil
	}
	there, err := r.Host.Foreign()
	if err != nil {
		r.Log.Warn("cannot look for virtual addresses of other programs", "error", err)
		return nil, nil
	}
	used := view.Catalog().ByInterface
	var links map[string]vip.Interface
	found := map[string]health.ForeignAddress{}
	networks = map[string][]netip.Prefix{}
	for _, c := range there {
		g, network := view.GroupOf(c.Prefix.Addr()), c.Prefix.Masked()
		switch {
		case g != nil && g.Guard == state.GuardAll:
			if links == nil {
				links, _ = r.Host.Interfaces() // they only help to say what to remove
			}
			s, link := found[c.Interface], links[c.Interface]
			found[c.Interface] = health.ForeignAddress{Interface: c.Interface, First: cmp.Or(s.First, c.Prefix), Count: s.Count + 1, VirtualMAC: vrrp.IsVirtualMAC(link.MAC)}
		case g == nil && used[c.Interface] != nil && !network.IsSingleIP() && !slices.Contains(networks[c.Interface], network):
			networks[c.Interface] = append(networks[c.Interface], network)
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b health.ForeignAddress) int { return cmp.Compare(a.Interface, b.Interface) }), networks
}
