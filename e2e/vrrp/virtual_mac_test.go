package vrrp

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// checkSingleMAC asserts that every ARP reply, neighbour advertisement and announcement carried the same MAC address.
func (w *watch) checkSingleMAC(want net.HardwareAddr) {
	w.Helper()
	rec := w.probe.Recording()
	replies := 0
	for _, e := range rec.Events {
		if e.Stream != probe.Resolve && !e.Announcement {
			continue // An echo reply may come from the host's own MAC address, as with keepalived.
		}
		replies++
		if got := rec.Hosts[e.Host].MAC; !bytes.Equal(got, want) {
			w.Fatalf("%s resolved to %s, want %s", rec.Addrs[e.Addr], got, want)
		}
	}
	if replies == 0 {
		w.Error("no ARP reply or announcement was recorded")
	}
}

// hasLink reports whether a host has the interface of a virtual MAC.
func (s *scenario) hasLink(n *harness.Node, name string) bool {
	return strings.Contains(s.ipOn(n.Host, "-o", "link", "show"), " "+name+"@")
}

// The virtual MAC address survives failovers within the cluster and to a keepalived with use_vmac. A daemon that was
// killed removes its leftover interface when it restarts.
func TestVirtualMAC(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flavour
		link string
		mac  net.HardwareAddr
	}{
		{flavour{
			"IPv4", state.VRRP{
				Version: 3, AdvertInt: 100 * time.Millisecond, VirtualMAC: true,
			}, "10.9.0.50/24", "  version 3\n  advert_int 0.1\n  use_vmac\n",
		},
			"vrrp.51", net.HardwareAddr{0, 0, 0x5e, 0, 1, 51}},
		{flavour{
			"IPv6", state.VRRP{
				Version: 3, AdvertInt: 200 * time.Millisecond, VirtualMAC: true,
			}, "fd09::50:1/64", "  version 3\n  advert_int 0.2\n  use_vmac vrrp6.51\n",
		},
			"vrrp6.51", net.HardwareAddr{0, 0, 0x5e, 0, 2, 51}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := formCluster(t, 3)
			s.apply(group(tt.section, tt.address))
			s.awaitState("MASTER")
			w := s.watch(tt.addr())
			w.awaitServed("")

			n := s.holder()
			t.Logf("%s is killed", n)
			at := time.Now()
			s.Must(n.Kill())
			took := w.awaitServedByCluster(at, n).Sub(at)
			t.Logf("the next node took over after %v", took.Round(time.Millisecond))
			if took > state.LAN.Lease+slack {
				t.Errorf("the next node took over after %v", took)
			}
			if !s.hasLink(n, tt.link) {
				t.Errorf("%s: the killed daemon left no interface behind, so its cleanup is not tested", n)
			}
			s.Must(n.Restart(s.Wait()))
			if s.hasLink(n, tt.link) && s.holder() != n {
				t.Errorf("%s: the stale interface survived the restart", n)
			}
			if got := s.ipOn(n.Host, "-o", "link", "show"); s.holder() != n && strings.Contains(got, "vipd:") {
				t.Errorf("%s: %s", n, got)
			}
			s.awaitState("MASTER")

			t.Log("a keepalived of higher priority starts")
			s.peer.start(instance("  priority 200\n"+tt.lines, tt.address))
			s.peer.awaitLog("Entering MASTER STATE", 1)
			s.awaitState("BACKUP")
			w.awaitServed(s.peer.host.Name)
			holder := s.holder()
			s.Await("the cluster's interface is gone", func(context.Context) error {
				if s.hasLink(holder, tt.link) {
					return errors.New("the interface still exists")
				}
				return nil
			})

			t.Log("keepalived is killed")
			at = time.Now()
			s.peer.killThen(func() { s.peer.ip("link", "del", tt.link) })
			took = w.awaitServedByCluster(at, nil).Sub(at)
			t.Logf("the cluster took over in %v; a backup waits at most %v",
				took.Round(time.Millisecond), tt.masterDownInterval(100))
			if took > tt.masterDownInterval(100)+20*time.Millisecond+slack {
				t.Errorf("the cluster took over in %v", took)
			}
			s.awaitState("MASTER")

			t.Log("a keepalived of lower priority starts, and takes over when the group is deleted")
			s.peer.start(instance("  priority 50\n"+tt.lines, tt.address))
			holder = s.holder()
			s.apply()
			w.awaitServed(s.peer.host.Name)
			if s.hasLink(holder, tt.link) {
				t.Errorf("%s still has the interface", holder)
			}
			w.checkSingleMAC(tt.mac)
			s.peer.stop()
		})
	}
}

