package world

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// helloSocket sends and receives broadcasts on the service network.
type helloSocket struct {
	owner   *process
	waiting [][]byte
}

// cabled reports whether a and b are two different hosts that are both plugged into the service network.
func cabled(a, b *Host) bool {
	return a != b && (a.unplugged+b.unplugged == 0 || a.world.blindProbes)
}

// heavyLoss is the share of lost packets from which nine requests in a row may get no reply.
const heavyLoss = 0.1

// checkBlackholeIsReal fails the scenario unless a host has a reason to take a group for blackholed, which makes that host
// the group's last choice for good. The caller holds the world's mu.
func (h *Host) checkBlackholeIsReal() {
	if !h.world.safetyOnly && !h.mayMissProbes() {
		h.world.fail("%s takes a group for blackholed, although nothing drops its virtual IPs", h.Name)
	}
}

// mayMissProbes reports whether a recent fault can have failed three probes of a host's virtual IPs in a row, while the host
// itself stayed reachable. The caller holds the world's mu.
func (h *Host) mayMissProbes() bool {
	w := h.world
	const probingTime = 5 * time.Second
	// Like lost packets, several outages that are too brief for the hellos can hit three probes in a row. A probe
	// passes the prober's port as well as the holder's, so the outages may be on different hosts.
	isIntermittent := time.Since(w.history.earlierPortOutageAt) <= probingTime
	return isIntermittent || time.Since(latest(h.faults.filteredAt, w.history.heavyLossAt)) <= probingTime
}

// firstHelloTime is how long a node that has just started may wait before it sends hellos. It needs its peers' reports.
const firstHelloTime = loop.Tick + 300*time.Millisecond

// OpenHelloSocket implements platform.Kernel.
func (k processKernel) OpenHelloSocket(string) (platform.HelloSocket, error) {
	w := k.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &helloSocket{owner: k.process}
	w.network.helloSockets[p] = true
	if time.Since(k.host.faults.downAt) <= firstHelloTime {
		w.history.probersChangedAt = time.Now()
	}
	return p, nil
}

// Send implements platform.HelloSocket.
func (p *helloSocket) Send(message []byte) error {
	w := p.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	message = bytes.Clone(message)
	p.owner.act(func() {
		for to := range w.network.helloSockets {
			if to.owner.dead || !cabled(p.owner.host, to.owner.host) {
				continue
			}
			if delay, ok := w.network.delay(p.owner.host.ip, to.owner.host.ip); ok {
				w.after(delay, func() { to.waiting = append(to.waiting, message) })
			}
		}
	})
	return nil
}

// Receive implements platform.HelloSocket.
func (p *helloSocket) Receive() (messages [][]byte) {
	w := p.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	messages, p.waiting = p.waiting, nil
	return messages
}

// Close implements platform.HelloSocket.
func (p *helloSocket) Close() error {
	w := p.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.network.helloSockets, p)
	return nil
}

// probeTime is how long a conflict probe takes.
const probeTime = 450 * time.Millisecond

// Probe implements platform.Kernel. Hosts outside the cluster have the addresses that [World.Occupy] gave them. If two
// hosts that do not know each other as members probe one address at once, the one with the higher MAC address loses.
func (k processKernel) Probe(
	ctx context.Context, _ string, ips []netip.Addr, members []net.HardwareAddr,
) (map[netip.Addr]net.HardwareAddr, error) {
	w := k.host.world
	began := time.Now()
	w.mu.Lock()
	for _, ip := range ips {
		w.network.probedAt[conflictProbe{k.host, ip}] = began
		w.recordProbe(k.host, ip)
	}
	w.mu.Unlock()
	select {
	case <-time.After(probeTime):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	used := map[netip.Addr]net.HardwareAddr{}
	for _, ip := range ips {
		if w.history.view != nil && w.leaseExcuse(k.host, checkInterval).applies() {
			w.groupHistory(ip).isProbeUnreported = true
		}
		if w.network.occupied[ip] {
			used[ip] = net.HardwareAddr{2, 9, 9, 9, 9, 9}
		}
		for _, h := range w.hosts {
			probing := w.network.probedAt[conflictProbe{h, ip}].After(began.Add(-probeTime))
			isMember := slices.ContainsFunc(members, func(mac net.HardwareAddr) bool { return slices.Equal(mac, h.mac()) })
			winsTie := bytes.Compare(h.mac(), k.host.mac()) < 0
			if probing && winsTie && !isMember {
				used[ip] = h.mac()
			}
		}
	}
	return used, nil
}

// Resolve implements platform.Kernel. Hosts reply for their own addresses and for those that they serve.
func (k processKernel) Resolve(
	ctx context.Context, _ string, ips []netip.Addr, _ map[netip.Addr]bool, wait time.Duration,
) (map[netip.Addr]net.HardwareAddr, error) {
	w := k.host.world
	found := map[netip.Addr]net.HardwareAddr{}
	if err := k.call(func() error { return nil }); err != nil { // A stopped process sends no requests.
		return nil, err
	}
	w.mu.Lock()
	for _, ip := range ips {
		if ip == clientIP && k.host.unplugged == 0 {
			found[ip] = net.HardwareAddr{2, 9, 0, 0, 0, 1}
		}
		for _, h := range w.hosts {
			replies := h.ip == ip || (h.vipsFiltered == 0 && h.serves(ip))
			if !replies || h.isPaused() || !cabled(h, k.host) {
				continue
			}
			_, there := w.network.delay(k.host.ip, h.ip)
			if _, back := w.network.delay(h.ip, k.host.ip); there && back {
				found[ip] = h.mac()
			}
		}
	}
	w.mu.Unlock()
	if len(found) == len(ips) {
		wait = time.Millisecond
	}
	loop.Sleep(ctx, wait)
	return found, ctx.Err()
}

// clientIP is the address of a client on the service network.
var clientIP = netip.MustParseAddr("10.0.1.250")

// Neighbors implements platform.Kernel. Only a host that serves an address has talked to the client.
func (k processKernel) Neighbors(string) ([]netip.Addr, error) {
	w := k.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.ContainsFunc(w.addresses(), k.host.serves) {
		return []netip.Addr{clientIP}, nil
	}
	return nil, nil
}

// Ping implements platform.Kernel.
func (k processKernel) Ping(ctx context.Context, name string, ip netip.Addr, wait time.Duration) error {
	found, err := k.Resolve(ctx, name, []netip.Addr{ip}, nil, wait)
	if err == nil && found[ip] == nil {
		err = os.ErrDeadlineExceeded
	}
	return err
}

// conflictProbe identifies a conflict probe.
type conflictProbe struct {
	by *Host
	ip netip.Addr
}

// Occupy gives the address of the group with the given index to a host outside the cluster, until free is called.
func (w *World) Occupy(group int) (free func()) {
	change := func(what string, occupied bool) {
		w.note("a host outside the cluster %s %s", what, addressOf(group))
		w.mu.Lock()
		defer w.mu.Unlock()
		w.network.occupied[addressOf(group)] = occupied
	}
	change("has", true)
	return func() { change("gives up", false) }
}
