package vip

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// WatchNetlink subscribes to rtnetlink multicast groups. It calls poll at the start, after each notification for which
// filter returns true, and when the duration that poll returned has elapsed. It returns ctx's error when ctx is done.
func WatchNetlink(
	ctx context.Context, groups []uint, filter func(syscall.NetlinkMessage) bool,
	poll func() (interval time.Duration, err error),
) error {
	socket, err := nl.Subscribe(unix.NETLINK_ROUTE, groups...)
	if err != nil {
		return fmt.Errorf("watch the host's network: %w", err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, socket.Close)() // ends Receive
	for {
		interval, err := poll()
		if err != nil {
			return err
		}
		next := time.Now().Add(interval)
		for relevant := false; err == nil && !relevant && time.Now().Before(next); {
			relevant, err = receive(socket, time.Until(next), filter)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return fmt.Errorf("watch the host's network: %w", err)
		}
	}
}

// receive waits for notifications, and reports whether one of them passes filter, or some were lost.
func receive(
	socket *nl.NetlinkSocket, maxWait time.Duration, filter func(syscall.NetlinkMessage) bool,
) (relevant bool, err error) {
	timeout := unix.NsecToTimeval(max(maxWait, time.Millisecond).Nanoseconds()) // 0 would mean forever
	if err := socket.SetReceiveTimeout(&timeout); err != nil {
		return false, err
	}
	messages, _, err := socket.Receive()
	switch {
	case errors.Is(err, unix.ENOBUFS):
		return true, nil
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, unix.EAGAIN):
		return false, nil
	}
	return slices.ContainsFunc(messages, filter), err
}
