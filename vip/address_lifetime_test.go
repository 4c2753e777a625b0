package vip

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

// lifetimes returns the valid lifetimes of an interface's addresses in seconds, in the order of ip(8).
func lifetimes(t *testing.T, name string) (seconds []int) {
	t.Helper()
	output := nstest.IP(t, "-o address show dev "+name)
	for _, m := range regexp.MustCompile(`valid_lft (\d+)sec`).FindAllStringSubmatch(output, -1) {
		n, err := strconv.Atoi(m[1])
		if err != nil {
			t.Fatal(err)
		}
		seconds = append(seconds, n)
	}
	return seconds
}

func TestRefreshRenewsAndAbandonedAddressesExpire(t *testing.T) {
	h := openHost(t)
	four := addrOn("10.0.0.5/24", "eth0")
	six := addrOn("fd00::5/64", "eth0")
	h.valid = 20
	set(t, h, four, six)
	h.valid = 60
	if err := h.Refresh(); err != nil {
		t.Fatal(err)
	}
	for _, left := range lifetimes(t, "eth0") {
		if left <= 20 {
			t.Errorf("lifetime was not renewed:\n%s", showAddresses(t, "eth0"))
		}
	}
	wantOutcome(t, set(t, h, four, six), Outcome{Present: ips(four, six)})

	h.valid = 1
	if err := h.Refresh(); err != nil {
		t.Fatal(err)
	}
	poll.Within(t, 20*time.Second, "abandoned addresses expire", func() bool { return showAddresses(t, "eth0") == "" })
	if err := h.Refresh(); err != nil {
		t.Error(err)
	}
	if got := showAddresses(t, "eth0"); got != "" {
		t.Errorf("Refresh re-added expired addresses:\n%s", got)
	}
}

// Router advertisement daemons copy the lifetime of a preferred IPv6 address, so it must outlast their interval.
func TestAdvertisablePrefixHasLongLifetime(t *testing.T) {
	h := openHost(t)
	for prefix, advertisable := range map[string]bool{
		"fd00::5/64":  !noMarks,
		"fd00::5/128": false,
		"fe80::5/64":  false,
		"10.0.0.5/24": false,
	} {
		address := addrOn(prefix, "eth0")
		address.PreferredLft = "forever"
		check := func(when string) {
			t.Helper()
			left := lifetimes(t, "eth0")
			if len(left) != 1 || (left[0] > 3600) != advertisable {
				t.Errorf("%s after %s: lifetimes are %v s; want over an hour: %t", prefix, when, left, advertisable)
			}
		}
		set(t, h, address)
		check("Set")
		if err := h.Refresh(); err != nil {
			t.Fatal(err)
		}
		check("Refresh")
	}
}

func TestRemoveLeftovers(t *testing.T) {
	killed := openHost(t)
	guarded := addrOn("10.0.0.5/24", "eth0")
	other := addrOn("10.0.0.6/24", "eth0")
	six := addrOn("fd00::5/128", "eth1")
	set(t, killed, guarded, other, six)
	left := []Address{guarded, other, six}
	if noMarks { // without marks, nothing distinguishes the other address
		left = []Address{guarded, six}
	}
	nstest.IP(t, "address add 10.0.0.7/24 dev eth0") // guarded, but not added by vipd

	h := openAnother(t)
	removed, err := h.RemoveLeftovers(append(ips(guarded, six), addrOn("10.0.0.7/24", "eth0").Prefix.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(left, removed, sameAddresses...); diff != "" {
		t.Errorf("removed (-want +got):\n%s", diff)
	}
	if now := showAddresses(t, "eth0"); !strings.Contains(now, "10.0.0.7/24") {
		t.Errorf("a foreign address was removed:\n%s", now)
	}
	wantOutcome(t, set(t, h, guarded), Outcome{Added: []Address{guarded}, Present: ips(guarded)})
	if removed, err = h.RemoveLeftovers(ips(guarded)); err != nil || removed != nil {
		t.Errorf("RemoveLeftovers() = %v, %v; want it to keep the Host's own addresses", removed, err)
	}
}

func TestSubnetRoutes(t *testing.T) {
	h := openHost(t)
	routes := func() string { return nstest.IP(t, "-6 route show dev eth0") }
	single := addrOn("fd01::5/128", "eth0")
	first := addrOn("fd00::5/64", "eth0")
	second := addrOn("fd00::6/64", "eth0")
	set(t, h, single)
	if now := routes(); strings.Contains(now, "fd01::5") {
		t.Errorf("a /128 address created a prefix route:\n%s", now)
	}
	set(t, h, first, second)
	if now := routes(); !strings.Contains(now, "fd00::/64") {
		t.Errorf("the prefix route is missing:\n%s", now)
	}
	set(t, h, second)
	if now := routes(); !strings.Contains(now, "fd00::/64") {
		t.Errorf("the route was removed before the last address of the subnet:\n%s", now)
	}
	set(t, h)
	if now := routes(); strings.Contains(now, "fd00::/64") {
		t.Errorf("the route outlived its addresses:\n%s", now)
	}

	// Without an address of the host's own, the virtual one has to provide the route to the neighbours.
	nstest.IP(t, "address add fd00::1/64 dev eth0 nodad")
	set(t, h, first)
	nstest.IP(t, "address del fd00::1/64 dev eth0")
	set(t, h, first)
	if now := routes(); !strings.Contains(now, "fd00::/64") {
		t.Errorf("no route to the neighbours of %s:\n%s", first, now)
	}
	set(t, h)

	// A router advertisement gives the host an address and a route with finite lifetimes.
	nstest.IP(t, "address add fd00::1/64 dev eth0 nodad valid_lft 5000 preferred_lft 5000")
	for _, want := range [][]Address{{first}, nil} {
		set(t, h, want...)
		if err := h.Refresh(); err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(`fd00::/64.* expires (\d+)sec`).FindStringSubmatch(routes())
		if m == nil || len(m[1]) != 4 {
			t.Errorf("with %v, the host's own route changed:\n%s", want, routes())
		}
	}
}
