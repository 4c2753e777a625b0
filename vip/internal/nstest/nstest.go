// Package nstest gives a test a network namespace of its own.
package nstest

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/e2e/need"
	"vipd/e2e/poll"
)

// Enter moves the calling goroutine into a fresh network namespace until the test ends. Other goroutines call Join to
// enter it. Without root, the test fails if CI=true and is skipped otherwise.
func Enter(t testing.TB) netns.NsHandle {
	t.Helper()
	need.Root(t)
	runtime.LockOSThread()
	home, err := netns.Get()
	if err != nil {
		t.Fatalf("find the network namespace: %v", err)
	}
	ns, err := netns.New()
	if err != nil {
		t.Fatalf("create a network namespace: %v", err)
	}
	t.Cleanup(func() {
		defer ns.Close()
		defer home.Close()
		// A thread that cannot go back must not serve other tests; one that stays locked ends with its goroutine.
		if err := netns.Set(home); err != nil {
			t.Errorf("leave the network namespace: %v", err)
			return
		}
		runtime.UnlockOSThread()
	})
	// Use netlink, because the virtual machines may lack ip(8).
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}); err != nil {
		t.Fatalf("bring lo up: %v", err)
	}
	return ns
}

// Join moves the calling goroutine into a namespace for the rest of its life.
func Join(ns netns.NsHandle) error {
	runtime.LockOSThread() // Never unlocked, so the thread ends with the goroutine.
	return netns.Set(ns)
}

// Veth creates a veth pair in the namespace and brings both ends up, without IPv6 link-local addresses.
func Veth(t testing.TB, a, b string) {
	t.Helper()
	IP(t, "link add "+a+" type veth peer name "+b)
	for _, name := range []string{a, b} {
		IP(t, "link set "+name+" addrgenmode none")
		IP(t, "link set "+name+" up")
	}
	AwaitCarrier(t, a)
	AwaitCarrier(t, b)
}

// AwaitCarrier waits until an interface transmits. For a moment after getting its carrier, it silently drops frames.
func AwaitCarrier(t testing.TB, name string) {
	t.Helper()
	poll.Until(t, name+" transmits", func() bool {
		state := IP(t, "link show dev "+name)
		return strings.Contains(state, "state UP") && !strings.Contains(state, "qdisc noop ")
	})
}

// IP runs ip(8) in the namespace and returns what it printed.
func IP(t testing.TB, args string) string {
	t.Helper()
	out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput()
	if err != nil {
		t.Fatalf("ip %s: %v: %s", args, err, out)
	}
	return string(out)
}
