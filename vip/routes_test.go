package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"vipd/vip/internal/nstest"
	"vipd/vip/iproute"
)

// enterRouter moves the test into a new namespace where eth0 has 10.0.0.1/24 and fd00::1/64.
func enterRouter(t *testing.T) {
	t.Helper()
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1")
	nstest.IP(t, "address add 10.0.0.1/24 dev eth0")
	nstest.IP(t, "address add fd00::1/64 dev eth0 nodad")
}

func setRoutes(t *testing.T, routes []iproute.Route, rules []iproute.Rule) RouteOutcome {
	t.Helper()
	out, err := SetRoutes(routes, rules)
	if err != nil {
		t.Fatalf("SetRoutes: %v", err)
	}
	return out
}

func addr(text string) netip.Addr { return netip.MustParseAddr(text) }

func parseRoutes(t *testing.T, texts ...string) []iproute.Route {
	t.Helper()
	list := make([]iproute.Route, len(texts))
	for i, text := range texts {
		if err := list[i].UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return list
}

func parseRules(t *testing.T, texts ...string) []iproute.Rule {
	t.Helper()
	list := make([]iproute.Rule, len(texts))
	for i, text := range texts {
		if err := list[i].UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return list
}

// ourRoutes and ourRules return what ip(8) prints about the routes and rules with vipd's protocol number.
func ourRoutes(t *testing.T, family string) string {
	t.Helper()
	return normalizeSpace(nstest.IP(t, family+" route show table all proto 118"))
}

func ourRules(t *testing.T, family string) string {
	t.Helper()
	var ours []string // some versions of ip ignore their own filter by protocol
	for line := range strings.Lines(normalizeSpace(nstest.IP(t, family+" rule show"))) {
		if line = strings.TrimSpace(line); strings.Contains(line, " proto 118") {
			ours = append(ours, line)
		}
	}
	return strings.Join(ours, "\n")
}

// normalizeSpace normalises white space.
func normalizeSpace(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

// sortedLines sorts the next hops of a route, whose order the kernel chooses.
func sortedLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// ip(8) shows each kind of route as expected. Set recognises it, so that a second call changes nothing, and removes it.
func TestRouteKinds(t *testing.T) {
	enterRouter(t)
	for _, tt := range []struct{ route, family, want string }{
		{"default via 10.0.0.254", "-4", "default via 10.0.0.254 dev eth0"},
		{
			"10.9.0.0/16 via 10.0.0.254 dev eth0 src 10.0.0.1 table 100 metric 50", "-4",
			"10.9.0.0/16 via 10.0.0.254 dev eth0 table 100 src 10.0.0.1 metric 50",
		},
		{"10.9.0.0/16 dev eth0 table 70000", "-4", "10.9.0.0/16 dev eth0 table 70000 scope link"},
		{"10.9.0.0/16 via 192.0.2.1 dev eth0 onlink", "-4", "10.9.0.0/16 via 192.0.2.1 dev eth0 onlink"},
		{"default via fd00::fe", "-6", "default via fd00::fe dev eth0 metric 1024 pref medium"},
		{
			"fd01::/64 dev eth0 src fd00::1 metric 9 table 100", "-6",
			"fd01::/64 dev eth0 table 100 src fd00::1 metric 9 pref medium",
		},
		{
			"default table 100 nexthop via 10.0.0.254 weight 2 nexthop via 10.0.0.253 dev eth0 " +
				"nexthop dev eth1 weight 256", "-4",
			"default table 100\n" +
				"nexthop via 10.0.0.254 dev eth0 weight 2\n" +
				"nexthop dev eth1 weight 256\n" +
				"nexthop via 10.0.0.253 dev eth0 weight 1",
		},
		{
			"fd01::/64 nexthop via fd00::fe weight 3 nexthop via fd00::fd", "-6",
			"fd01::/64 metric 1024 pref medium\n" +
				"nexthop via fd00::fe dev eth0 weight 3\n" +
				"nexthop via fd00::fd dev eth0 weight 1",
		},
	} {
		// No subtest: its goroutine would run in another namespace.
		nstest.IP(t, "link set eth1 up")
		if out := setRoutes(t, parseRoutes(t, tt.route), nil); out.Added != 1 || len(out.Routes) > 0 || out.Stuck != nil {
			t.Fatalf("%s: SetRoutes() = %+v, want one added", tt.want, out)
		}
		got := strings.ReplaceAll(strings.ReplaceAll(ourRoutes(t, tt.family), "proto 118 ", ""), " proto 118", "")
		if sortedLines(got) != sortedLines(tt.want) {
			t.Errorf("ip prints %q, want %q", got, tt.want)
		}
		if out := setRoutes(t, parseRoutes(t, tt.route), nil); out.Added+out.Removed != 0 || len(out.Routes) > 0 {
			t.Errorf("%s: second SetRoutes() = %+v, want no change", tt.want, out)
		}
		if out := setRoutes(t, nil, nil); out.Removed != 1 || out.Stuck != nil {
			t.Errorf("%s: SetRoutes(nil, nil) = %+v, want one removed", tt.want, out)
		}
		if got := ourRoutes(t, tt.family); got != "" {
			t.Errorf("not removed: %s", got)
		}
	}
}

func TestRuleKinds(t *testing.T) {
	enterRouter(t)
	for _, tt := range []struct{ rule, family, want string }{
		{"from 10.0.0.5 table 100 priority 500", "-4", "500: from 10.0.0.5 lookup 100"},
		{
			"from 10.0.0.0/24 to 10.9.0.0/16 iif eth0 fwmark 7 table 70000 priority 501", "-4",
			"501: from 10.0.0.0/24 to 10.9.0.0/16 fwmark 0x7 iif eth0 lookup 70000",
		},
		{"from fd00::5 table 100 priority 500", "-6", "500: from fd00::5 lookup 100"},
		{"from ::/0 table main priority 501", "-6", "501: from all lookup main"},
	} {
		// No subtest: its goroutine would run in another namespace.
		if out := setRoutes(t, nil, parseRules(t, tt.rule)); out.Added != 1 || len(out.Rules) > 0 || out.Stuck != nil {
			t.Fatalf("%s: SetRoutes() = %+v, want one added", tt.want, out)
		}
		if got := strings.ReplaceAll(ourRules(t, tt.family), " proto 118", ""); got != tt.want {
			t.Errorf("ip prints %q, want %q", got, tt.want)
		}
		if out := setRoutes(t, nil, parseRules(t, tt.rule)); out.Added+out.Removed != 0 {
			t.Errorf("%s: second SetRoutes() = %+v, want no change", tt.want, out)
		}
		if out := setRoutes(t, nil, nil); out.Removed != 1 || out.Stuck != nil {
			t.Errorf("%s: SetRoutes(nil, nil) = %+v, want one removed", tt.want, out)
		}
		if got := ourRules(t, tt.family); got != "" {
			t.Errorf("not removed: %s", got)
		}
	}
}

// Routes and rules of other programs are not changed, even if they prevent a wanted one. The others are still added.
func TestForeignRoutesStay(t *testing.T) {
	enterRouter(t)
	nstest.IP(t, "route add 10.9.0.0/16 via 10.0.0.253 proto static")
	nstest.IP(t, "rule add from 10.0.0.9 table 100 priority 900")
	out := setRoutes(t, parseRoutes(t,
		"10.9.0.0/16 via 10.0.0.254", // conflicts with the foreign route
		"10.7.0.0/16 dev eth7",       // no such interface
		"10.6.0.0/16 via 192.0.2.1",  // unreachable gateway
		"10.8.0.0/16 via 10.0.0.254",
	), nil)
	if len(out.Routes) != 3 || out.Added != 1 {
		t.Errorf("SetRoutes() = %+v, want three failures and one route added", out)
	}
	if !errors.Is(out.Routes[0], ErrForeign) {
		t.Errorf("conflicting route: got %v, want %v", out.Routes[0], ErrForeign)
	}
	if !errors.Is(out.Routes[1], ErrNoInterface) {
		t.Errorf("missing interface: got %v, want %v", out.Routes[1], ErrNoInterface)
	}
	if !strings.Contains(fmt.Sprint(out.Routes[2]), "Nexthop has invalid gateway") {
		t.Errorf("unreachable gateway: got %v, want the kernel's explanation", out.Routes[2])
	}
	setRoutes(t, nil, nil)
	routes := nstest.IP(t, "route show")
	if !strings.Contains(routes, "10.9.0.0/16 via 10.0.0.253") || strings.Contains(routes, "10.8.0.0") {
		t.Errorf("want only the foreign route to remain, got:\n%s", routes)
	}
	if got := nstest.IP(t, "rule show"); !strings.Contains(got, "from 10.0.0.9") {
		t.Errorf("the foreign rule was removed:\n%s", got)
	}
}

// Routes left by a killed daemon are recognised by its successor, which keeps the wanted ones and removes the others.
func TestLeftoverRoutes(t *testing.T) {
	enterRouter(t)
	setRoutes(t, parseRoutes(t, "10.9.0.0/16 via 10.0.0.254", "10.8.0.0/16 via 10.0.0.254"),
		parseRules(t, "from 10.0.0.5 table 100 priority 500"))
	nstest.IP(t, "route add blackhole 10.7.0.0/16 proto 118") // any route type
	if out := setRoutes(t, parseRoutes(t, "10.9.0.0/16 via 10.0.0.254"), nil); out.Removed != 3 || out.Added != 0 {
		t.Errorf("SetRoutes() = %+v, want 3 removed and none added", out)
	}
	got := ourRoutes(t, "-4") + ourRules(t, "-4")
	if !strings.HasPrefix(got, "10.9.0.0/16 via 10.0.0.254") || strings.Contains(got, "\n") {
		t.Errorf("want only the route to 10.9.0.0/16, got:\n%s", got)
	}
}

// A changed route replaces the old one, which is removed first.
func TestRouteChanges(t *testing.T) {
	enterRouter(t)
	setRoutes(t, parseRoutes(t, "10.9.0.0/16 via 10.0.0.254"), nil)
	out := setRoutes(t, parseRoutes(t, "10.9.0.0/16 via 10.0.0.253"), nil)
	if out.Removed != 1 || out.Added != 1 || len(out.Routes) > 0 {
		t.Errorf("SetRoutes() = %+v, want one route replaced", out)
	}
}
