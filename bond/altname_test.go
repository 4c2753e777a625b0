package bond

import (
	"context"
	"log/slog"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/e2e/need"
)

// Hosts whose interfaces have different names can share a specification through an alternative name.
func TestHealthByAlternativeName(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the namespace with it
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	h := &host{t: t, ns: ns, name: "host"}
	h.connect("eth0", h, "port0")
	h.up("eth0", "port0")
	h.must("add the name", func() error {
		return onLink("eth0", func(l netlink.Link) error { return netlink.LinkAddAltName(l, "service") })
	})
	monitor := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	monitor.SetUses(map[string][]netip.Addr{"service": {netip.MustParseAddr("10.0.0.1")}})
	if health := monitor.Health("service"); health.Unfit {
		t.Fatalf("Health = %+v, want a usable interface", health)
	}

	// The kernel's notification names eth0. It must wake a watcher of the alternative name.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	notified := false
	concerns := func(link string, _ bool) bool {
		if link == "service" {
			notified = true
			cancel()
		}
		return notified
	}
	_ = Watch(ctx, concerns, func() (time.Duration, error) { // ends with the context's error
		h.down("eth0")
		return time.Hour, nil
	})
	if !notified {
		t.Error("the change of eth0 was not reported under its alternative name")
	}
}
