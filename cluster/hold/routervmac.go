package hold

import (
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/state"
	"vipd/vrrp"
)

// vmacOf returns the interface that has the VRRP MAC address of a group's virtual router; nil if the group uses its
// interface's own address. If several interfaces use one VRID, all but the first have longer names.
func vmacOf(view *state.State, g *state.Group) *vrrp.VirtualMAC {
	if g.VRRP == nil || !g.VRRP.VirtualMAC {
		return nil
	}
	v := &vrrp.VirtualMAC{Parent: g.Interface, VRID: g.VRRP.RouterID, IPv6: networkOf(g).IPv6}
	parents := map[string]bool{}
	for _, other := range view.Catalog().VRRP {
		if other.VRRP.VirtualMAC && other.VRRP.RouterID == v.VRID && networkOf(other).IPv6 == v.IPv6 {
			parents[other.Interface] = true
		}
	}
	if place := slices.Index(slices.Sorted(maps.Keys(parents)), g.Interface); place > 0 {
		v.Name = fmt.Sprintf("%s.%d", v.LinkName(), place+1)
	}
	return v
}

// onVirtualMACs moves addresses from the groups' interfaces to the virtual MACs there, where groups have them.
func onVirtualMACs(view *state.State, holdings []state.Holding) {
	for i, h := range holdings {
		g := view.Groups[h.Group]
		v := vmacOf(view, g)
		if v == nil {
			continue
		}
		placed := slices.Clone(h.Addresses)
		for j := range placed {
			if placed[j].Interface == g.Interface {
				placed[j].Interface = v.LinkName()
			}
		}
		holdings[i].Addresses = placed
	}
}

// createVMAC sets up a master's virtual MAC before its first advert. Multicast adverts then leave and arrive by the virtual
// MAC. Unicast adverts stay on the group's interface, whose address the peers know. The caller holds mu.
func (m *RouterManager) createVMAC(r *router) error {
	if r.vmac == nil || r.vmacUp {
		return nil
	}
	if err := r.vmac.Create(); err != nil {
		return err
	}
	name, cfg := r.vmac.LinkName(), r.machine.Config()
	r.vmacUp, m.vmacs[name] = true, *r.vmac
	if len(cfg.Peers) > 0 {
		return nil
	}
	var err error
	r.vmacConn, err = m.listen(r, vrrp.ConnConfig{Interface: name, VRID: cfg.VRID, Source: cfg.Source, Borrowed: true})
	return err
}

// leaveVMAC makes a router use its group's interface again.
func (r *router) leaveVMAC() {
	if r.vmacConn != nil {
		r.vmacConn.Close()
	}
	r.vmacUp, r.vmacConn = false, nil
}

// removeVMACs removes the virtual MACs that no master uses any more. Call it when the addresses are gone from them. The
// caller holds mu.
func (m *RouterManager) removeVMACs() {
	unused := maps.Clone(m.vmacs)
	for _, r := range m.routers {
		if r.machine.State() != vrrp.Master {
			r.leaveVMAC()
		} else if r.vmac != nil {
			delete(unused, r.vmac.LinkName())
		}
	}
	for name, v := range unused {
		delete(m.vmacs, name)
		if err := v.Remove(); err != nil {
			m.Log.Warn("cannot remove a virtual MAC", "error", err)
		}
	}
}
