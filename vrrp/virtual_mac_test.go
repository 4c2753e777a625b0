package vrrp_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"vipd/e2e/vm"
	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
)

func TestVirtualMACAddress(t *testing.T) {
	for want, v := range map[string]vrrp.VirtualMAC{
		"00:00:5e:00:01:33": {VRID: 51},
		"00:00:5e:00:02:ff": {VRID: 255, IPv6: true},
	} {
		if got := v.MAC().String(); got != want {
			t.Errorf("%+v.MAC() = %s, want %s", v, got, want)
		}
	}
}

// host is a namespace with an interface eth0, the parent of virtual MACs.
type host struct {
	*testing.T
	ns *namespace
}

func newHost(t *testing.T) host {
	h := host{t, newNamespace(t, "vmac")}
	h.ns.IP(t, "link", "add", "eth0", "type", "veth", "peer", "name", "far")
	h.ns.IP(t, "link", "set", "far", "up")
	h.ns.IP(t, "link", "set", "eth0", "up")
	return h
}

// wantARP checks how eth0 handles ARP for addresses that it does not have.
func (h host) wantARP(ignore, announce string) {
	h.Helper()
	for name, want := range map[string]string{"arp_ignore": ignore, "arp_announce": announce} {
		h.ns.Do(h, func() error {
			got, err := os.ReadFile("/proc/sys/net/ipv4/conf/eth0/" + name)
			if err == nil && strings.TrimSpace(string(got)) != want {
				h.Errorf("%s is %s, want %s", name, got, want)
			}
			return err
		})
	}
}

