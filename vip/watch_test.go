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
		err = errors.Join(s.SetReceiveTimeout(&unix.Timeval{Usec: 20_000}), s.SetReceiveBufferSize(1<<20, true),
			SetFilter(s.GetFd(), routeFilter()))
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

// externalChanges returns a function that returns the notifications since its last call, and those among them that
// Watch reports.
func externalChanges(t *testing.T, h *Host) func() (all, external []syscall.NetlinkMessage) {
	notifications := subscribe(t, watched...)
	return func() (all, external []syscall.NetlinkMessage) {
		all = notifications()
		return all, slices.DeleteFunc(slices.Clone(all), func(m syscall.NetlinkMessage) bool { return !h.isExternal(m) })
	}
}

func TestExternalChangesAreReported(t *testing.T) {
	h := openHost(t)
	set(t, h, addrOn("10.0.0.5/24", "eth0"), addrOn("fd00::5/64", "eth0"))
	notified := externalChanges(t, h)
	for _, command := range []string{
		"address delete 10.0.0.5/24 dev eth0", "address delete fd00::5/64 dev eth0", "address add 10.0.0.9/24 dev eth0",
		"link set eth1 down", "link set eth0 mtu 1400", "link delete eth0",
	} {
		nstest.IP(t, command)
		if _, external := notified(); len(external) == 0 {
			t.Errorf("%s: not reported", command)
		}
	}
}

// Of all changes to routes and rules, only those that can undo vipd's work are reported.
func TestRemovedRoutesAndRulesAreReported(t *testing.T) {
	h := openHost(t)
	notified := externalChanges(t, h)
	for _, step := range []struct {
		command  string
		reported bool
	}{
		{"route add 203.0.113.0/24 dev eth0 proto bgp", false},
		{"route delete 203.0.113.0/24", false},
		{"route add 203.0.113.0/24 dev eth0 proto 118", false},
		{"route delete 203.0.113.0/24", true},
		{"route add blackhole 2001:db8::/64 proto 118", false},
		{"route delete blackhole 2001:db8::/64", true},
		{"rule add to 203.0.113.0/24 table 7 protocol 118", false},
		{"rule delete to 203.0.113.0/24", true},
	} {
		nstest.IP(t, step.command)
		if _, external := notified(); (len(external) > 0) != step.reported {
			t.Errorf("%s: %d notifications, want some: %t", step.command, len(external), step.reported)
		}
	}
}

func TestOwnChangesAreNotReported(t *testing.T) {
	h := openHost(t)
	notified := externalChanges(t, h)
	five := addrOn("fd00::5/64", "eth0")
	six := addrOn("fd00::6/64", "eth0")
	set(t, h, addrOn("10.0.0.5/24", "eth0"), five, six)
	if err := h.Refresh(); err != nil {
		t.Fatal(err)
	}
	// Each address is notified when it is added and when it is renewed.
	if all, external := notified(); len(all) < 6 || len(external) > 1 {
		t.Errorf("%d of %d notifications were reported; only the change of promote_secondaries may be",
			len(external), len(all))
	}
	set(t, h, five, six)
	if all, external := notified(); len(all) == 0 || len(external) > 0 {
		t.Errorf("%d of %d notifications of a removal were reported, want none", len(external), len(all))
	}
}

// watch runs Watch until the test ends.
func watch(t *testing.T, h *Host) <-chan struct{} {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	changed := make(chan struct{}, 1)
	done := make(chan error, 1)
	here, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	go func() { done <- errors.Join(nstest.Join(here), h.Watch(ctx, changed), here.Close()) }()
	awaitChange(t, changed, "the start of Watch")
	t.Cleanup(func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("watch: %v", err)
		}
	})
	return changed
}

func awaitChange(t *testing.T, changed <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-changed:
	case <-time.After(10 * time.Second):
		t.Fatalf("Watch did not report %s", what)
	}
}

func TestWatch(t *testing.T) {
	changed := watch(t, openHost(t))
	for range 3 {
		nstest.IP(t, "address add 10.0.0.9/32 dev eth0")
		awaitChange(t, changed, "an added address")
		nstest.IP(t, "address delete 10.0.0.9/32 dev eth0")
		awaitChange(t, changed, "a deleted address")
	}
}