// On RHEL, udev gives every new interface a strict reverse path filter, which drops all that a virtual MAC interface receives.
func TestSettingsOfVirtualMACAreRestored(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	f := flavour{section: state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond, VirtualMAC: true}, address: "10.9.0.50/24"}
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	host := s.holder().Host
	for _, setting := range []struct {
		path, foreign string
		within        time.Duration
	}{
		{"vrrp.51/rp_filter", "1", time.Second},
		{"vrrp.51/arp_filter", "1", 7 * time.Second},
		{"eth0/arp_ignore", "0", 7 * time.Second},
	} {
		path := "/proc/sys/net/ipv4/conf/" + setting.path
		s.Must(host.Do(func() error { return os.WriteFile(path, []byte(setting.foreign), 0) }))
		s.Must(harness.Await(s.Within(setting.within), setting.path+" is restored", func(context.Context) error {
			return host.Do(func() error {
				value, err := os.ReadFile(path)
				if string(value) == setting.foreign+"\n" {
					return errors.New("it still has the other program's value")
				}
				return err
			})
		}))
	}
	s.watch(f.addr()).awaitServed(host.Name)
}

// The fence blocks a virtual MAC interface that a killed keepalived left on a member. Once the interface is removed, the
// member can hold the group.
func TestStaleVirtualMAC(t *testing.T) {
	t.Parallel()
	const address = "10.9.0.50/24"
	s := formCluster(t, 2)
	first, second := s.Nodes[0], s.Nodes[1]
	s.leaveVirtualMAC(first, address)
	g := group(state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond, VirtualMAC: true}, address)
	g.Priorities = map[string]int{first.Name: 150}
	s.apply(g)
	s.awaitState("MASTER")
	w := s.watch(g.IPs()...)
	w.awaitServed(second.Name)
	status, err := second.Status(s.Wait())
	s.Must(err)
	const remedy = "ip link delete vrrp.51"
	if text := status.Conditions.String(); strings.Count(text, remedy) != 2 {
		t.Errorf("the status lacks the remedy:\n%s", text)
	}
	s.ipOn(first.Host, strings.Fields(remedy)[1:]...)
	w.awaitServed(first.Name)
}

// A group without a virtual MAC works beside such a leftover interface, which is blocked as soon as vipd starts.
func TestServesDespiteStaleVirtualMAC(t *testing.T) {
	t.Parallel()
	const address = "10.9.0.50/24"
	s := formCluster(t, 3)
	first := s.Nodes[0]
	g := group(state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond}, address)
	g.Priorities = map[string]int{first.Name: 150}
	s.apply(g)
	s.awaitState("MASTER")
	s.Must(first.Terminate(s.Wait()))
	s.leaveVirtualMAC(first, address)
	s.Must(first.Restart(s.Wait()))
	s.Must(s.AwaitHealthy(s.Wait()))
	w := s.watch(g.IPs()...)
	w.awaitServed(first.Name)
	s.move()
	w.awaitServed(s.holder().Name)
	r := w.probe.Report()
	for _, d := range r.SplitBrains() {
		t.Errorf("split brain between %s and %s for %v", d.Hosts[0], d.Hosts[1], d.Until.Sub(d.At))
	}
}

// leaveVirtualMAC leaves the interface of a killed keepalived on a member's host, with the address.
func (s *scenario) leaveVirtualMAC(n *harness.Node, address string) {
	s.Helper()
	killed := &keepalived{scenario: s, host: n.Host}
	killed.start(instance("  version 3\n  advert_int 0.1\n  priority 200\n  use_vmac\n", address))
	killed.awaitLog("Sending gratuitous ARP", 1) // keepalived has added the address.
	killed.killThen(func() {})
}
