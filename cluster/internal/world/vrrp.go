package world

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"vipd/cluster/platform"
	"vipd/vrrp"
)

// vrrpSocket is the socket of a virtual router. The world's mu guards it.
type vrrpSocket struct {
	owner   *process
	config  vrrp.ConnConfig
	changed *sync.Cond
	waiting []vrrp.Packet
	closed  bool
}

// RunsOtherVRRP implements platform.Kernel. All routers in this world belong to vipd.
func (processKernel) RunsOtherVRRP() (bool, error) { return false, nil }

// VRRPSource implements platform.Kernel.
func (k processKernel) VRRPSource(name string, ipv6 bool, _ []netip.Addr) (netip.Addr, error) {
	network, host := byte(slices.Index(networks, name)), k.host.ip.As4()[3]
	if ipv6 {
		return netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 14: network, 15: host}), nil
	}
	return netip.AddrFrom4([4]byte{10, network, 0, host}), nil
}

// OpenVRRPSocket implements platform.Kernel.
func (k processKernel) OpenVRRPSocket(config vrrp.ConnConfig) (platform.VRRPSocket, error) {
	w := k.host.world
	s := &vrrpSocket{owner: k.process, config: config, changed: sync.NewCond(&w.mu)}
	err := k.call(func() error {
		w.network.vrrpSockets = append(w.network.vrrpSockets, s)
		return nil
	})
	return s, err
}

// Send implements platform.VRRPSocket.
func (s *vrrpSocket) Send(a vrrp.Advert) error {
	from := s.owner.host
	w := from.world
	w.mu.Lock()
	defer w.mu.Unlock()
	packet := vrrp.Packet{Src: s.config.Source, Dst: a.Dst, TTL: vrrp.TTL, Payload: a.Payload}
	s.owner.act(func() {
		for _, to := range w.network.vrrpSockets {
			if to.owner.host == from || !to.accepts(s.config, a.Dst) {
				continue
			}
			if delay, ok := w.network.delayOn(s.config.Interface, from, to.owner.host); ok {
				w.after(delay, func() {
					to.waiting = append(to.waiting, packet)
					to.changed.Broadcast()
				})
			}
		}
	})
	return nil
}

func (s *vrrpSocket) accepts(sender vrrp.ConnConfig, dst netip.Addr) bool {
	isSameRouter := s.config.Interface == sender.Interface && s.config.VRID == sender.VRID && s.config.Source.Is6() == dst.Is6()
	return isSameRouter && (dst.IsMulticast() || dst == s.config.Source)
}

// Receive implements platform.VRRPSocket.
func (s *vrrpSocket) Receive() (vrrp.Packet, error) {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for !s.closed && (len(s.waiting) == 0 || s.owner.stopped || s.owner.dead) {
		s.changed.Wait()
	}
	if s.closed {
		return vrrp.Packet{}, net.ErrClosed
	}
	first := s.waiting[0]
	s.waiting = s.waiting[1:]
	return first, nil
}

// IsLost implements platform.VRRPSocket. Interfaces in this world are never deleted.
func (*vrrpSocket) IsLost() bool { return false }

// Close implements platform.VRRPSocket.
func (s *vrrpSocket) Close() error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	s.closed = true
	s.changed.Broadcast()
	w.network.vrrpSockets = slices.DeleteFunc(w.network.vrrpSockets, func(other *vrrpSocket) bool { return other == s })
	return nil
}
