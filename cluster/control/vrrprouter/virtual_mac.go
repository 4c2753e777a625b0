package vrrprouter

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/vrrp"
)

// OnVirtualMACs returns a copy of holdings in which the addresses of groups with `virtual_mac` are on the virtual MAC
// interface instead of the group's interface.
func OnVirtualMACs(view *state.State, holdings []state.Holding) []state.Holding {
	holdings = slices.Clone(holdings)
	for i, h := range holdings {
		g := view.Groups[h.Group]
		vmac := virtualMACOf(view, g)
		if vmac == nil {
			continue
		}
		addresses := slices.Clone(h.Addresses)
		for j := range addresses {
			if addresses[j].Interface == g.Interface {
				addresses[j].Interface = vmac.LinkName()
			}
		}
		holdings[i].Addresses = addresses
	}
	return holdings
}

// virtualMACOf returns a group's virtual MAC interface, or nil if it has none. If groups on several interfaces share a
// VRID and do not choose a name, all but the first get a numeric suffix.
func virtualMACOf(view *state.State, g *state.Group) *vrrp.VirtualMAC {
	if g.VRRP == nil || !g.VRRP.VirtualMAC {
		return nil
	}
	vmac := &vrrp.VirtualMAC{
		Parent: g.Interface,
		VRID:   g.VRRP.RouterID,
		IPv6:   networkOf(g).ipv6,
		Name:   g.VRRP.VirtualMACName,
	}
	if vmac.Name != "" {
		return vmac
	}
	parents := map[string]bool{}
	for _, other := range view.Catalog().VRRP {
		usesDefaultName := other.VRRP.VirtualMAC && other.VRRP.VirtualMACName == ""
		if usesDefaultName && other.VRRP.RouterID == vmac.VRID && networkOf(other).ipv6 == vmac.IPv6 {
			parents[other.Interface] = true
		}
	}
	if i := slices.Index(slices.Sorted(maps.Keys(parents)), g.Interface); i > 0 {
		vmac.Name = fmt.Sprintf("%s.%d", vmac.LinkName(), i+1)
	}
	return vmac
}

// createVirtualMAC creates a MASTER's virtual MAC interface before its first advert. Multicast adverts then use that
// interface. Unicast adverts stay on the group's interface, whose address the peers know. The caller holds mu.
func (m *Manager) createVirtualMAC(r *router) error {
	if r.vmac == nil || r.vmacUp {
		return nil
	}
	if err := r.vmac.Create(); err != nil {
		return err
	}
	name := r.vmac.LinkName()
	r.vmacUp = true
	m.vmacs[name] = *r.vmac

	cfg := r.machine.Config()
	if len(cfg.Peers) > 0 {
		return nil
	}
	var err error
	r.vmacConn, err = m.listenFor(r, vrrp.ConnConfig{Interface: name, VRID: cfg.VRID, Source: cfg.Source, Borrowed: true})
	return err
}

// settingsInterval is how often the settings of virtual MAC interfaces are polled. The kernel announces only a change of rp_filter.
const settingsInterval = 5 * time.Second

// restoreVirtualMACs undoes other programs' changes to the settings of the virtual MAC interfaces. The caller holds mu.
func (m *Manager) restoreVirtualMACs() {
	m.vmacsSeenAt = time.Now()
	for _, vmac := range m.vmacs {
		if err := vmac.RestoreSettings(); err != nil {
			m.opts.Log.Warn("a virtual MAC interface may drop packets", "error", err)
		}
	}
}

// removeUnusedVirtualMACs removes the interfaces that no MASTER uses. Their addresses must be gone already. The caller
// holds mu.
func (m *Manager) removeUnusedVirtualMACs() {
	unused := maps.Clone(m.vmacs)
	for _, r := range m.routers {
		if r.machine.State() != vrrp.Master {
			r.leaveVirtualMAC()
		} else if r.vmac != nil {
			delete(unused, r.vmac.LinkName())
		}
	}
	for name, vmac := range unused {
		if err := vmac.Remove(); err != nil {
			m.opts.Log.Warn("cannot remove a virtual MAC interface", "error", err)
			continue // The next call tries again.
		}
		delete(m.vmacs, name)
	}
}
