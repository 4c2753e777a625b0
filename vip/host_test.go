package vip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/sys/unix"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

var sameAddresses = []cmp.Option{cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
	cmp.Comparer(func(a, b netip.Addr) bool { return a == b }), cmpopts.EquateErrors(),
	cmpopts.SortSlices(func(a, b Address) int { return a.Prefix.Compare(b.Prefix) })}

// openHost returns a Host in a new namespace where eth0 and eth1 are a veth pair.
func openHost(t *testing.T) *Host {
	t.Helper()
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1")
	return openAnother(t)
}

// noMarks makes every Host that a test opens ignore address marks.
var noMarks bool

// TestMain runs all tests twice: with the kernel as it is, and without marks, as on Linux before 5.18.
func TestMain(m *testing.M) {
	code := m.Run()
	noMarks = true
	if code == 0 {
		fmt.Println("running again without address marks")
		code = m.Run()
	}
	os.Exit(code)
}

// openAnother opens a Host in the current namespace.
func openAnother(t *testing.T) *Host {
	t.Helper()
	h, err := Open(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	h.noMarks = noMarks
	t.Cleanup(func() {
		if err := h.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return h
}

func set(t *testing.T, h *Host, want ...Address) Outcome {
	t.Helper()
	outcome, err := h.Set(want)
	if err != nil {
		t.Fatalf("set %v: %v", want, err)
	}
	return outcome
}

func wantOutcome(t *testing.T, got, want Outcome) {
	t.Helper()
	if diff := cmp.Diff(want, got, sameAddresses...); diff != "" {
		t.Errorf("outcome (-want +got):\n%s", diff)
	}
}

func ips(addresses ...Address) []netip.Addr {
	var out []netip.Addr
	for _, a := range addresses {
		out = append(out, a.Prefix.Addr())
	}
	return out
}

// showAddresses returns what ip(8) prints about the addresses of an interface, one per line, without lifetimes.
func showAddresses(t *testing.T, name string) string {
	t.Helper()
	return regexp.MustCompile(`\d+sec`).ReplaceAllString(nstest.IP(t, "-o address show dev "+name), "")
}

func TestSetAddsKeepsAndRemoves(t *testing.T) {
	h := openHost(t)
	four := labelled(addrOn("10.0.0.5/24", "eth0"), "eth0:vip")
	six := addrOn("fd00::5/128", "eth0")
	wantOutcome(t, set(t, h, four, six), Outcome{Added: []Address{four, six}, Present: ips(four, six)})
	for _, want := range []string{"inet 10.0.0.5/24", "eth0:vip", "inet6 fd00::5/128", "deprecated"} {
		if !strings.Contains(showAddresses(t, "eth0"), want) {
			t.Errorf("%q is missing from\n%s", want, showAddresses(t, "eth0"))
		}
	}
	if left := lifetimes(t, "eth0"); len(left) != 2 || slices.Max(left) > 60 {
		t.Errorf("lifetimes = %v s, want at most a minute", left)
	}
	if strings.Contains(showAddresses(t, "eth0"), "tentative") {
		t.Errorf("address is tentative:\n%s", showAddresses(t, "eth0"))
	}
	wantOutcome(t, set(t, h, four, six), Outcome{Present: ips(four, six)})
	wantOutcome(t, set(t, h, six), Outcome{Removed: []Address{four}, Present: ips(six)})
	wantOutcome(t, set(t, h), Outcome{Removed: []Address{six}})
	if left := showAddresses(t, "eth0"); left != "" {
		t.Errorf("addresses remain:\n%s", left)
	}
}

// An interface has several names, and `ip address add` accepts each of them.
func TestAlternativeName(t *testing.T) {
	h := openHost(t)
	nstest.IP(t, "link property add dev eth0 altname service")
	a := addrOn("10.0.0.5/24", "service")
	wantOutcome(t, set(t, h, a), Outcome{Added: []Address{a}, Present: ips(a)})
	wantOutcome(t, set(t, h, a), Outcome{Present: ips(a)})
	if i, err := InterfaceByName("service"); err != nil || i.Name != "eth0" {
		t.Errorf("InterfaceByName(service) = %v, %v; want eth0", i, err)
	}
	wantOutcome(t, set(t, h), Outcome{Removed: []Address{a}})
}

func TestChangedAddressIsReplaced(t *testing.T) {
	h := openHost(t)
	old := addrOn("10.0.0.5/24", "eth0")
	set(t, h, old)
	for _, next := range []Address{
		labelled(old, "eth0:vip"), addrOn("10.0.0.5/32", "eth0"), addrOn("10.0.0.5/32", "eth1"),
		addrOn("10.0.0.5/24", "eth0"),
	} {
		wantOutcome(t, set(t, h, next), Outcome{Added: []Address{next}, Removed: []Address{old}, Present: ips(next)})
		old = next
	}
}

func TestDeletedAddressIsRestored(t *testing.T) {
	h := openHost(t)
	four := addrOn("10.0.0.5/24", "eth0")
	six := addrOn("fd00::5/64", "eth0")
	set(t, h, four, six)
	nstest.IP(t, "address flush dev eth0")
	wantOutcome(t, set(t, h, four, six), Outcome{Added: []Address{four, six}, Present: ips(four, six)})

	nstest.IP(t, "address flush dev eth0")
	wantOutcome(t, set(t, h), Outcome{})
}

func TestForeignAddressesAreLeftAlone(t *testing.T) {
	h, neighbour := openHost(t), openAnother(t)
	nstest.IP(t, "address add 10.0.0.5/24 dev eth0")
	nstest.IP(t, "address add fd00::5/64 dev eth0 nodad")
	neighbours := addrOn("10.0.0.7/32", "eth0")
	set(t, neighbour, neighbours)
	before := showAddresses(t, "eth0")

	four := addrOn("10.0.0.5/24", "eth0")
	six := addrOn("fd00::5/128", "eth0")
	single := addrOn("10.0.0.5/32", "eth0")
	wantOutcome(t, set(t, h, four, six, neighbours, single), Outcome{
		Added: []Address{single}, Present: ips(four, six, neighbours, single),
	})
	wantOutcome(t, set(t, h), Outcome{Removed: []Address{single}})
	if err := h.Refresh(); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff(before, showAddresses(t, "eth0")); diff != "" {
		t.Errorf("foreign addresses changed (-before +after):\n%s", diff)
	}
}

func TestRemovingPrimaryKeepsSecondaries(t *testing.T) {
	h := openHost(t)
	first := addrOn("10.0.0.5/24", "eth0")
	second := addrOn("10.0.0.6/24", "eth0")
	set(t, h, first, second)
	nstest.IP(t, "address add 10.0.0.1/24 dev eth0") // the host's own address becomes a secondary
	wantOutcome(t, set(t, h, second), Outcome{Removed: []Address{first}, Present: ips(second)})
	if now := showAddresses(t, "eth0"); !strings.Contains(now, "10.0.0.1/24") {
		t.Errorf("the host's own address was removed too:\n%s", now)
	}
}

// An administrator may have disabled promote_secondaries since the addresses were added.
func TestRemovalKeepsHostAddress(t *testing.T) {
	vips := []Address{addrOn("10.0.0.5/24", "eth0"), addrOn("10.0.0.6/24", "eth0")}
	remove := map[string]func(*testing.T, *Host){
		"not wanted": func(t *testing.T, h *Host) { wantOutcome(t, set(t, h), Outcome{Removed: vips}) },
		"replaced": func(t *testing.T, h *Host) {
			set(t, h, labelled(vips[0], "eth0:v"), labelled(vips[1], "eth0:v"))
		},
		"expired": func(t *testing.T, h *Host) {
			h.valid = 1
			if err := h.Refresh(); err != nil {
				t.Fatal(err)
			}
			poll.Within(t, 20*time.Second, "abandoned addresses expire", func() bool {
				return !strings.Contains(showAddresses(t, "eth0"), "10.0.0.5")
			})
		},
	}
	for name, remove := range remove {
		t.Run(name, func(t *testing.T) {
			h := openHost(t)
			set(t, h, vips...)
			nstest.IP(t, "address add 10.0.0.1/24 dev eth0")
			nstest.IP(t, "route add default via 10.0.0.254")
			for _, conf := range []string{"all", "eth0"} {
				if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+conf+"/promote_secondaries", []byte("0"), 0); err != nil {
					t.Fatal(err)
				}
			}
			remove(t, h)
			now := showAddresses(t, "eth0") + nstest.IP(t, "route")
			if !strings.Contains(now, "10.0.0.1/24") || !strings.Contains(now, "default via 10.0.0.254") {
				t.Errorf("the host's own address or route was removed too:\n%s", now)
			}
		})
	}
}

func TestFailuresIncludeTheReason(t *testing.T) {
	h := openHost(t)
	nstest.IP(t, "link set eth0 mtu 1000") // too small for IPv6, so the kernel disables it
	six := addrOn("fd00::5/128", "eth0")
	four := addrOn("10.0.0.5/32", "eth0")
	noInterface := addrOn("10.0.0.6/32", "bond0")
	outcome := set(t, h, six, four, noInterface)
	if diff := cmp.Diff(ips(four), outcome.Present, sameAddresses...); diff != "" {
		t.Errorf("present (-want +got):\n%s", diff)
	}
	if len(outcome.Failed) != 2 || !errors.Is(outcome.Failed[0].Err, ErrNoInterface) {
		t.Fatalf("Failed = %v, want two failures, the first with ErrNoInterface", outcome.Failed)
	}
	if text := outcome.Failed[1].String(); !strings.Contains(text, "fd00::5/128 on eth0: ") {
		t.Errorf("failure %q does not name the address", text)
	}
}

func TestInterfaceIsRecreated(t *testing.T) {
	h := openHost(t)
	four := addrOn("10.0.0.5/24", "eth0")
	set(t, h, four)
	nstest.IP(t, "link delete eth0")
	wantOutcome(t, set(t, h, four), Outcome{Failed: []Failure{{four, ErrNoInterface}}})
	nstest.Veth(t, "eth0", "eth1")
	wantOutcome(t, set(t, h, four), Outcome{Added: []Address{four}, Present: ips(four)})
}

func TestInterfaces(t *testing.T) {
	h := openHost(t)
	nstest.IP(t, "link set eth0 mtu 1400")
	nstest.IP(t, "link set eth1 down")
	var links map[string]Interface
	poll.Within(t, 10*time.Second, "the kernel notices that eth0 has no carrier", func() bool {
		var err error
		if links, err = h.Interfaces(); err != nil {
			t.Fatal(err)
		}
		return !links["eth0"].Running
	})
	eth0, eth1 := links["eth0"], links["eth1"]
	if !eth0.Up || eth0.Running || len(eth0.MAC) != 6 || eth0.Name != "eth0" || eth0.Index == 0 {
		t.Errorf("eth0 = %+v, want it up without carrier", eth0)
	}
	if eth1.Up || eth1.Running {
		t.Errorf("eth1 = %+v, want it down", eth1)
	}
	if !eth0.IPv6 {
		t.Errorf("eth0 = %+v, want IPv6 enabled", eth0)
	}
	for _, disableIPv6 := range []func(){
		func() { nstest.IP(t, "link set eth0 mtu 1000") },
		func() {
			nstest.IP(t, "link set eth0 mtu 1400")
			if err := os.WriteFile("/proc/sys/net/ipv6/conf/eth0/disable_ipv6", []byte("1"), 0); err != nil {
				t.Fatal(err)
			}
		},
	} {
		disableIPv6()
		if now, err := h.Interfaces(); err != nil || now["eth0"].IPv6 {
			t.Errorf("eth0 = %+v, %v; want IPv6 disabled", now["eth0"], err)
		}
	}
	if lo := links["lo"]; !lo.Up || !lo.Running {
		t.Errorf("lo = %+v, want it up and running", lo)
	}
}

func TestManyAddresses(t *testing.T) {
	h := openHost(t)
	var want []Address
	four := netip.MustParseAddr("10.1.0.0")
	six := netip.MustParseAddr("fd00::1:0")
	for range 600 {
		four = four.Next()
		six = six.Next()
		want = append(want, Address{Prefix: netip.PrefixFrom(four, 32), Interface: "eth0"},
			Address{Prefix: netip.PrefixFrom(six, 64), Interface: "eth1"})
	}
	for ip := netip.MustParseAddr("10.2.0.0"); ip != netip.MustParseAddr("10.2.7.0"); ip = ip.Next() { // one subnet
		want = append(want, Address{Prefix: netip.PrefixFrom(ip, 16), Interface: "eth1"})
	}
	start := time.Now()
	outcome := set(t, h, want...)
	t.Logf("added %d in %v", len(outcome.Added), time.Since(start))
	if len(outcome.Added) != len(want) || len(outcome.Present) != len(want) || len(outcome.Failed) != 0 {
		t.Fatalf("added %d of %d, failed %v", len(outcome.Added), len(want), outcome.Failed)
	}
	if err := h.Refresh(); err != nil {
		t.Error(err)
	}
	before := cpuTime(t)
	outcome = set(t, h)
	if took := cpuTime(t) - before; took > 5*time.Second {
		t.Errorf("removed %d in %v of CPU time", len(outcome.Removed), took)
	}
	if len(outcome.Removed) != len(want) || len(outcome.Failed) != 0 {
		t.Errorf("removed %d of %d, failed %v", len(outcome.Removed), len(want), outcome.Failed)
	}
}

// cpuTime returns the CPU time that this test has used, which does not depend on other load.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var use unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &use); err != nil { // nstest.Enter keeps the test on its thread
		t.Fatal(err)
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}

func TestLocal(t *testing.T) {
	h := openHost(t)
	nstest.IP(t, "address add 10.0.0.5/24 dev eth0")
	nstest.IP(t, "route add local 10.0.0.6 dev lo")
	nstest.IP(t, "address add fd00::5/64 dev eth0 nodad")
	local := ips(addrOn("10.0.0.5/24", "eth0"), addrOn("10.0.0.6/24", "eth0"), addrOn("fd00::5/64", "eth0"))
	poll.Within(t, 10*time.Second, "Local returns only the host's addresses", func() bool {
		foreign := ips(addrOn("10.0.0.7/24", "eth0"), addrOn("fd00::7/64", "eth0"))
		return cmp.Equal(local, h.Local(append(local, foreign...)), sameAddresses...)
	})
}
