package announce

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
)

var allNodes = netip.MustParseAddr("ff02::1")

// source describes the interface that frames are sent from.
type source struct {
	mac    net.HardwareAddr
	router bool // it forwards IPv6
}

// frame returns the Ethernet frame of an address's announcement in a round, counted from 0. For IPv4, even rounds send
// a gratuitous ARP request, as keepalived does, and odd rounds a reply (RFC 5944 section 4.6). Some hosts accept only
// one of the two.
func (s source) frame(ip netip.Addr, round int) ([]byte, error) {
	switch {
	case ip.Is6():
		return s.advertisement(ip)
	case round%2 == 1:
		return s.arp(arp.OperationReply, ip, s.mac, ip)
	}
	return s.arp(arp.OperationRequest, ip, ethernet.Broadcast, ip)
}

func (s source) arp(operation arp.Operation, from netip.Addr, target net.HardwareAddr, ip netip.Addr) ([]byte, error) {
	p, err := arp.NewPacket(operation, s.mac, from, target, ip)
	if err != nil {
		return nil, fmt.Errorf("build an ARP packet: %w", err)
	}
	payload, err := p.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("build an ARP packet: %w", err)
	}
	return s.ethernet(ethernet.Broadcast, ethernet.EtherTypeARP, payload)
}

// advertisement returns the unsolicited advertisement that overrides the neighbours' cache entries.
func (s source) advertisement(ip netip.Addr) ([]byte, error) {
	return s.icmpv6(ip, allNodes, &ndp.NeighborAdvertisement{
		// Without this flag, neighbours would stop using this host as a router (RFC 4861 section 7.2.5).
		Router:        s.router,
		Override:      true,
		TargetAddress: ip,
		Options:       []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: s.mac}},
	})
}

// request returns an ARP request or neighbour solicitation for ip. If from is unspecified, the frame is a probe, which
// changes no neighbour's cache (RFC 5227 section 2.1.1, RFC 4862 section 5.4.2).
func (s source) request(from, ip netip.Addr) ([]byte, error) {
	if ip.Is4() {
		return s.arp(arp.OperationRequest, from, make(net.HardwareAddr, 6), ip)
	}
	group, err := ndp.SolicitedNodeMulticast(ip)
	if err != nil {
		return nil, fmt.Errorf("build a neighbour solicitation: %w", err)
	}
	m := &ndp.NeighborSolicitation{TargetAddress: ip}
	if !from.IsUnspecified() {
		m.Options = []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: s.mac}}
	}
	return s.icmpv6(from, group, m)
}

// unspecified returns the unspecified address of ip's family, which is the sender of a probe.
func unspecified(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// icmpv6 returns the frame of a message to a multicast group, with the hop limit that RFC 4861 section 7.1.2 requires.
func (s source) icmpv6(from, group netip.Addr, m ndp.Message) ([]byte, error) {
	const icmpv6, hopLimit = 58, 255
	message, err := ndp.MarshalMessageChecksum(m, from, group)
	if err != nil {
		return nil, fmt.Errorf("build a neighbour discovery message: %w", err)
	}
	packet := binary.BigEndian.AppendUint32(nil, 6<<28) // RFC 8200 section 3
	packet = binary.BigEndian.AppendUint16(packet, uint16(len(message)))
	packet = append(packet, icmpv6, hopLimit)
	packet = slices.Concat(packet, from.AsSlice(), group.AsSlice(), message)
	to := append(net.HardwareAddr{0x33, 0x33}, group.AsSlice()[12:]...) // RFC 2464 section 7
	return s.ethernet(to, ethernet.EtherTypeIPv6, packet)
}

func (s source) ethernet(to net.HardwareAddr, kind ethernet.EtherType, payload []byte) ([]byte, error) {
	f := ethernet.Frame{Destination: to, Source: s.mac, EtherType: kind, Payload: payload}
	b, err := f.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("build an Ethernet frame: %w", err)
	}
	return b, nil
}
