package bond

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/e2e/poll"
	"vipd/e2e/vm"
)

// host is a network namespace that represents one machine. The tests called TestKernel... create several of them and
// use the kernel's bonding driver. Package vipd/e2e/kernel runs them in a virtual machine that has it.
type host struct {
	t    *testing.T
	ns   netns.NsHandle
	name string
}

// newHost creates a namespace with its loopback interface up. Without the bonding driver the test is skipped, except in
// the virtual machine.
func newHost(t *testing.T, name string) *host {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root; runs in the virtual machine")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer before.Close()
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	defer netns.Set(before)
	h := &host{t: t, ns: ns, name: name}
	err = createLink("probe", activeBackup, nil)
	if err != nil && !vm.Inside() {
		t.Skipf("runs in the virtual machine: %v", err)
	}
	if err == nil {
		err = onLink("probe", netlink.LinkDel)
	}
	if err == nil {
		err = onLink("lo", netlink.LinkSetUp)
	}
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// in runs a function in the host's namespace, on a separate thread.
func (h *host) in(do func() error) error {
	done := make(chan error)
	go func() {
		// The thread stays locked, so it ends with the goroutine.
		runtime.LockOSThread()
		if err := netns.Set(h.ns); err != nil {
			done <- err
			return
		}
		done <- do()
	}()
	return <-done
}

func (h *host) must(what string, do func() error) {
	h.t.Helper()
	if err := h.in(do); err != nil {
		h.t.Fatalf("%s: %s: %v", h.name, what, err)
	}
}

// connect connects two hosts. Both ends are down.
func (h *host) connect(here string, peer *host, there string) {
	h.t.Helper()
	h.must("cable "+here, func() error {
		return netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: here}, PeerName: there, PeerNamespace: netlink.NsFd(peer.ns),
		})
	})
}

func (h *host) up(links ...string) {
	h.t.Helper()
	for _, l := range links {
		h.must("bring up "+l, func() error { return onLink(l, netlink.LinkSetUp) })
	}
}

func (h *host) down(links ...string) {
	h.t.Helper()
	for _, l := range links {
		h.must("bring down "+l, func() error { return onLink(l, netlink.LinkSetDown) })
	}
}

func (h *host) address(link, prefix string) {
	h.t.Helper()
	h.must("address "+prefix, func() error { return addAddress(link, address(prefix)).apply() })
}

func (h *host) route(link, gateway string) {
	h.t.Helper()
	h.must("route via "+gateway, func() error { return addRoute(link, defaultRoute(netip.MustParseAddr(gateway))).apply() })
}

func address(prefix string) netlink.Addr {
	return netlink.Addr{IPNet: ipNet(netip.MustParsePrefix(prefix))}
}

// addBridge creates a bridge with the named links of the host as ports.
func (h *host) addBridge(name string, ports ...string) {
	h.t.Helper()
	h.must("switch "+name, func() error { return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}) })
	h.attach(name, ports...)
	h.up(append(ports, name)...)
}

// attach makes the named links of the host ports of a bridge.
func (h *host) attach(bridge string, ports ...string) {
	h.t.Helper()
	h.must("attach ports to "+bridge, func() error {
		index, err := indexOf(bridge)
		for _, port := range ports {
			err = errors.Join(err, onLink(port, func(l netlink.Link) error { return netlink.LinkSetMasterByIndex(l, index) }))
		}
		return err
	})
}

// observe reads a bond, which must exist.
func (h *host) observe(name string, others ...string) Actual {
	h.t.Helper()
	var actual Actual
	h.must("observe "+name, func() (err error) {
		actual, err = observe(name, others...)
		return err
	})
	return actual
}

func (h *host) apply(cfg Config) ([]string, Undo, error) {
	h.t.Helper()
	var changes []Change
	var undo Undo
	err := h.in(func() (err error) {
		changes, undo, err = Apply(h.t.Context(), cfg)
		return err
	})
	return texts(changes), undo, err
}

// mustApply applies a configuration, and checks that applying it again changes nothing.
func (h *host) mustApply(cfg Config) ([]string, Undo) {
	h.t.Helper()
	changes, undo, err := h.apply(cfg)
	if err != nil {
		h.t.Fatalf("apply to %s: %v", h.name, err)
	}
	h.t.Logf("%s:\n\t%s", h.name, strings.Join(changes, "\n\t"))
	again, _, err := h.apply(cfg)
	if err != nil || len(again) > 0 {
		h.t.Errorf("second Apply on %s = %q, %v; want no changes", h.name, again, err)
	}
	return changes, undo
}

// eventually waits for a condition that becomes true asynchronously in the kernel.
func (h *host) eventually(what string, limit time.Duration, cond func() (bool, error)) {
	h.t.Helper()
	poll.Within(h.t, limit, h.name+": "+what, func() (ok bool) {
		h.must(what, func() (err error) {
			ok, err = cond()
			return err
		})
		return ok
	})
}

// describe describes the addresses and routes of a link.
func describe(l Link) string {
	var addresses, routes []string
	for _, a := range l.Addresses {
		addresses = append(addresses, a.IPNet.String())
	}
	for _, r := range l.Routes {
		routes = append(routes, routeText(r))
	}
	return fmt.Sprintf("addresses %v routes %v", addresses, routes)
}

// snapshot describes everything about a host that a rejected or undone change must not alter.
func (h *host) snapshot(bond string, others ...string) string {
	h.t.Helper()
	a := h.observe(bond, others...)
	s := fmt.Sprintf("exists %v ours %v members %v up %v %s mtu %d mac %s\n",
		a.Link.exists(), a.Link.Ours, a.Members, a.Link.Up, describe(a.Link), a.Link.MTU, a.Link.MAC)
	for _, o := range options {
		s += fmt.Sprintf("%s=%s ", o.key, a.Options[o.key])
	}
	for _, name := range slices.Sorted(maps.Keys(a.Links)) {
		l := a.Links[name]
		s += fmt.Sprintf("\n%s: up %v master %q %s mtu %d prio %s", name, l.Up, l.Master, describe(l), l.MTU, l.Prio)
	}
	return s
}
