package vip

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip/internal/nstest"
)

// source returns the source address of the host's own connections to a destination.
func source(t *testing.T, to string) string {
	t.Helper()
	_, after, _ := strings.Cut(nstest.IP(t, "route get "+to), " src ")
	from, _, _ := strings.Cut(after, " ")
	return from
}

// interrupted starts watching the kernel's local routes, of which each local address has at least one. The returned
// function lists the addresses that have been without a local route at any moment since.
func interrupted(t *testing.T, local ...Address) func() []netip.Addr {
	t.Helper()
	notifications := subscribe(t, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE)
	routes := map[netip.Addr]int{}
	for _, a := range local {
		routes[a.Prefix.Addr()] = 1
	}
	return func() (gone []netip.Addr) {
		for _, m := range notifications() {
			attributes, err := nl.ParseRouteAttrAsMap(m.Data[unix.SizeofRtMsg:])
			if err != nil {
				t.Fatal(err)
			}
			ip, _ := netip.AddrFromSlice(attributes[unix.RTA_DST].Value)
			if body := nl.DeserializeRtMsg(m.Data); body.Type != unix.RTN_LOCAL {
				continue
			}
			if m.Header.Type == unix.RTM_NEWROUTE {
				routes[ip]++
				continue
			}
			routes[ip]--
			if routes[ip] == 0 {
				gone = append(gone, ip)
			}
		}
		return gone
	}
}

// The host's own address is removed and added again while virtual ones exist, as by DHCP or when a link was down.
func TestHostAddressStaysTheSource(t *testing.T) {
	for _, c := range []struct {
		name, own, gateway string
		virtual            []Address
	}{
		{
			"one subnet", "10.0.0.1/24", "via 10.0.0.254",
			[]Address{addrOn("10.0.0.5/24", "eth0"), labelled(addrOn("10.0.0.6/24", "eth0"), "eth0:v")},
		},
		{
			"another subnet", "10.0.0.1/24", "dev eth0",
			[]Address{addrOn("10.1.0.5/24", "eth0"), addrOn("10.1.0.6/24", "eth0")},
		},
		{
			"single addresses", "10.0.0.1/32", "via 172.31.1.1 dev eth0 onlink",
			[]Address{addrOn("10.0.0.5/32", "eth0"), addrOn("10.0.0.6/32", "eth0")},
		},
		{
			"IPv6", "fd00::1/64 nodad", "via fd00::fe",
			[]Address{addrOn("fd00::5/64", "eth0"), addrOn("fd00::6/128", "eth0")},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := openHost(t)
			family, remote := "-4", "198.51.100.1"
			if strings.Contains(c.own, ":") {
				family = "-6"
				remote = "2001:db8::1"
			}
			addHostAddress := func() {
				nstest.IP(t, "address add dev eth0 "+c.own)
				nstest.IP(t, family+" route replace default "+c.gateway)
			}
			routes := func() string { return nstest.IP(t, family+" route show") }
			addHostAddress()
			before := routes()
			set(t, h, c.virtual...)
			nstest.IP(t, "address flush dev eth0")
			set(t, h, c.virtual...)
			addHostAddress()

			gone := interrupted(t, c.virtual...)
			wantOutcome(t, set(t, h, c.virtual...), Outcome{Present: ips(c.virtual...)})
			own, _, _ := strings.Cut(c.own, "/")
			if from := source(t, remote); from != own {
				t.Errorf("connections use the source address %s:\n%s", from, showAddresses(t, "eth0"))
			}
			if gone := gone(); len(gone) > 0 {
				t.Errorf("%v were briefly not local", gone)
			}
			wantOutcome(t, set(t, h), Outcome{Removed: c.virtual})
			if err := h.Refresh(); err != nil {
				t.Error(err)
			}
			now := showAddresses(t, "eth0")
			if strings.Count(now, "inet") != 1 || !strings.Contains(now, own) || source(t, remote) != own {
				t.Errorf("the host's own address changed:\n%s", now)
			}
			if diff := cmp.Diff(before, routes()); diff != "" {
				t.Errorf("the host's own routes changed (-before +after):\n%s", diff)
			}
		})
	}
}

func TestReorderManyAddresses(t *testing.T) {
	h := openHost(t)
	var virtual []Address
	for ip := netip.MustParseAddr("10.0.1.0"); len(virtual) < 200; ip = ip.Next() {
		virtual = append(virtual, Address{Prefix: netip.PrefixFrom(ip, 16), Interface: "eth0"})
	}
	set(t, h, virtual...)
	nstest.IP(t, "address add 10.0.0.1/16 dev eth0")
	gone := interrupted(t, virtual...)
	start := time.Now()
	wantOutcome(t, set(t, h, virtual...), Outcome{Present: ips(virtual...)})
	t.Logf("%d addresses in %v", len(virtual), time.Since(start))
	if from := source(t, "10.0.0.2"); from != "10.0.0.1" {
		t.Errorf("connections use the source address %s", from)
	}
	if gone := gone(); len(gone) > 0 {
		t.Errorf("%d addresses were briefly not local", len(gone))
	}
}