// Create and Remove reach their goal from any state, and never touch another program's interface.
func TestVirtualMACFromAnyState(t *testing.T) {
	v := vrrp.VirtualMAC{Parent: "eth0", VRID: 1}
	// The link group marks the interface as vipd's.
	ours := "link add vrrp.1 group 1986621540 link %s address 00:00:5e:00:01:01 type macvlan mode private"
	for name, commands := range map[string][]string{
		"missing":           nil,
		"down":              {fmt.Sprintf(ours, "eth0")},
		"up":                {fmt.Sprintf(ours, "eth0"), "link set vrrp.1 up"},
		"on another parent": {fmt.Sprintf(ours, "far"), "link set vrrp.1 up"},
		"foreign":           {"link add vrrp.1 link eth0 type macvlan mode private", "link set vrrp.1 up"},
	} {
		for wanted, ensure := range map[string]func() error{"none": v.Remove, "up": v.Create} {
			t.Run(name+", want "+wanted, func(t *testing.T) {
				h := newHost(t)
				for _, c := range commands {
					h.ns.IP(t, strings.Fields(c)...)
				}
				before := h.ns.IP(t, "-o", "link", "show")
				var err error
				h.ns.Do(t, func() error {
					err = ensure()
					return nil
				})
				after := h.ns.IP(t, "-o", "link", "show")
				if name == "foreign" {
					if after != before || errors.Is(err, vrrp.ErrForeign) != (wanted == "up") {
						t.Errorf("want the links unchanged, and ErrForeign from Create only; got %v:\n%s", err, after)
					}
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				if wanted == "none" {
					if strings.Contains(after, "vrrp.1") {
						t.Errorf("the interface was not removed: %s", after)
					}
					return
				}
				link := h.ns.IP(t, "-o", "link", "show", "dev", "vrrp.1")
				if !strings.Contains(link, "vrrp.1@eth0") || !strings.Contains(link, ",UP,") {
					t.Errorf("want vrrp.1 up on eth0, got %s", link)
				}
			})
		}
	}
}

// TestVirtualMACInTheKernel creates and removes the interface twice.
func TestVirtualMACInTheKernel(t *testing.T) {
	h := newHost(t)
	v := vrrp.VirtualMAC{Parent: "eth0", VRID: 51, IPv6: true}
	show := func() string { return h.ns.IP(t, "-d", "link", "show", "dev", "vrrp6.51") }
	h.ns.Do(t, v.Create)
	before := show()
	for _, want := range []string{"00:00:5e:00:02:33", "macvlan mode private", ",UP"} {
		if !strings.Contains(before, want) {
			t.Errorf("%q is not in %s", want, before)
		}
	}
	if addrs := h.ns.IP(t, "-o", "addr", "show", "dev", "vrrp6.51"); strings.TrimSpace(addrs) != "" {
		t.Errorf("the interface has an autoconfigured address: %s", addrs)
	}
	h.ns.Do(t, v.Create)
	if diff := cmp.Diff(before, show()); diff != "" {
		t.Errorf("a second Create changed the interface:\n%s", diff)
	}
	h.ns.Do(t, v.Remove)
	h.ns.Do(t, v.Remove)
	if links := h.ns.IP(t, "link", "show"); strings.Contains(links, "vrrp6.51") {
		t.Errorf("the interface was not removed: %s", links)
	}
}

// The parent of a virtual MAC interface does not reply to ARP for the virtual addresses. Its settings are restored
// afterwards, even if the process that changed them was killed.
func TestVirtualMACRestrictsARPOnItsParent(t *testing.T) {
	h := newHost(t)
	h.ns.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/arp_announce", []byte("1"), 0) })
	a := vrrp.VirtualMAC{Parent: "eth0", VRID: 1}
	b := vrrp.VirtualMAC{Parent: "eth0", VRID: 2}
	h.wantARP("0", "1")
	h.ns.Do(t, a.Create)
	h.wantARP("1", "2")
	h.ns.Do(t, b.Create)
	h.ns.Do(t, a.Remove)
	h.wantARP("1", "2")
	h.ns.Do(t, b.Remove)
	h.wantARP("0", "1")

	h.ns.Do(t, a.Create)
	h.ns.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/arp_ignore", []byte("2"), 0) })
	h.ns.Do(t, a.Remove)
	h.wantARP("2", "1") // an operator's change is kept
	h.ns.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/eth0/arp_ignore", []byte("0"), 0) })

	h.ns.Do(t, a.Create)
	h.ns.IP(t, "link", "add", "vrrp.3", "link", "eth0", "type", "macvlan", "mode", "private") // another program's
	h.ns.Do(t, func() error {
		removed, err := vrrp.RemoveVMACs()
		if diff := cmp.Diff([]string{"vrrp.1"}, removed); diff != "" {
			t.Errorf("removed (-want +got):\n%s", diff)
		}
		return err
	})
	h.wantARP("0", "1")
	h.ns.IP(t, "link", "show", "dev", "vrrp.3") // fails the test if it is gone
}

// The interface follows its parent into and out of a VRF. Otherwise the main table would route the clients' packets.
func TestKernelVirtualMACJoinsVRF(t *testing.T) {
	if !vm.Inside() {
		t.Skip("needs the vrf driver; e2e/kernel runs this test in a virtual machine")
	}
	h := newHost(t)
	h.ns.IP(t, "link", "add", "red", "up", "type", "vrf", "table", "10")
	v := vrrp.VirtualMAC{Parent: "eth0", VRID: 9}
	for _, master := range []string{"master red", "nomaster", "master red"} {
		h.ns.IP(t, strings.Fields("link set eth0 "+master)...)
		h.ns.Do(t, v.Create)
		link := h.ns.IP(t, "-o", "link", "show", "dev", "vrrp.9")
		if strings.Contains(link, "master red") != (master == "master red") {
			t.Errorf("after `ip link set eth0 %s`: %s", master, link)
		}
	}
	h.ns.IP(t, "address", "add", "10.7.0.100/24", "dev", "vrrp.9")
	if main := h.ns.IP(t, "route", "show"); main != "" {
		t.Errorf("the VRF's network is in the main table: %s", main)
	}
}
