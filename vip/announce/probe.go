package announce

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Probe sends several rounds of probes. Within a round it sends them in batches and reads replies after each batch, so
// that neither fills a socket buffer.
const (
	probeRounds   = 3
	readInterval  = 10 * time.Millisecond
	readsPerRound = 15
	probeBatch    = 128
	// maxTieBreaks limits how often Probe starts over because another host probes for the same address.
	maxTieBreaks = 3
)

// MACs maps IP addresses to the MAC addresses of the hosts that use them.
type MACs = map[netip.Addr]net.HardwareAddr

// Probe checks whether other hosts on an interface's link use the addresses (RFC 5227 section 2.1, RFC 4862 section
// 5.4), compressed into half a second. It returns the addresses that are taken.
//
// A host that probes for the same address at the same time also counts, because both would take it. To break the tie,
// the host with the lower MAC address probes again and the other one gives up. Probes from the MAC addresses in members
// are ignored: those are cluster members, which the lease keeps from taking the address.
func Probe(ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr) (MACs, error) {
	used := MACs{}
	s, err := listenOn(name, unix.ETH_P_ALL, resolutionFilter)
	if errors.Is(err, errNoNeighbours) {
		return used, nil
	}
	if err != nil {
		return nil, fmt.Errorf("probe for address conflicts: %w", err)
	}
	defer s.Close()
	if slices.ContainsFunc(ips, netip.Addr.Is6) { // other hosts send their probes to solicited-node multicast groups
		all := unix.PacketMreq{Ifindex: int32(s.index), Type: unix.PACKET_MR_ALLMULTI}
		if err := unix.SetsockoptPacketMreq(s.fd, unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &all); err != nil {
			return nil, fmt.Errorf("probe for address conflicts on %s: %w", name, err)
		}
	}
	for attempt := 1; ; attempt++ {
		contenders, err := s.probe(ctx, ips, members, used)
		ips = nil // the next attempt probes only for the contested addresses
		for ip, mac := range contenders {
			switch {
			case used[ip] != nil:
			case attempt == maxTieBreaks, bytes.Compare(mac, s.source.mac) < 0:
				used[ip] = mac
			default:
				ips = append(ips, ip)
			}
		}
		if err != nil || len(ips) == 0 {
			return used, err
		}
	}
}

// probe probes for half a second. It adds the hosts that use the addresses to used, and returns the hosts outside the
// cluster that are probing for them too.
func (s packetSocket) probe(ctx context.Context, ips []netip.Addr, members []net.HardwareAddr, used MACs) (MACs, error) {
	contenders := MACs{}
	next := time.NewTicker(readInterval)
	defer next.Stop()
	batches := slices.Collect(slices.Chunk(ips, max(probeBatch, len(ips)/readsPerRound+1)))
	for i := range probeRounds * readsPerRound {
		if batch := i % readsPerRound; batch < len(batches) {
			if err := s.SendProbes(batches[batch]); err != nil {
				return contenders, err
			}
		}
		select {
		case <-next.C:
		case <-ctx.Done():
			return contenders, ctx.Err()
		}
		for frame := range s.queued() {
			switch ip, mac, isProbe := parseAddressUse(frame); {
			case !slices.Contains(ips, ip) || slices.Equal(mac, s.source.mac):
			case !isProbe:
				used[ip] = mac
			case !slices.ContainsFunc(members, func(member net.HardwareAddr) bool { return slices.Equal(member, mac) }):
				contenders[ip] = mac
			}
		}
	}
	return contenders, nil
}

// Offsets in an Ethernet frame, and types of messages (RFC 4861 sections 4.3 and 4.4).
const (
	icmpv6At               = 14 + 40
	neighbourSolicitation  = 135
	neighbourAdvertisement = 136
)

// onLinkHopLimit proves that a packet has not crossed a router. Neighbour discovery requires it, and a code of 0 (RFC 4861
// sections 7.1.1 and 7.1.2).
const onLinkHopLimit = 255

// resolutionFilter accepts the ARP packets, and the valid neighbour solicitations and advertisements, of other hosts.
var resolutionFilter = []bpf.Instruction{
	bpf.LoadExtension{Num: bpf.ExtType},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 9}, // drop
	bpf.LoadExtension{Num: bpf.ExtProto},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_ARP, SkipTrue: 6},     // accept
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_IPV6, SkipTrue: 6}, // drop
	bpf.LoadAbsolute{Off: 14 + 6, Size: 2},                                // the next header and the hop limit
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMPV6<<8 | onLinkHopLimit, SkipTrue: 4},
	bpf.LoadAbsolute{Off: icmpv6At, Size: 2}, // the type and the code
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: neighbourSolicitation << 8, SkipTrue: 1},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: neighbourAdvertisement << 8, SkipTrue: 1},
	bpf.RetConstant{Val: 256},
	bpf.RetConstant{Val: 0},
}

// parseAddressUse returns the address that the sender of a frame uses or is probing for, and the sender's MAC address.
// The address is invalid if the frame shows neither.
func parseAddressUse(b []byte) (ip netip.Addr, mac net.HardwareAddr, isProbe bool) {
	if len(b) >= 14 && [2]byte(b[12:14]) == [2]byte{0x08, 0x06} { // ARP
		ip, mac := parseARP(b)
		if ip.IsUnspecified() { // a probe
			return netip.AddrFrom4([4]byte(b[38:42])), mac, true
		}
		return ip, mac, false
	}
	if len(b) < icmpv6At+24 {
		return netip.Addr{}, nil, false
	}
	from, _ := netip.AddrFromSlice(b[22:38])
	isProbe = b[icmpv6At] == neighbourSolicitation
	if isProbe && !from.IsUnspecified() {
		return netip.Addr{}, nil, false // ordinary address resolution
	}
	return netip.AddrFrom16([16]byte(b[icmpv6At+8 : icmpv6At+24])), slices.Clone(b[6:12]), isProbe
}
