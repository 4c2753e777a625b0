package announce

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Resolve sends one ARP request or neighbour solicitation for each address, as a client would. It returns the MAC
// addresses from the replies, as soon as all have arrived or after wait.
//
// No request is sent from an address in virtual: a request updates the neighbours' caches with its sender, which only
// the holder of a virtual IP may do.
func Resolve(
	ctx context.Context, name string, ips []netip.Addr, virtual map[netip.Addr]bool, wait time.Duration,
) (MACs, error) {
	own, err := nonVirtualAddresses(name, virtual)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return len(sendersOf(own, ip)) == 0 }) {
		return nil, fmt.Errorf("%s has no link-local address to send from", name)
	}
	s, err := listenOn(name, unix.ETH_P_ALL, resolutionFilter)
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(s.fd), name) // reads block, unlike those of s
	defer socket.Close()
	for _, ip := range ips {
		for _, from := range sendersOf(own, ip) {
			request, err := s.source.request(from, ip)
			if err != nil {
				return nil, err
			}
			if err := unix.Send(s.fd, request, 0); err != nil {
				return nil, fmt.Errorf("send: %w", err)
			}
		}
	}
	if err := socket.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return nil, fmt.Errorf("set the deadline for replies: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Now()) })()
	found := MACs{}
	record := func(frame []byte) {
		if ip, mac, isProbe := parseAddressUse(frame); slices.Contains(ips, ip) && !isProbe {
			found[ip] = mac
		}
	}
	buffer := make([]byte, 256)
	for len(found) < len(ips) {
		n, err := socket.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			// On a busy host, replies may have arrived while this process was waiting for a CPU.
			for frame := range s.queued() {
				record(frame)
			}
			if len(found) < len(ips) {
				return found, ctx.Err()
			}
			break
		}
		if err != nil {
			return nil, err
		}
		record(buffer[:n])
	}
	return found, nil
}

// sendersOf returns the source addresses for requests for ip. For IPv6 that is the link-local address, if there is one.
// For IPv4 it is an address in ip's subnet. Without one, two requests are needed: some hosts reply only to an address
// that they have a route to, and others only to a probe (RFC 5227 section 2.1.1).
func sendersOf(own []netip.Prefix, ip netip.Addr) []netip.Addr {
	var other netip.Addr
	for _, p := range own {
		switch {
		case p.Addr().Is4() != ip.Is4():
		case ip.Is6() && p.Addr().IsLinkLocalUnicast(), ip.Is4() && p.Contains(ip):
			return []netip.Addr{p.Addr()}
		case !other.IsValid():
			other = p.Addr()
		}
	}
	switch {
	case ip.Is6():
		return nil
	case other.IsValid():
		return []netip.Addr{other, netip.IPv4Unspecified()}
	}
	return []netip.Addr{netip.IPv4Unspecified()}
}

// nonVirtualAddresses lists the addresses of an interface that are not in virtual.
func nonVirtualAddresses(name string, virtual map[netip.Addr]bool) ([]netip.Prefix, error) {
	ifi, err := vip.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("it has no interface %s", name)
	}
	list, err := ifi.Addrs()
	if err != nil {
		return nil, fmt.Errorf("list the addresses of %s: %w", name, err)
	}
	var own []netip.Prefix
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil && !virtual[p.Addr()] {
			own = append(own, p)
		}
	}
	return own, nil
}
