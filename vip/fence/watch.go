package fence

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// Watch calls changed once at the start, and then whenever any process changes tables, chains, sets or rules, or
// another process removes addresses from the fence's sets. [Fence.Verify] then tells whether the fence is affected.
// Watch returns nil when ctx is done.
//
// Other changes of set elements are ignored, because block lists change all the time. If a transaction begins with such
// a change and then removes the tables, only the next renewal detects that.
func Watch(ctx context.Context, changed func()) error {
	socket, err := nl.Subscribe(unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES)
	if err != nil {
		return fmt.Errorf("watch nftables: %w", err)
	}
	defer socket.Close()
	stop := context.AfterFunc(ctx, socket.Close) // interrupts Receive
	defer stop()

	err = vip.SetFilter(socket.GetFd(), changeFilter())
	for err == nil || errors.Is(err, unix.ENOBUFS) { // ENOBUFS: notifications were lost, but more will follow
		changed()
		_, _, err = socket.Receive()
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("watch nftables: %w", err)
}

// writerPort is the netlink port from which a [Fence] changes its address sets. Each notification names the port that
// made the change, so Watch can ignore these.
const writerPort = 0x76697064

// changeFilter returns a socket filter that judges each notification by its first message. It accepts changes of
// tables, chains, sets and rules, and removals from the fence's address sets by other programs. It rejects other
// changes of elements, and the new generation number that follows each transaction.
func changeFilter() []bpf.Instruction {
	const (
		typeOffset  = 4  // in struct nlmsghdr
		portOffset  = 12 // in struct nlmsghdr
		tableOffset = 24 // of the table's name, after struct nlmsghdr, struct nfgenmsg and an attribute header
		setOffset   = uint32(tableOffset + (len(Name)+1+3)/4*4 + 4)
	)
	// BPF loads in network byte order, whereas netlink headers are in the machine's.
	messageType := func(event uint16) uint32 { return uint32(networkOrder(unix.NFNL_SUBSYS_NFTABLES<<8 | event)) }
	word := binary.BigEndian.Uint32
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: portOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: word(nativeUint32(writerPort)), SkipTrue: 11}, // reject
		bpf.LoadAbsolute{Off: typeOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: messageType(unix.NFT_MSG_NEWSETELEM), SkipTrue: 9},    // reject
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: messageType(unix.NFT_MSG_NEWGEN), SkipTrue: 8},        // reject
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: messageType(unix.NFT_MSG_DELSETELEM), SkipTrue: 6}, // accept
		bpf.LoadAbsolute{Off: tableOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: word([]byte(Name)), SkipTrue: 5}, // reject
		bpf.LoadAbsolute{Off: tableOffset + 4, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0, SkipTrue: 3}, // reject: the table's name is longer
		bpf.LoadAbsolute{Off: setOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: word([]byte("leas")), SkipTrue: 1}, // reject: lease or lease_session
		bpf.RetConstant{Val: 1 << 18},
		bpf.RetConstant{Val: 0},
	}
}
