package world

import (
	"context"
	"net/netip"
	"slices"

	"vipd/vip/connections"
)

// servicePort is the port to which the simulated clients connect.
const servicePort = 5432

// Connection is a TCP connection to a virtual IP, whose client only waits for data. The world's mu guards its fields.
type Connection struct {
	ip      netip.Addr
	client  netip.AddrPort
	server  *Host
	isReset bool
}

// Connect opens a connection to an address on the host that serves it.
func (w *World) Connect(ip netip.Addr) *Connection {
	server := w.holder(ip)
	w.mu.Lock()
	defer w.mu.Unlock()
	port := uint16(1024 + len(w.connections))
	c := &Connection{ip: ip, client: netip.AddrPortFrom(netip.MustParseAddr("10.0.1.200"), port), server: server}
	w.connections = append(w.connections, c)
	server.sockets = append(server.sockets, c)
	return c
}

// IsReset reports whether the client has been reset.
func (c *Connection) IsReset() bool {
	c.server.world.mu.Lock()
	defer c.server.world.mu.Unlock()
	return c.isReset
}

// IsOpenOnServer reports whether the host that accepted the connection still has its socket.
func (c *Connection) IsOpenOnServer() bool {
	c.server.world.mu.Lock()
	defer c.server.world.mu.Unlock()
	return slices.Contains(c.server.sockets, c)
}

// FindConnections implements platform.Kernel.
func (k processKernel) FindConnections(
	_ context.Context, addresses []netip.Addr, limit int,
) (map[netip.Addr]connections.List, error) {
	lists := map[netip.Addr]connections.List{}
	err := k.call(func() error {
		for _, c := range k.host.sockets[:min(limit, len(k.host.sockets))] {
			if slices.Contains(addresses, c.ip) {
				list := connections.List{Local: c.ip, Records: lists[c.ip].Records}
				list.Add(servicePort, c.client)
				lists[c.ip] = list
			}
		}
		return nil
	})
	return lists, err
}

// AbortConnections implements platform.Kernel. The fence drops the RSTs, so the clients notice nothing.
func (k processKernel) AbortConnections(
	_ context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool,
) (count int, err error) {
	gone := slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool { return !isGone(ip) })
	err = k.call(func() error {
		before := len(k.host.sockets)
		k.host.sockets = slices.DeleteFunc(k.host.sockets, func(c *Connection) bool { return slices.Contains(gone, c.ip) })
		count = before - len(k.host.sockets)
		return nil
	})
	return count, err
}

// ForgetStreams implements platform.Kernel. The simulated hosts do not track connections.
func (processKernel) ForgetStreams(context.Context, map[netip.Addr]connections.Stale) (int, error) {
	return 0, nil
}

// Tickle implements platform.Kernel. It resets a client if the host serves the address and has no socket for that client.
func (k processKernel) Tickle(_ context.Context, _ string, list connections.List) error {
	return k.call(func() error {
		tickled := map[netip.AddrPort]bool{}
		for _, client := range list.All() {
			tickled[client] = k.host.serves(list.Local)
		}
		for _, c := range k.host.world.connections {
			isUnknown := c.server != k.host || !slices.Contains(k.host.sockets, c)
			if tickled[c.client] && isUnknown {
				c.isReset = true
			}
		}
		return nil
	})
}
