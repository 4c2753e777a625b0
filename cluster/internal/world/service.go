package world

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Every host runs a web server, which checks reach at 127.0.0.1:80 and at the virtual IPs. Its page /primary succeeds only on
// the host that has that role. The gateway accepts TCP connections.

// serviceLink is an interface that is up while the service is. Checks of it cost less than requests.
const serviceLink = "svc0"

// localCheck is the name that setups give to a check of the host's own web server.
const localCheck = "http"

var gatewayIP = netip.MustParseAddr("10.0.1.254")

// The scripts /prepare and /release start and stop a service that runs only on the holder, and take this long.
const (
	prepareTime = 300 * time.Millisecond
	releaseTime = 100 * time.Millisecond
)

// ServiceCheck returns a health check that fails on a host while its service is down.
func ServiceCheck() state.Check {
	return state.Check{
		Name: "service", Interface: serviceLink, About: state.AboutHost,
		Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1,
	}
}

// hasServiceFor reports whether the host has what a group's checks test, apart from a role. A group without checks has no service.
// The caller holds the world's mu.
func (h *Host) hasServiceFor(g *state.Group) bool {
	return every(g.Checks, func(use state.CheckUse) bool {
		if h.world.orders.checks[use.Name].About == state.AboutOutside {
			return h.uplinkDown == 0
		}
		return !h.serviceDown.Load()
	})
}

// hasRoleFor reports whether the host is the primary, or the group needs none. The caller holds the world's mu.
func (h *Host) hasRoleFor(g *state.Group) bool {
	isAboutRole := func(use state.CheckUse) bool { return h.world.orders.checks[use.Name].About == state.AboutRole }
	return h.world.primary == h || !slices.ContainsFunc(g.Checks, isAboutRole)
}

// hasStarted reports whether a service that runs only on the holder of a group has started. Scenarios with other scripts than the
// world's have no such service. The caller holds the world's mu.
func (h *Host) hasStarted(g *state.Group) bool {
	return (g.Prepare == nil || g.Prepare.Path != "/prepare" || h.isPrepared) && (g.Service == "" || h.service.isActive)
}

// SetService breaks or repairs a host's service.
func (h *Host) SetService(up bool) {
	h.world.fault(func() { h.serviceDown.Store(!up) }, "the service on %s is up: %t", h.Name, up)
	h.unitChanged.Notify()
}

// BindServiceToVIPs makes a host's service refuse connections to its loopback address.
func (h *Host) BindServiceToVIPs() {
	h.world.fault(func() { h.ignoresLoopback = true }, "the service on %s listens only on the virtual IPs", h.Name)
}

// FailOneRequest makes a host's service respond to its next request with status 503.
func (h *Host) FailOneRequest() {
	h.world.fault(func() { h.failsNextRequest = true }, "the service on %s fails one request", h.Name)
}

// MakePrimary passes the role of the primary to a host.
func (h *Host) MakePrimary() {
	h.world.fault(func() { h.world.primary = h }, "%s becomes the primary", h.Name)
}

// CutUplink separates a host from the gateway, and so from its clients.
func (w *World) CutUplink(h *Host) (repair func()) {
	return w.countedFault(&h.uplinkDown, h.Name+" does not reach the gateway")
}

// MuteGateway makes the gateway ignore the checks, although it still forwards.
func (w *World) MuteGateway() (repair func()) {
	return w.countedFault(&w.network.gatewayMute, "the gateway does not respond")
}

func (w *World) installServiceScripts() {
	w.Install("/prepare", func(ctx context.Context, h *Host) error {
		if !loop.Sleep(ctx, prepareTime) {
			return ctx.Err()
		}
		w.fault(func() { h.isPrepared = h.on }, "the service on %s has started", h.Name)
		return nil
	})
	w.Install("/release", func(ctx context.Context, h *Host) error {
		w.fault(func() { h.isPrepared = false }, "the service on %s stops", h.Name)
		loop.Sleep(ctx, releaseTime)
		return nil
	})
}

// Connect implements platform.Kernel.
func (k processKernel) Connect(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	var server *Host
	var isAnswered, isRefused bool
	for backoff := time.Second; ; backoff *= 2 { // A lost SYN is retransmitted, as by Linux.
		err := k.call(func() error {
			server, isAnswered = k.host.sendSYN(to.Addr())
			isRefused = server != nil && (server.serviceDown.Load() || (server.ignoresLoopback && to.Addr().IsLoopback()))
			return nil
		})
		switch {
		case err != nil:
			return nil, err
		case isRefused:
			return nil, syscall.ECONNREFUSED
		case isAnswered:
			client, accepted := net.Pipe()
			go server.respond(accepted)
			return client, nil
		case !loop.Sleep(ctx, backoff):
			return nil, ctx.Err()
		}
	}
}

// sendSYN returns the host that answers a connection attempt. That is nil if it is the gateway. The caller holds the world's mu.
func (h *Host) sendSYN(to netip.Addr) (server *Host, isAnswered bool) {
	n := h.world.network
	if to == gatewayIP {
		return nil, h.uplinkDown+n.gatewayMute == 0 && !h.isUnplugged()
	}
	if to.IsLoopback() || h.serves(to) {
		return h, true
	}
	server = n.neighbors[to]
	if server == nil || !server.serves(to) || server.filtersVIPs() || !n.exchangesFrames(serviceNetwork, h, server) {
		return nil, false
	}
	return server, true
}

// respond serves one HTTP request.
func (h *Host) respond(conn net.Conn) {
	defer conn.Close()
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return // A TCP check sends nothing.
	}
	response := http.Response{StatusCode: http.StatusOK, ProtoMajor: 1}
	h.world.mu.Lock()
	if h.failsNextRequest || (request.URL.Path == "/primary" && h.world.primary != h) {
		response.StatusCode = http.StatusServiceUnavailable
	}
	h.failsNextRequest = false
	h.world.mu.Unlock()
	_ = response.Write(conn) // The check may have been canceled.
}
