package mesh

import (
	"log/slog"
	"net/netip"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/cluster/platform"
	"vipd/e2e/need"
)

// Members that do not know each other's current addresses find each other by broadcast.
func TestBroadcastAddress(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // Never unlocked, so the thread ends with the test.
	a, err := netns.New()
	check(t, err)
	defer a.Close()
	b, err := netns.New()
	check(t, err)
	defer b.Close()
	ip := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", args, err, out)
		}
	}
	ip("link", "add", "v0", "type", "veth", "peer", "name", "v1")
	peer, err := netlink.LinkByName("v1")
	check(t, err)
	check(t, netlink.LinkSetNsFd(peer, int(a)))
	open := func(ns netns.NsHandle, link, own string) *Gossip {
		t.Helper()
		check(t, netns.Set(ns))
		log := slog.New(slog.DiscardHandler)
		ip("addr", "add", own+"/24", "dev", link)
		ip("link", "set", link, "up")
		g, err := NewGossip(GossipOptions{
			Node: own, Listen: []netip.Addr{netip.MustParseAddr(own)}, Port: 7956, Key: key, Cluster: "test", Logger: log,
			Clock: platform.HostClock(), Network: platform.HostNetwork(log),
		})
		check(t, err)
		check(t, g.Start(func([][]byte) {}))
		t.Cleanup(func() { check(t, g.Close()) })
		return g
	}
	one := open(b, "v0", "10.1.0.1")
	other := open(a, "v1", "10.1.0.2")
	for name, c := range map[string]struct {
		sender, receiver *Gossip
		want             string
	}{"one": {one, other, "10.1.0.1:7956"}, "other": {other, one, "10.1.0.2:7956"}} {
		again := time.NewTicker(10 * time.Millisecond)
		late := time.After(10 * time.Second)
		for at := ""; at == ""; {
			check(t, c.sender.BroadcastAddress()) // A link that has just come up may drop the first packets.
			select {
			case at = <-c.receiver.Hints:
				if at != c.want {
					t.Errorf("%s broadcast %s, want %s", name, at, c.want)
				}
			case <-again.C:
			case <-late:
				t.Fatalf("the broadcast of %s was not received", name)
			}
		}
		again.Stop()
	}
}
