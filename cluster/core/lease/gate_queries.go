package lease

import (
	"maps"
	"net/netip"

	"vipd/cluster/uptime"
)

// Granted returns the addresses that a quorum grants to this node.
func (g *Gate) Granted() map[netip.Addr]Grant {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.granted)
}

// Permits reports whether this host may serve ip now, whether or not it does. That takes a grant and a running lease. The VRRP
// fallback has neither, so it sets withoutLease, and asks whether AllowWithoutLease still covers ip.
func (g *Gate) Permits(ip netip.Addr, withoutLease bool) bool {
	if withoutLease {
		return g.permitsWithoutLease(ip)
	}
	return g.permitsByGrant(ip)
}

func (g *Gate) permitsByGrant(ip netip.Addr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isGranted(ip) && g.clock.Now().Before(g.leaseUntil)
}

func (g *Gate) permitsWithoutLease(ip netip.Addr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unleased[ip] && g.clock.Now().Before(g.unleasedUntil)
}

// HoldsWithoutLease reports whether this host serves an address that is not granted to it.
func (g *Gate) HoldsWithoutLease() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.clock.Now().Before(g.unleasedUntil) && !g.Fence.passesOnly(g.isGranted)
}

// Deadline returns until when this host may serve addresses, with a lease or without. It returns 0 if it may not.
func (g *Gate) Deadline() uptime.Instant {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.deadline()
}

// isGranted reports whether ip is granted, whatever the time. The caller holds mu.
func (g *Gate) isGranted(ip netip.Addr) bool {
	_, isGranted := g.granted[ip]
	return isGranted
}
