package world

import (
	"net/netip"
	"slices"
	"syscall"

	"vipd/cluster/platform"
	"vipd/vip"
)

// addressOn returns the host's address on a network. The daemon listens only on some of them.
func (h *Host) addressOn(network string) netip.Addr {
	if network == h.world.setup.clusterNetwork() {
		return h.ip
	}
	ip := h.ip.As4()
	ip[1] = byte(100 + slices.Index(networks, network))
	return netip.AddrFrom4(ip)
}

// networkOf returns the network of one of a host's addresses.
func (h *Host) networkOf(ip netip.Addr) string {
	if ip == h.ip {
		return h.world.setup.clusterNetwork()
	}
	return networks[ip.As4()[1]-100]
}

// listen returns the addresses in the host's node file.
func (h *Host) listen() (addresses []netip.Addr) {
	if h.isWitness() || len(h.links) == 0 {
		return []netip.Addr{h.ip}
	}
	for _, network := range h.links {
		addresses = append(addresses, h.addressOn(network))
	}
	return addresses
}

// RouteTo implements platform.Network. No router connects the networks.
func (p *process) RouteTo(remote netip.Addr, own []netip.Addr) vip.Way {
	w := p.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	network := w.setup.clusterNetwork()
	peer := w.network.hosts[remote]
	if peer != nil && !p.host.isWitness() {
		network = peer.networkOf(remote)
	}
	way := vip.Way{Interface: network, IsDirect: peer != nil && !p.host.isWitness()}
	if local := p.host.addressOn(network); slices.Contains(own, local) {
		way.Local = local
	}
	return way
}

// frames is a packet socket. It is a UDP socket in disguise, on port 0 of the host's address on that network.
type frames struct {
	*packets
	network string
}

// ListenFrames implements platform.Network.
func (p *process) ListenFrames(iface string) (platform.Frames, error) {
	if !slices.Contains(networks, iface) {
		return nil, syscall.ENODEV
	}
	socket, err := p.listenPackets(netip.AddrPortFrom(p.host.addressOn(iface), 0))
	return frames{socket, iface}, err
}

// Receive implements platform.Frames.
func (f frames) Receive(buffer []byte) (n int, from [6]byte, err error) {
	n, source, err := f.packets.Receive(buffer)
	if err != nil {
		return 0, from, err
	}
	w := f.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	return n, [6]byte(w.network.hosts[source.Addr()].mac(f.network)), nil
}

// Send implements platform.Frames.
func (f frames) Send(data []byte, to [6]byte) error {
	const mtu = 1500
	if len(data) > mtu {
		return syscall.EMSGSIZE
	}
	w := f.owner.host.world
	w.mu.Lock()
	peer := w.network.hosts[netip.AddrFrom4([4]byte(to[2:]))]
	w.mu.Unlock()
	if peer == nil {
		return nil
	}
	return f.packets.Send(data, netip.AddrPortFrom(peer.addressOn(f.network), 0))
}
