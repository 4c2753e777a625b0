package vrrp_test

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netns"

	"vipd/e2e/need"
	"vipd/e2e/poll"
)

// namespace is a network namespace that disappears with the test.
type namespace struct {
	Name string
}

var serial atomic.Int32

// newNamespace creates a namespace with the loopback interface up. purpose becomes part of its name.
func newNamespace(t testing.TB, purpose string) *namespace {
	t.Helper()
	need.Root(t)
	need.Tools(t, "ip")
	n := &namespace{Name: fmt.Sprintf("vrrp-%d-%d-%s", os.Getpid(), serial.Add(1), purpose)}
	run(t, "ip", "netns", "add", n.Name)
	t.Cleanup(func() { run(t, "ip", "netns", "del", n.Name) })
	n.IP(t, "link", "set", "lo", "up")
	return n
}

// IP runs ip(8) in the namespace.
func (n *namespace) IP(t testing.TB, args ...string) string {
	t.Helper()
	return run(t, "ip", append([]string{"-n", n.Name}, args...)...)
}

// Command returns a command that runs in the namespace.
func (n *namespace) Command(name string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", n.Name, name}, args...)...)
}

// run runs a command and returns its output. It fails the test if the command fails.
func run(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Do runs f inside the namespace. Sockets that f opens stay there.
func (n *namespace) Do(t testing.TB, f func() error) {
	t.Helper()
	if err := n.do(f); err != nil {
		t.Fatalf("in namespace %s: %v", n.Name, err)
	}
}

func (n *namespace) do(f func() error) error {
	done := make(chan error, 1)
	go func() {
		// The thread stays locked, so it exits with the goroutine and is never reused in the wrong namespace.
		runtime.LockOSThread()
		h, err := netns.GetFromName(n.Name)
		if err != nil {
			done <- fmt.Errorf("open the namespace: %w", err)
			return
		}
		defer h.Close()
		if err := netns.Set(h); err != nil {
			done <- fmt.Errorf("enter the namespace: %w", err)
			return
		}
		done <- f()
	}()
	return <-done
}

// cable connects two namespaces. Both ends are named eth0, and have usable IPv4 and link-local IPv6 addresses that end
// in 1 for a and in 2 for b.
func cable(t testing.TB, a, b *namespace) {
	t.Helper()
	run(t, "ip", "link", "add", "eth0", "netns", a.Name, "type", "veth", "peer", "name", "eth0", "netns", b.Name)
	for i, n := range []*namespace{a, b} {
		n.IP(t, "link", "set", "eth0", "addrgenmode", "none")
		n.IP(t, "link", "set", "eth0", "up")
		n.IP(t, "addr", "add", fmt.Sprintf("10.0.0.%d/24", i+1), "dev", "eth0")
		n.IP(t, "addr", "add", fmt.Sprintf("fe80::%d/64", i+1), "dev", "eth0", "nodad")
	}
	for i, n := range []*namespace{a, b} {
		n.awaitCarrier(t, "eth0")
		own := fmt.Sprintf("local fe80::%d ", i+1)
		poll.Within(t, slack, own+"is usable", func() bool {
			return strings.Contains(n.IP(t, "-6", "route", "show", "table", "local"), own)
		})
	}
}

// awaitCarrier waits until an interface transmits. For a moment after it gets a carrier, it silently drops frames.
func (n *namespace) awaitCarrier(t testing.TB, name string) {
	t.Helper()
	poll.Within(t, slack, name+" transmits", func() bool {
		state := n.IP(t, "link", "show", "dev", name)
		return strings.Contains(state, "state UP") && !strings.Contains(state, "qdisc noop ")
	})
}
