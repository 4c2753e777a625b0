package vip

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"vipd/vip/internal/nstest"
)

// Each case has its own network namespace and uses the kernel's tables.
func TestDefaultAddress(t *testing.T) {
	const (
		up = "link add v0 type veth peer name v1\nlink set v0 up\nlink set v1 up\n"
		v4 = "addr add 10.1.0.5/24 dev v0\n"
	)
	tests := []struct{ name, commands, want string }{
		{"nothing", "", ""},
		{"no default route", up + v4, ""},
		{"default route", up + v4 + "route add default via 10.1.0.1", "10.1.0.5"},
		{"the route's own choice", up + v4 + "addr add 10.2.0.5/24 dev v0\nroute add default via 10.1.0.1 src 10.2.0.5", "10.2.0.5"},
		{"the gateway's network", up + "addr add 10.2.0.5/24 dev v0\n" + v4 + "route add default via 10.1.0.1", "10.1.0.5"},
		{"the better route", up + v4 + "addr add 10.2.0.5/24 dev v1\nroute add default via 10.1.0.1 metric 20\nroute add default via 10.2.0.1 metric 10", "10.2.0.5"},
		{"route over two links", up + v4 + "addr add 10.2.0.5/24 dev v1\nroute add default nexthop via 10.2.0.1 nexthop via 10.1.0.1", "10.2.0.5"},
		{"never a virtual address", up + "vip 10.1.0.100/24 v0\n" + v4 + "route add default via 10.1.0.1", "10.1.0.5"},
		{"only a virtual address", up + "vip 10.1.0.100/24 v0\nroute add default via 10.1.0.1", ""},
		{"a virtual address without a mark", up + "addr add 10.1.0.101/24 dev v0\n" + v4 + "route add default via 10.1.0.1", "10.1.0.5"},
		{"virtual address as the route's source", up + "vip 10.1.0.100/24 v0\n" + v4 + "route add default via 10.1.0.1 src 10.1.0.100", "10.1.0.5"},
		{"an address beside it", up + v4 + "addr add 10.1.0.6/24 dev v0\nroute add default via 10.1.0.1", "10.1.0.5"},
		{"on no link of the route", up + "addr add 10.1.0.5/24 dev v1\nroute add default dev v0", ""},
		{"IPv6 without a lasting address", up + "addr add 2001:db8:1::5/64 dev v0 nodad preferred_lft 0\nroute add default via 2001:db8:1::1", ""},
		{"unreachable", up + v4 + "route add unreachable default", ""},
		{"IPv6", up + "addr add 2001:db8:1::5/64 dev v0 nodad\nroute add default via 2001:db8:1::1", "2001:db8:1::5"},
		{"IPv6 by a router on the link", up + "addr add 2001:db8:1::5/64 dev v0 nodad\nroute add default via fe80::1 dev v0", "2001:db8:1::5"},
		{"IPv4 before IPv6", up + v4 + "addr add 2001:db8:1::5/64 dev v0 nodad\nroute add default via 2001:db8:1::1\nroute add default via 10.1.0.1", "10.1.0.5"},
		{"IPv6 where IPv4 leads nowhere", up + v4 + "addr add 2001:db8:1::5/64 dev v0 nodad\nroute add default via 2001:db8:1::1", "2001:db8:1::5"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			nstest.Enter(t)
			for _, command := range strings.Split(strings.TrimSpace(tt.commands), "\n") {
				run(t, command)
			}
			got, err := DefaultAddress(func(ip netip.Addr) bool { return ip == netip.MustParseAddr("10.1.0.101") })
			want, _ := netip.ParseAddr(tt.want) // zero if empty
			if err != nil || got != want {
				t.Errorf("DefaultAddress = %v, %v; want %v", got, err, want)
			}
		})
	}
}

// run runs an ip command in the thread's namespace, or adds a virtual address for "vip PREFIX LINK".
func run(t *testing.T, command string) {
	t.Helper()
	args := strings.Fields(command)
	switch {
	case command == "":
		return
	case args[0] == "vip":
		addVirtual(t, Address{Prefix: netip.MustParsePrefix(args[1]), Interface: args[2]})
		return
	}
	if strings.Contains(command, "2001:db8") || strings.Contains(command, "fe80") {
		args = append([]string{"-6"}, args...)
	}
	nstest.IP(t, strings.Join(args, " "))
}

func addVirtual(t *testing.T, a Address) {
	t.Helper()
	host, err := Open(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	outcome, err := host.Set([]Address{a})
	if err != nil || len(outcome.Added) != 1 {
		t.Fatalf("add %s: %+v, %v", a, outcome, err)
	}
}
