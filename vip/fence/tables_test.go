package fence

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"vipd/e2e/need"
)

func TestOtherTablesUntouched(t *testing.T) {
	const others = `
		table inet filter {
			set lease { type ipv4_addr; flags timeout; elements = { 192.0.2.77 } }
			chain input { type filter hook input priority 0; policy accept; ip daddr 192.0.2.99 drop; }
		}
		table arp mine { chain input { type filter hook input priority 0; policy accept; arp operation request accept; }
		}
		table inet vipd-other { chain input { type filter hook input priority 0; policy accept; }
		}`
	l := newLab(t)
	nft(t, l.host, others)
	before := nft(t, l.host, "list ruleset")
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	check(t, f.Extend(after(waitTimeout)))
	check(t, f.Shut())
	check(t, f.Verify())
	check(t, f.Close())
	check(t, Remove())
	if diff := cmp.Diff(before, nft(t, l.host, "list ruleset")); diff != "" {
		t.Errorf("ruleset (-before +after):\n%s", diff)
	}
}

func TestRulesetIsReadable(t *testing.T) {
	l := newLab(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	got := nft(t, l.host, "list ruleset")
	for _, want := range []string{
		"table arp vipd {", "table inet vipd {",
		`comment "vipd renews both timers; when one expires, packets of guarded addresses are dropped"`,
		`comment "all virtual IPs of the cluster"`,
		"arp saddr ip 192.0.2.10 jump arp_out", `jump ipv4_in comment "delivered to a virtual IP"`,
		"ip daddr != @guarded4 return", "meta priority set meta priority & 7fff:ffff | 7c00:0",
		"ip6 daddr @held6 meta mark & 0x00000000",
		`counter name "arp_out" drop comment "this host has no lease for the address"`,
		"elements = { 2001:db8::10 }", "elements = { 192.0.2.10 }",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("nft list ruleset lacks %q", want)
		}
	}
	if t.Failed() {
		t.Log(got)
	}
}

func TestTampering(t *testing.T) {
	tests := map[string]string{
		"ruleset flushed":         "flush ruleset",
		"table deleted":           "delete table arp vipd",
		"rules flushed":           "flush chain inet vipd input_before_nat",
		"rule added":              "insert rule inet vipd ipv4_in accept",
		"table dormant":           "add table inet vipd { flags dormant; }",
		"guarded address removed": "delete element inet vipd guarded4 { 192.0.2.10 }",
		"held address added":      "add element arp vipd held { 192.0.2.55 }",
	}
	for name, input := range tests {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			f := l.create(t, Options{})
			check(t, f.Open(after(waitTimeout)))
			check(t, f.Pass(vips))
			check(t, f.Verify())
			nft(t, l.host, input)
			if err := f.Verify(); !errors.Is(err, ErrGone) {
				t.Errorf("Verify: %v, want ErrGone", err)
			}
			check(t, f.Restore(nil))
			check(t, f.Verify())
			check(t, f.Open(after(waitTimeout)))
			wantReplies(t, l.prober(t), "restored", nil, vips...)
		})
	}
}

// While vipd is stopped, an administrator or keepalived can serve an address. The next daemon blocks it again.
func TestClosedFencePassesLocalAddresses(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	wantRemaining := func(isOpen bool) {
		t.Helper()
		if left, err := Remaining(); err != nil || (left > 0) != isOpen || left > waitTimeout {
			t.Errorf("Remaining = %v, %v; the fence is open: %t", left, err, isOpen)
		}
	}
	wantRemaining(false)
	f := l.openHolding(t, Options{})
	wantRemaining(true)
	check(t, f.Close())
	wantRemaining(false)
	wantReplies(t, p, "closed", all(vips...), vips...)
	nft(t, l.host, "flush ruleset\n"+nft(t, l.host, "list ruleset"))
	l.create(t, Options{})
	wantReplies(t, p, "created again", nil, vips...)
}

// Recreating the fence drops no packet of an address that the host serves.
func TestRestoreDoesNotInterrupt(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.openHolding(t, Options{Guard: vips2})
	nft(t, l.host, "flush ruleset")
	for _, step := range []func() error{
		func() error { return f.Restore(vips) },
		func() error { return f.Open(after(waitTimeout)) },
		func() error { return f.Pass(vips) },
	} {
		check(t, step())
		check(t, f.Verify())
		wantReplies(t, p, "while restoring", all(vips...), slices.Concat(vips, vips2)...)
	}
	check(t, f.Shut())
	wantReplies(t, p, "shut", nil, vips...)
}

