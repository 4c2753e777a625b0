package vip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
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
	if err := SetFilter(socket.GetFd(), routeFilter()); err != nil {
		return fmt.Errorf("watch the host's network: %w", err)
	}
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

// routeFilter returns a socket filter that rejects new routes and rules, and the removal of routes that are not vipd's. A
// router with a full BGP table would otherwise wake the daemon thousands of times a second.
func routeFilter() []bpf.Instruction {
	const (
		typeOffset     = 4                       // in struct nlmsghdr
		protocolOffset = unix.SizeofNlMsghdr + 5 // rtm_protocol in struct rtmsg
	)
	// BPF loads in network byte order, whereas netlink headers are in the machine's.
	messageType := func(t uint16) uint32 {
		return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, t)))
	}
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: typeOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: messageType(unix.RTM_NEWROUTE), SkipTrue: 5},    // reject
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: messageType(unix.RTM_NEWRULE), SkipTrue: 4},     // reject
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: messageType(unix.RTM_DELROUTE), SkipTrue: 2}, // accept
		bpf.LoadAbsolute{Off: protocolOffset, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: mark, SkipTrue: 1}, // reject
		bpf.RetConstant{Val: 1 << 18},
		bpf.RetConstant{Val: 0},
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
