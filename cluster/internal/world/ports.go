package world

import (
	"fmt"
	"net"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/vip"
)

// Every host has an interface on each of these networks, and each network has one switch.
const (
	serviceNetwork    = "eth0"
	secondNetwork     = "eth1"
	managementNetwork = "mgmt0" // It has no clients, and may as well be a cable between two hosts.
)

var networks = []string{serviceNetwork, secondNetwork, managementNetwork}

// port is a host's cable and switch port on one network. The counters are the numbers of active faults. The world's mu guards it.
type port struct {
	noCarrier    int
	deaf, mute   int     // frames to and from the host are dropped silently
	vipsFiltered int     // frames from a virtual IP are dropped, as by port security
	loss         float64 // the fraction of frames that is lost in each direction
}

func (p *port) sends() bool    { return p.noCarrier+p.mute == 0 }
func (p *port) receives() bool { return p.noCarrier+p.deaf == 0 }
func (p *port) forwards() bool { return p.sends() && p.receives() }

// carriesVIPs reports whether clients can exchange packets with a virtual IP behind the port.
func (p *port) carriesVIPs() bool { return p.forwards() && p.vipsFiltered == 0 }

// hasPortsFor reports whether clients reach all addresses of a group on the host. The caller holds the world's mu.
func (h *Host) hasPortsFor(g *state.Group) bool {
	return every(g.Addresses, func(a state.Address) bool { return h.ports[a.Interface].carriesVIPs() })
}

// lossFor returns the highest share of frames that the host loses on a network of a group's set. The caller holds the world's mu.
func (h *Host) lossFor(g *state.Group) (loss float64) {
	for _, member := range h.world.orders.setOf(g) {
		for _, a := range member.Addresses {
			loss = max(loss, h.ports[a.Interface].loss)
		}
	}
	return loss
}

// carriesDatagrams reports whether two hosts exchange datagrams on a network, over cables that lose at most maxLoss. The caller
// holds the world's mu.
func (n *network) carriesDatagrams(name string, a, b *Host, maxLoss float64) bool {
	isClean := a == b || max(a.ports[name].loss, b.ports[name].loss) <= maxLoss
	return isClean && a.udpBlocked+b.udpBlocked == 0 && n.connects(name, a, b) && n.connects(name, b, a)
}

// PullCable takes the carrier from one of a host's interfaces.
func (w *World) PullCable(h *Host, network string) (repair func()) {
	return w.portFault(h, network, "has no carrier", func(p *port, delta int) {
		p.noCarrier += delta
		h.notifyWatchers()
	})
}

// CutCable makes a host's switch port stop forwarding, while it keeps its carrier.
func (w *World) CutCable(h *Host, network string) (repair func()) {
	return w.portFault(h, network, "does not forward", func(p *port, delta int) {
		p.deaf += delta
		p.mute += delta
	})
}

// CutInbound is like CutCable, but the host can still send.
func (w *World) CutInbound(h *Host, network string) (repair func()) {
	return w.portFault(h, network, "receives nothing", func(p *port, delta int) { p.deaf += delta })
}

// CutOutbound is like CutCable, but the host can still receive.
func (w *World) CutOutbound(h *Host, network string) (repair func()) {
	return w.portFault(h, network, "sends nothing", func(p *port, delta int) { p.mute += delta })
}

// DamageCable makes a host's cable lose a fraction of its frames in each direction.
func (w *World) DamageCable(h *Host, network string, loss float64) (repair func()) {
	return w.portFault(h, network, fmt.Sprintf("loses %.0f %%", 100*loss), func(p *port, delta int) {
		p.loss = loss * float64(max(delta, 0))
	})
}

// Unplug cuts a host's cable on the service network.
func (w *World) Unplug(h *Host) (repair func()) { return w.CutCable(h, serviceNetwork) }

// FilterVIPs makes a host's switch port on the service network drop all source addresses except the host's own, as
// port security does.
func (w *World) FilterVIPs(h *Host) (repair func()) {
	return w.portFault(h, serviceNetwork, "drops virtual IPs", func(p *port, delta int) { p.vipsFiltered += delta })
}

// RebootSwitch takes the carrier from all ports of a network. The repair brings them back one by one, beginning with the last
// host's, and virtual time passes meanwhile.
func (w *World) RebootSwitch(network string) (repair func()) {
	var repairs []func()
	for _, h := range w.fullNodes() {
		repairs = append(repairs, w.PullCable(h, network))
	}
	return func() {
		for i := range repairs {
			time.Sleep(min(time.Duration(i), 1) * 1500 * time.Millisecond)
			repairs[len(repairs)-1-i]()
		}
	}
}

// portFault calls count with 1 to begin a fault, and with -1 to end it.
func (w *World) portFault(h *Host, network, what string, count func(p *port, delta int)) (repair func()) {
	var p *port
	w.fault(func() {
		p = h.ports[network] // repairNetwork replaces the ports, so that a later repair has no effect
		count(p, 1)
	}, "fault: %s of %s %s", network, h.Name, what)
	return func() { w.fault(func() { count(p, -1) }, "repaired: %s of %s %s", network, h.Name, what) }
}

func healthyPorts() map[string]*port {
	ports := map[string]*port{}
	for _, network := range networks {
		ports[network] = &port{}
	}
	return ports
}

// isUnplugged reports whether the host's port on the service network fails to forward. The caller holds the world's mu.
func (h *Host) isUnplugged() bool { return !h.ports[serviceNetwork].forwards() }

// filtersVIPs reports whether the host's port on the service network drops virtual IPs. The caller holds the world's mu.
func (h *Host) filtersVIPs() bool { return h.ports[serviceNetwork].vipsFiltered > 0 }

// Interfaces implements platform.Addresses.
func (a *addresses) Interfaces() (map[string]vip.Interface, error) {
	h := a.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	all := map[string]vip.Interface{serviceLink: {Index: 1, Name: serviceLink, Up: true, Running: !h.serviceDown.Load()}}
	for i, name := range networks {
		hasCarrier := h.ports[name].noCarrier == 0
		all[name] = vip.Interface{Index: 2 + i, Name: name, Up: true, Running: hasCarrier, MAC: h.mac(name), IPv6: true}
	}
	return all, nil
}

func (h *Host) mac(network string) net.HardwareAddr {
	return append(net.HardwareAddr{2, byte(slices.Index(networks, network))}, h.ip.AsSlice()...)
}
