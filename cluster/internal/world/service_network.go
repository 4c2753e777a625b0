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

// helloSocket sends and receives broadcasts on one network.
type helloSocket struct {
	owner   *process
	network string
	waiting [][]byte
}

// OpenHelloSocket implements platform.Kernel.
func (k processKernel) OpenHelloSocket(name string) (platform.HelloSocket, error) {
	w := k.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &helloSocket{owner: k.process, network: name}
	w.network.helloSockets[p] = true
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
			if to.owner.dead || to.network != p.network || to.owner.host == p.owner.host {
				continue
			}
			if delay, ok := w.network.delayOn(p.network, p.owner.host, to.owner.host); ok {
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
	ctx context.Context, name string, ips []netip.Addr, members []net.HardwareAddr,
) (map[netip.Addr]net.HardwareAddr, error) {
	w := k.host.world
	began := time.Now()
	w.mu.Lock()
	for _, ip := range ips {
		w.network.probedAt[conflictProbe{k.host, ip}] = began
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
		if w.network.occupied[ip] {
			used[ip] = net.HardwareAddr{2, 9, 9, 9, 9, 9}
		}
		for _, h := range w.hosts {
			probing := w.network.probedAt[conflictProbe{h, ip}].After(began.Add(-probeTime))
			isMember := slices.ContainsFunc(members, func(mac net.HardwareAddr) bool { return slices.Equal(mac, h.mac(name)) })
			winsTie := bytes.Compare(h.mac(name), k.host.mac(name)) < 0
			if probing && winsTie && !isMember {
				used[ip] = h.mac(name)
			}
		}
	}
	return used, nil
}

// Resolve implements platform.Kernel. Hosts reply for their own addresses and for those that they serve.
func (k processKernel) Resolve(
	ctx context.Context, name string, ips []netip.Addr, _ map[netip.Addr]bool, wait time.Duration,
) (map[netip.Addr]net.HardwareAddr, error) {
	w := k.host.world
	found := map[netip.Addr]net.HardwareAddr{}
	if err := k.call(func() error { return nil }); err != nil { // A stopped process sends no requests.
		return nil, err
	}
	w.mu.Lock()
	for _, ip := range ips {
		if ip == clientIP && w.network.reachesClient(k.host.ports[name]) {
			found[ip] = net.HardwareAddr{2, 9, 0, 0, 0, 1}
		}
		for _, h := range w.hosts {
			replies := h.ip == ip || (h.ports[name].vipsFiltered == 0 && h.serves(ip))
			if replies && h != k.host && !h.isPaused() && w.network.exchangesFrames(name, k.host, h) {
				found[ip] = h.mac(name)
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

// reachesClient reports whether a request through a port reaches the client, and its reply returns.
func (n *network) reachesClient(p *port) bool {
	return p.forwards() && (p.loss == 0 || n.rand.Float64() < (1-p.loss)*(1-p.loss))
}

// clientIP is the address of a client on the service network.
var clientIP = netip.MustParseAddr("10.0.1.250")

// Neighbors implements platform.Kernel. Only a host that serves an address has talked to the client.
func (k processKernel) Neighbors(string, func(net.HardwareAddr) bool) ([]netip.Addr, error) {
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
