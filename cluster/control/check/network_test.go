package check

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/script"
	"vipd/e2e/need"
	"vipd/e2e/poll"
)

// connectPeer moves the test into a new network namespace, whose eth0 has only a link-local address. The peer at the
// other end of eth0 has 10.9.0.1/24 and fd00:9::1/64.
func connectPeer(t *testing.T) {
	t.Helper()
	need.Root(t)
	runtime.LockOSThread()
	original := must(netns.Get())(t)
	remote := must(netns.New())(t)
	local := must(netns.New())(t)
	t.Cleanup(func() {
		if err := netns.Set(original); err != nil {
			t.Errorf("leave the network namespace: %v", err)
			return // The thread stays locked, so it ends with the goroutine.
		}
		runtime.UnlockOSThread()
		for _, ns := range []netns.NsHandle{original, remote, local} {
			ns.Close()
		}
	})
	lo := must(netlink.LinkByName("lo"))(t)
	clustertest.Check(t, netlink.LinkSetUp(lo))
	clustertest.Check(t,
		netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(int(remote)),
		}))
	handle := must(netlink.NewHandleAt(remote))(t)
	defer handle.Close()
	peer := must(handle.LinkByName("eth0"))(t)
	for _, a := range []string{"10.9.0.1/24", "fd00:9::1/64"} {
		addr := must(netlink.ParseAddr(a))(t)
		addr.Flags = unix.IFA_F_NODAD
		clustertest.Check(t, handle.AddrAdd(peer, addr))
	}
	clustertest.Check(t, handle.LinkSetUp(peer))
	// Duplicate address detection would make the link-local address unusable for a second.
	clustertest.Check(t, os.WriteFile("/proc/sys/net/ipv6/conf/eth0/accept_dad", []byte("0"), 0))
	clustertest.Check(t, netlink.LinkSetUp(must(netlink.LinkByName("eth0"))(t)))
}

// awaitOK repeats a check until it passes. Neither the carrier nor an IPv6 address is available immediately.
func awaitOK(t *testing.T, run func() outcome) {
	t.Helper()
	poll.Until(t, "the check passes", func() bool { return run().OK })
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func addAddress(t *testing.T, text string) {
	t.Helper()
	addr := must(netlink.ParseAddr(text))(t)
	addr.Flags = unix.IFA_F_NODAD
	if err := netlink.AddrAdd(must(netlink.LinkByName("eth0"))(t), addr); err != nil {
		t.Fatal(err)
	}
}

// monitorWithVIP returns a monitor in a cluster with one virtual IP.
func monitorWithVIP(t *testing.T, virtual string) *Monitor {
	t.Helper()
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(clustertest.Group("web", virtual)))
	return hostMonitor(view, fakeHost{}, fakeLinks{})
}

func TestARP(t *testing.T) {
	connectPeer(t)
	m := monitorWithVIP(t, "10.9.0.3/24")
	resolve := func(ip, link string) outcome {
		return once(t, m, state.Check{
			ARP: &state.ARPCheck{Address: ip, Interface: link}, Timeout: 500 * time.Millisecond,
		})
	}
	awaitOK(t, func() outcome { return resolve("10.9.0.1", "eth0") }) // the interface has no IPv4 address
	expect(t, resolve("10.9.0.2", "eth0"), false, "0 of 3 requests answered: no reply within 150ms")
	awaitOK(t, func() outcome { return resolve("fd00:9::1", "eth0") })
	expect(t, resolve("fd00:9::2", "eth0"), false, "no reply within 150ms")
	expect(t, resolve("10.9.0.1", "eth9"), false, "it has no interface eth9")
	expect(t, resolve("10.9.0.1", "lo"), false, "listen on lo: interface has no ARP")
	expect(t, resolve("fd00:9::1", "lo"), false, "lo has no link-local address")
	addAddress(t, "10.9.0.4/24")
	awaitOK(t, func() outcome { return resolve("10.9.0.1", "eth0") })
	link := must(netlink.LinkByName("eth0"))(t)
	if err := netlink.LinkSetDown(link); err != nil {
		t.Fatal(err)
	}
	expect(t, resolve("10.9.0.1", "eth0"), false, "send: network is down")
}

func TestPing(t *testing.T) {
	connectPeer(t)
	addAddress(t, "10.9.0.4/24")
	addAddress(t, "fd00:9::4/64")
	m := monitorWithVIP(t, "10.9.0.3/24")
	within := 400 * time.Millisecond
	pings := func(p state.PingCheck) outcome {
		p.Count = max(p.Count, 2)
		p.Answers = max(p.Answers, 1)
		return once(t, m, state.Check{Ping: &p, Timeout: within})
	}
	for _, ip := range []string{"127.0.0.1", "::1", "10.9.0.1", "fd00:9::1"} {
		awaitOK(t, func() outcome { return pings(state.PingCheck{Address: ip}) })
	}
	awaitOK(t, func() outcome {
		return pings(state.PingCheck{Address: "10.9.0.1", Interface: "eth0", Count: 3, Answers: 3})
	})
	awaitOK(t, func() outcome { return pings(state.PingCheck{Address: "fd00:9::1", Interface: "eth0"}) })
	expect(t, pings(state.PingCheck{Address: "10.9.0.2"}), false, "0 of 2 requests answered: no reply within 180ms")
	expect(t, pings(state.PingCheck{Address: "10.9.0.2", Answers: 2}), false, "0 of 1 requests answered")
	expect(t, pings(state.PingCheck{Address: "198.51.100.1"}), false, "network is unreachable")
	expect(t, pings(state.PingCheck{Address: "10.9.0.1", Interface: "eth9"}), false, "use interface eth9: no such device")
	expect(t, pings(state.PingCheck{Address: "10.9.0.1", Interface: "lo"}), false, "0 of 2 requests answered")
	within = 1 // a reply that has already arrived counts, even after the timeout
	awaitOK(t, func() outcome { return pings(state.PingCheck{Address: "10.9.0.1", Answers: 2}) })
}

// The number of requests is no larger than necessary to decide.
func TestSendsNoMoreRequestsThanNeeded(t *testing.T) {
	for _, tt := range []struct {
		replies       string // + or - for each request
		count, needed int
		wantSent      int
		wantOK        bool
	}{
		{"+++++", 5, 1, 1, true},
		{"--+++", 5, 1, 3, true},
		{"-----", 5, 1, 5, false},
		{"+-+-+", 5, 3, 5, true},
		{"+-+--", 5, 3, 5, false},
		{"---++", 5, 3, 3, false},
		{"-++++", 5, 5, 1, false},
	} {
		sent := 0
		o := countReplies(tt.count, tt.needed, func(seq int) error {
			sent++
			if tt.replies[seq] == '-' {
				return os.ErrDeadlineExceeded
			}
			return nil
		})
		if o.OK != tt.wantOK || sent != tt.wantSent {
			t.Errorf("%+v: got %+v after %d requests", tt, o, sent)
		}
	}
}

// Many users can read the result of a check, but the query of its URL may contain a secret.
func TestHTTPFailureDoesNotShowTheQuery(t *testing.T) {
	m := startMonitor(t, script.Policy{})
	o := once(t, m, state.Check{HTTP: &state.HTTPCheck{URL: "http://127.0.0.1:1/health?key=secret", Status: 200}})
	if o.OK || strings.Contains(o.Text, "secret") || !strings.Contains(o.Text, "refused") {
		t.Errorf("got %+v, want a refused connection without the query", o)
	}
}
