package vip

import (
	"context"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// watched are the groups of notifications about links and their settings, addresses, routes and rules.
var watched = []uint{
	unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
	unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE,
}

// Watch sends to changed at once, and whenever something other than this Host changes an address or interface in the
// network namespace of the calling thread. It also sends when a rule or one of vipd's routes is removed.
// It returns ctx's error when ctx ends. It never blocks on changed: use a
// channel with a buffer of one, in which several changes become one.
func (h *Host) Watch(ctx context.Context, changed chan<- struct{}) error {
	return WatchNetlink(ctx, watched, h.isExternal, func() (time.Duration, error) {
		select {
		case changed <- struct{}{}:
		default:
		}
		return time.Hour, nil
	})
}

// isExternal reports whether a notification is about a change that this Host did not make. For IPv6 the kernel does not
// name the sender, so the mark decides. Otherwise Set and Refresh would trigger Watch forever.
func (h *Host) isExternal(m syscall.NetlinkMessage) bool {
	if m.Header.Pid == h.socket.Port {
		return false
	}
	if m.Header.Type != unix.RTM_NEWADDR {
		return true
	}
	a, err := parseAddress(m.Data)
	return err != nil || !a.marked()
}

// WatchAddresses calls poll at the start, whenever an address that passes filter is added or removed, and when the
// duration that poll returned has elapsed. It returns ctx's error when ctx is done, or an error if it cannot receive
// notifications.
func WatchAddresses(
	ctx context.Context, filter func(ip netip.Addr, added bool) bool, poll func() (next time.Duration),
) error {
	relevant := func(m syscall.NetlinkMessage) bool {
		a, err := parseAddress(m.Data)
		return err != nil || filter(a.prefix.Addr(), m.Header.Type == unix.RTM_NEWADDR)
	}
	groups := []uint{unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR}
	return WatchNetlink(ctx, groups, relevant, func() (time.Duration, error) { return poll(), nil })
}