// The lease may end between two flushes, before the served addresses have been held again.
func TestRepeatedRestoreGuardsEverything(t *testing.T) {
	l := newLab(t)
	f := l.openHolding(t, Options{})
	check(t, f.Restore(vips))
	nft(t, l.host, "flush ruleset")
	check(t, f.Restore(nil))
	wantReplies(t, l.prober(t), "restored twice", nil, vips...)
}

func TestEveryChangeReportsARemovedFence(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	nft(t, l.host, "flush ruleset")
	calls := map[string]func() error{
		"Extend": func() error { return f.Extend(after(waitTimeout)) },
		"Shut":   f.Shut,
		"Open":   func() error { return f.Open(after(waitTimeout)) },
		"Pass":   func() error { return f.Pass(vips2) },
		"Block":  func() error { return f.Block(vips) },
		"Guard":  func() error { return f.Guard(vips2, nil) },
	}
	for name, call := range calls {
		if err := call(); !errors.Is(err, ErrGone) || errors.Is(err, ErrShut) {
			t.Errorf("%s after another program flushed the ruleset: %v, want ErrGone", name, err)
		}
	}
	var many []netip.Addr
	for i := range maxBatch {
		many = append(many, netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}))
	}
	if err := f.Pass(many); !errors.Is(err, ErrGone) || !errors.Is(err, unix.ENOENT) {
		t.Errorf("Pass of many addresses: %v, want ErrGone and the kernel's error", err)
	}
	f = l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(vips))
	wantReplies(t, p, "created again", all(vips...), vips...)

	nft(t, l.host, "delete table arp vipd")
	check(t, Remove())
	if got := nft(t, l.host, "list ruleset"); got != "" {
		t.Errorf("Remove left the table that the other program had not removed:\n%s", got)
	}
}

// Tables with the same name but another structure, as another version might leave, do not prevent a start.
func TestTakeOverOfOtherLayout(t *testing.T) {
	l := newLab(t)
	p := l.prober(t)
	nft(t, l.host, `table inet vipd {
		set guarded4 { type ipv4_addr; flags timeout; elements = { 192.0.2.10 timeout 1h } }
		set lease { type ipv4_addr; }
		chain input_before_nat { type filter hook forward priority 7; ip saddr @lease drop; }
	}`)
	f := l.create(t, Options{})
	check(t, f.Verify())
	wantReplies(t, p, "taken over", all(vip2V4), vipV4, vip2V4)
}

func TestManyAddresses(t *testing.T) {
	var many []netip.Addr
	for i := range 1000 {
		many = append(many, netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}),
			netip.MustParseAddr(fmt.Sprintf("2001:db8:1::%x", i+1)))
	}
	l := newLab(t)
	p := l.prober(t)
	f := l.create(t, Options{})
	check(t, f.Open(after(waitTimeout)))
	check(t, f.Pass(append(many, vips...)))
	wantReplies(t, p, "2000 held", all(vips...), vips...)
	check(t, f.Block(many))
	check(t, f.Verify())

	f = l.create(t, Options{})
	got := f.Guarded()
	if len(got) != len(many)+len(vips) {
		t.Errorf("%d addresses after a takeover, want %d", len(got), len(many)+len(vips))
	}
	check(t, f.Verify())
	check(t, f.Guard(vips, vips))
	check(t, f.Verify())
	got = f.Guarded()
	if diff := cmp.Diff(fmt.Sprint(vips), fmt.Sprint(got)); diff != "" {
		t.Errorf("guarded in the end (-want +got):\n%s", diff)
	}
}

func TestOpenWithoutCapability(t *testing.T) {
	need.Root(t)
	opened := make(chan error)
	go func() {
		// The thread loses its capabilities, so it must end with this goroutine.
		runtime.LockOSThread()
		var none [2]unix.CapUserData
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		if err := unix.Capset(&header, &none[0]); err != nil {
			opened <- err
			return
		}
		_, err := Create(Options{})
		opened <- err
	}()
	if err := <-opened; !errors.Is(err, ErrPermission) {
		t.Errorf("Create without CAP_NET_ADMIN: %v, want ErrPermission", err)
	}
}
