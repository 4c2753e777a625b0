package vip

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/vip/internal/nstest"
)

// subscribe returns a function that returns the notifications since its last call. The kernel queues them before it
// acknowledges the change.
func subscribe(t *testing.T, groups ...uint) func() []syscall.NetlinkMessage {
	t.Helper()
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, groups...)
	if err == nil {
		err = errors.Join(s.SetReceiveTimeout(&unix.Timeval{Usec: 20_000}), s.SetReceiveBufferSize(1<<20, true))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return func() (all []syscall.NetlinkMessage) {
		for {
			messages, _, err := s.Receive()
			if errors.Is(err, unix.EAGAIN) {
				return all
			} else if err != nil {
				t.Fatal(err)
			}
			all = append(all, messages...)
		}
	}
}

// externalChanges returns a function that returns the notifications since its last call, and those among them that Watch reports.
func externalChanges(t *testing.T, h *Host) func() (all, news []syscall.NetlinkMessage) {
	notifications := subscribe(t, watched...)
	return func() (all, news []syscall.NetlinkMessage) {
		all = notifications()
		return all, slices.DeleteFunc(slices.Clone(all), func(m syscall.NetlinkMessage) bool { return !h.isExternal(m) })
	}
}

func TestExternalChangesAreReported(t *testing.T) {
	h := openHost(t)
	set(t, h, on("10.0.0.5/24", "eth0"), on("fd00::5/64", "eth0"))
	notified := externalChanges(t, h)
	for _, command := range []string{
		"address delete 10.0.0.5/24 dev eth0", "address delete fd00::5/64 dev eth0", "address add 10.0.0.9/24 dev eth0",
		"link set eth1 down", "link set eth0 mtu 1400", "link delete eth0",
	} {
		nstest.IP(t, command)
		if _, news := notified(); len(news) == 0 {
			t.Errorf("%s: is no news", command)
		}
	}
}

func TestOwnChangesAreNotReported(t *testing.T) {
	h := openHost(t)
	notified := externalChanges(t, h)
	five, six := on("fd00::5/64", "eth0"), on("fd00::6/64", "eth0")
	set(t, h, on("10.0.0.5/24", "eth0"), five, six)
	if err := h.Refresh(); err != nil {
		t.Fatal(err)
	}
	// Each address is notified when it is added and when it is renewed.
	if all, news := notified(); len(all) < 6 || len(news) > 1 {
		t.Errorf("%d of %d notifications are news; only the change of promote_secondaries may be", len(news), len(all))
	}
	set(t, h, five, six)
	if all, news := notified(); len(all) == 0 || len(news) > 0 {
		t.Errorf("%d of %d notifications of a removal are news", len(news), len(all))
	}
}

// watch runs Watch until the test ends.
func watch(t *testing.T, h *Host) <-chan struct{} {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	changed, ended := make(chan struct{}, 1), make(chan error, 1)
	here, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	go func() { ended <- errors.Join(nstest.Join(here), h.Watch(ctx, changed), here.Close()) }()
	noticed(t, changed, "the beginning")
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("watch: %v", err)
		}
	})
	return changed
}

func noticed(t *testing.T, changed <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-changed:
	case <-time.After(10 * time.Second):
		t.Fatalf("not noticed: %s", what)
	}
}

func TestWatch(t *testing.T) {
	changed := watch(t, openHost(t))
	for range 3 {
		nstest.IP(t, "address add 10.0.0.9/32 dev eth0")
		noticed(t, changed, "an address came")
		nstest.IP(t, "address delete 10.0.0.9/32 dev eth0")
		noticed(t, changed, "an address went")
	}
}
