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

		addr4    = "addr add 10.1.0.5/24 dev v0\n"
		addr6    = "addr add 2001:db8:1::5/64 dev v0 nodad\n"
		virtual  = "vip 10.1.0.100/24 v0\n"
		default4 = "route add default via 10.1.0.1\n"
		default6 = "route add default via 2001:db8:1::1\n"
	)
	tests := []struct{ name, commands, want string }{
		{"no interfaces", "", ""},
		{"no default route", up + addr4, ""},
		{"default route", up + addr4 + default4, "10.1.0.5"},
		{
			"preferred source of the route",
			up + addr4 + "addr add 10.2.0.5/24 dev v0\nroute add default via 10.1.0.1 src 10.2.0.5",
			"10.2.0.5",
		},
		{"subnet of the gateway", up + "addr add 10.2.0.5/24 dev v0\n" + addr4 + default4, "10.1.0.5"},
		{
			"lowest metric",
			up + addr4 + "addr add 10.2.0.5/24 dev v1\n" +
				"route add default via 10.1.0.1 metric 20\nroute add default via 10.2.0.1 metric 10",
			"10.2.0.5",
		},
		{
			"multipath route",
			up + addr4 + "addr add 10.2.0.5/24 dev v1\nroute add default nexthop via 10.2.0.1 nexthop via 10.1.0.1",
			"10.2.0.5",
		},
		{"never a virtual address", up + virtual + addr4 + default4, "10.1.0.5"},
		{"only a virtual address", up + virtual + default4, ""},
		{"unmarked virtual address", up + "addr add 10.1.0.101/24 dev v0\n" + addr4 + default4, "10.1.0.5"},
		{
			"virtual address as the route's source",
			up + virtual + addr4 + "route add default via 10.1.0.1 src 10.1.0.100",
			"10.1.0.5",
		},
		{"secondary address", up + addr4 + "addr add 10.1.0.6/24 dev v0\n" + default4, "10.1.0.5"},
		{"address on another link", up + "addr add 10.1.0.5/24 dev v1\nroute add default dev v0", ""},
		{"deprecated IPv6 address", up + "addr add 2001:db8:1::5/64 dev v0 nodad preferred_lft 0\n" + default6, ""},
		{"unreachable", up + addr4 + "route add unreachable default", ""},
		{"IPv6", up + addr6 + default6, "2001:db8:1::5"},
		{"link-local IPv6 gateway", up + addr6 + "route add default via fe80::1 dev v0", "2001:db8:1::5"},
		{"IPv4 before IPv6", up + addr4 + addr6 + default6 + default4, "10.1.0.5"},
		{"IPv6 if IPv4 has no default route", up + addr4 + addr6 + default6, "2001:db8:1::5"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			nstest.Enter(t)
			for command := range strings.SplitSeq(strings.TrimSpace(tt.commands), "\n") {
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
