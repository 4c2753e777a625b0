package hold

import (
	"net/netip"
	"slices"

	"vipd/cluster/loop"
	"vipd/vip"
	"vipd/vip/announce"
)

// LinksChanged asks for new announcements on links whose neighbours may have to learn another port or MAC address.
func (r *Reconciler) LinksChanged(moved []string) {
	r.mu.Lock()
	for _, link := range moved {
		r.movedLinks[link] = true
	}
	r.mu.Unlock()
	loop.Wake(r.wake)
	r.Reports.Outdated.Notify()
}

// announceMoved announces the held addresses on the links that LinksChanged named, and on VLANs and macvlans above them.
func (r *Reconciler) announceMoved() {
	r.mu.Lock()
	moved := r.movedLinks
	r.movedLinks = map[string]bool{}
	r.mu.Unlock()
	if len(moved) == 0 {
		return
	}
	r.announce(slices.DeleteFunc(slices.Clone(r.permitted), func(a vip.Address) bool {
		return !moved[a.Interface] && !moved[r.Links.Health(a.Interface).Link]
	}))
}

// announce announces addresses on their links.
func (r *Reconciler) announce(list []vip.Address) {
	var targets []announce.Target
	for _, a := range list {
		targets = append(targets, announce.Target{Addr: a.Prefix.Addr(), Interface: a.Interface})
	}
	r.Announcer.Announce(targets)
}

// toAnnounce returns the addresses to announce: those that were added, also after another program had removed them; and
// those that were on the host already, but whose packets pass only now.
func toAnnounce(fresh []vip.Address, out vip.Outcome) []vip.Address {
	if len(fresh) == 0 {
		return out.Added
	}
	present := map[netip.Addr]bool{}
	for _, ip := range out.Present {
		present[ip] = true
	}
	for _, a := range out.Added {
		delete(present, a.Prefix.Addr())
	}
	list := slices.Clone(out.Added)
	for _, a := range fresh {
		if present[a.Prefix.Addr()] {
			list = append(list, a)
		}
	}
	return list
}
