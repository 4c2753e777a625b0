package vip

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"vipd/vip/internal/nstest"
)

// The kernel drops notifications when the socket overflows. Any of them may have mattered, so the state is read again.
func TestWatchRereadsAfterLostNotifications(t *testing.T) {
	nstest.Enter(t)
	nstest.Veth(t, "eth0", "eth1")
	link, err := netlink.LinkByName("eth0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	reads := 0
	ignoreAll := func(syscall.NetlinkMessage) bool { return false }
	err = WatchNetlink(ctx, []uint{unix.RTNLGRP_LINK}, ignoreAll, func() (time.Duration, error) {
		reads++
		if reads > 1 {
			cancel()
		}
		for i := 0; i < 2000 && reads == 1; i++ {
			if err := netlink.LinkSetAlias(link, fmt.Sprint(i)); err != nil {
				return 0, err
			}
		}
		return time.Hour, nil
	})
	if reads != 2 || !errors.Is(err, context.Canceled) {
		t.Errorf("WatchNetlink read the state %d times and returned %v; want 2 and context.Canceled", reads, err)
	}
}
