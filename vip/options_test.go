package vip

import (
	"net/netip"
	"strings"
	"testing"

	"vipd/vip/internal/nstest"
)

// Each option appears in the output of ip(8). The address is recognised again, survives a Refresh, and can be removed.
func TestAddressOptions(t *testing.T) {
	h := openHost(t)
	with := func(prefix string, configure func(*Address)) Address {
		a := addrOn(prefix, "eth0")
		configure(&a)
		return a
	}
	for _, tt := range []struct {
		address Address
		want    string
		notWant string
	}{
		{
			with("10.0.0.5/24", func(a *Address) { a.Broadcast = addr("10.0.0.255") }),
			"inet 10.0.0.5/24 brd 10.0.0.255 scope global", "deprecated",
		},
		{with("10.0.0.5/32", func(a *Address) { a.Peer = addr("10.9.0.1") }), "inet 10.0.0.5 peer 10.9.0.1/32", ""},
		{
			with("10.0.0.5/32", func(a *Address) {
				a.Peer = addr("10.9.0.2")
				a.Label = "eth0:p"
			}),
			"inet 10.0.0.5 peer 10.9.0.2/32 scope global dynamic eth0:p", "",
		},
		{with("10.0.0.5/32", func(a *Address) { a.Scope = "host" }), "scope host", "scope global"},
		{with("10.0.0.5/32", func(a *Address) { a.Scope = "200" }), "scope site", "scope global"},
		{
			with("10.0.0.5/24", func(a *Address) {
				a.NoPrefixRoute = true
				a.Scope = "link"
			}),
			"scope link dynamic noprefixroute", "",
		},
		{with("10.0.0.5/24", func(a *Address) { a.PreferredLft = "0" }), "deprecated", ""},
		{with("fd00::5/64", func(a *Address) { a.PreferredLft = "forever" }), "inet6 fd00::5/64", "deprecated"},
		{with("fd00::5/64", func(a *Address) { a.NoPrefixRoute = true }), "noprefixroute", ""},
		{with("fd00::5/128", func(a *Address) { a.Peer = addr("fd09::1") }), "peer fd09::1/128", "noprefixroute"},
	} {
		// The cases run in order, because each case changes the same address.
		out := set(t, h, tt.address)
		if len(out.Added) != 1 || len(out.Failed) > 0 {
			t.Fatalf("%s: Set() = %+v, want one address added", tt.want, out)
		}
		if err := h.Refresh(); err != nil {
			t.Fatal(err)
		}
		now := normalizeSpace(showAddresses(t, "eth0"))
		unwanted := tt.notWant != "" && strings.Contains(now, tt.notWant)
		if !strings.Contains(now, tt.want) || unwanted || strings.Count(now, "inet") != 1 {
			t.Errorf("want one address with %q and without %q, got:\n%s", tt.want, tt.notWant, now)
		}
		if out = set(t, h, tt.address); out.Changed() || !out.Has(tt.address.Prefix.Addr()) {
			t.Errorf("%s: second Set() = %+v, want no change", tt.want, out)
		}
		successor := openAnother(t)
		if got, err := successor.Adopt([]netip.Addr{tt.address.Prefix.Addr()}); err != nil || len(got) != 1 {
			t.Errorf("%s: Adopt() = %v, %v; want one address", tt.want, got, err)
		}
		if out = set(t, successor, tt.address); out.Changed() || !out.Has(tt.address.Prefix.Addr()) {
			t.Errorf("%s: Set() after Adopt = %+v, want no change", tt.want, out)
		}
	}
	plain := addrOn("fd00::5/64", "eth0")
	without := plain
	without.NoPrefixRoute = true
	set(t, h, without)
	set(t, h, plain)
	if err := h.Refresh(); err != nil || strings.Contains(showAddresses(t, "eth0"), "noprefixroute") {
		t.Errorf("the prefix route was not restored: %v\n%s", err, showAddresses(t, "eth0"))
	}
	set(t, h)
	left := showAddresses(t, "eth0") + nstest.IP(t, "-6 route show dev eth0")
	if strings.Contains(left, "10.0.0.5") || strings.Contains(left, "fd0") {
		t.Errorf("addresses or routes remain:\n%s", left)
	}
}

// RemoveLeftovers also removes addresses with unusual options.
func TestLeftoversWithOptions(t *testing.T) {
	killed := openHost(t)
	four := addrOn("10.0.0.5/32", "eth0")
	six := addrOn("fd00::5/128", "eth0")
	four.Peer = addr("10.9.0.1")
	six.Peer = addr("fd09::1")
	set(t, killed, four, six)
	removed, err := openAnother(t).RemoveLeftovers(ips(four, six))
	if err != nil || len(removed) != 2 || showAddresses(t, "eth0") != "" {
		t.Errorf("RemoveLeftovers() = %v, %v; want both removed, remaining:\n%s", removed, err, showAddresses(t, "eth0"))
	}
}
