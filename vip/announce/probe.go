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

// Each address is asked for several times, with the same pause after each question, and after the last. In that time, the
// addresses are asked for in parts, and answers are read after each part. So neither fills a socket's buffer.
const (
	probes       = 3
	readInterval = 10 * time.Millisecond
	readsPerTime = 15
	askedAtOnce  = 128
	// turns limits how often a host asks for an address that another host asks for at the same time.
	turns = 3
)

// Probe asks whether other hosts have addresses on an interface's network, like a host that is about to use them (RFC 5227 section
// 2.1, RFC 4862 section 5.4), but within half a second. It returns the hardware address of the host for each address in use. A host
// that asks for the same address at the same time counts as well, since both would take it. Of two such hosts, the one with the lower
// hardware address asks again at once, while the other one gives up: otherwise both might continue like this for a long time.
// Hosts with one of the friends' hardware addresses may ask: they agree with this one on who takes an address.
func Probe(ctx context.Context, name string, ips []netip.Addr, friends []net.HardwareAddr) (map[netip.Addr]net.HardwareAddr, error) {
	used := map[netip.Addr]net.HardwareAddr{}
	s, err := listenOn(name, unix.ETH_P_ALL, resolution)
	if errors.Is(err, errNoNeighbours) {
		return used, nil
	}
	if err != nil {
		return nil, fmt.Errorf("ask for other hosts with an address: %w", err)
	}
	defer s.Close()
	if slices.ContainsFunc(ips, netip.Addr.Is6) { // other hosts ask a multicast group of their own for each address
		all := unix.PacketMreq{Ifindex: int32(s.index), Type: unix.PACKET_MR_ALLMULTI}
		if err := unix.SetsockoptPacketMreq(s.fd, unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &all); err != nil {
			return nil, fmt.Errorf("ask on %s for other hosts with an address: %w", name, err)
		}
	}
	for turn := 1; ; turn++ {
		rivals, err := s.probe(ctx, ips, friends, used)
		ips = nil // next, only ask for addresses that are in dispute
		for ip, by := range rivals {
			switch {
			case used[ip] != nil:
			case turn == turns, bytes.Compare(by, s.source.mac) < 0:
				used[ip] = by
			default:
				ips = append(ips, ip)
			}
		}
		if err != nil || len(ips) == 0 {
			return used, err
		}
	}
}

// probe asks for half a second. It adds the hosts that have addresses to used, and returns those that ask for them and are
// no friends.
func (s packetSocket) probe(ctx context.Context, ips []netip.Addr, friends []net.HardwareAddr, used map[netip.Addr]net.HardwareAddr) (rivals map[netip.Addr]net.HardwareAddr, err error) {
	rivals = map[netip.Addr]net.HardwareAddr{}
	next := time.NewTicker(readInterval)
	defer next.Stop()
	parts := slices.Collect(slices.Chunk(ips, max(askedAtOnce, len(ips)/readsPerTime+1)))
	b := make([]byte, 256)
	for i := range probes * readsPerTime {
		if part := i % readsPerTime; part < len(parts) {
			if err := s.SendProbes(parts[part]); err != nil {
				return rivals, err
			}
		}
		select {
		case <-next.C:
		case <-ctx.Done():
			return rivals, ctx.Err()
		}
		for frame := s.receive(b); frame != nil; frame = s.receive(b) {
			switch ip, by, asks := claimedBy(frame); {
			case !slices.Contains(ips, ip) || slices.Equal(by, s.source.mac):
			case !asks:
				used[ip] = by
			case !slices.ContainsFunc(friends, func(friend net.HardwareAddr) bool { return slices.Equal(friend, by) }):
				rivals[ip] = by
			}
		}
	}
	return rivals, nil
}

// Offsets in an Ethernet frame, and types of messages (RFC 4861 sections 4.3 and 4.4).
const (
	icmpv6At               = 14 + 40
	neighbourSolicitation  = 135
	neighbourAdvertisement = 136
)

// resolution accepts the ARP packets, neighbour solicitations and advertisements of other hosts.
var resolution = []bpf.Instruction{
	bpf.LoadExtension{Num: bpf.ExtType},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 9}, // drop
	bpf.LoadExtension{Num: bpf.ExtProto},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_ARP, SkipTrue: 6},     // accept
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.ETH_P_IPV6, SkipTrue: 6}, // drop
	bpf.LoadAbsolute{Off: 14 + 6, Size: 1},                                // next header
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMPV6, SkipTrue: 4},
	bpf.LoadAbsolute{Off: icmpv6At, Size: 1},
	bpf.JumpIf{Cond: bpf.JumpEqual, Val: neighbourSolicitation, SkipTrue: 1},
	bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: neighbourAdvertisement, SkipTrue: 1},
	bpf.RetConstant{Val: 256},
	bpf.RetConstant{Val: 0},
}

// claimedBy returns the address that the sender of a frame has, or asks for because it wants to use it, and the sender's hardware
// address.
func claimedBy(b []byte) (ip netip.Addr, by net.HardwareAddr, asks bool) {
	if len(b) >= 14 && [2]byte(b[12:14]) == [2]byte{0x08, 0x06} { // ARP
		ip, by := parseARP(b)
		if ip.IsUnspecified() { // a probe
			return netip.AddrFrom4([4]byte(b[38:42])), by, true
		}
		return ip, by, false
	}
	if len(b) < icmpv6At+24 {
		return netip.Addr{}, nil, false
	}
	from, _ := netip.AddrFromSlice(b[22:38])
	asks = b[icmpv6At] == neighbourSolicitation
	if asks && !from.IsUnspecified() {
		return netip.Addr{}, nil, false // it only looks for a neighbour
	}
	return netip.AddrFrom16([16]byte(b[icmpv6At+8 : icmpv6At+24])), slices.Clone(b[6:12]), asks
}
