package mesh

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/platform"
)

const (
	maxPacket         = 65536 // UDP's limit, rounded up
	packetQueueLength = 256   // packets waiting for memberlist
	// batchPackets limits a batch to somewhat more than the socket buffer holds. During a flood the socket is never
	// empty, so reading has to pause to handle the valid packets.
	batchPackets = 4096
	// packetRate is how many packets per second memberlist accepts from each host; the total is ten times that.
	// memberlist creates a cipher for each packet, so a flood of forged ones would delay lease renewals. If the limit
	// drops real gossip, a member may be reported as gone, which affects no decision.
	packetRate = 50
)

// read passes datagrams to receive and other packets to memberlist, until the socket is closed. It drains the socket
// first, so that after a stall the receiver does not conclude from one datagram that the other members have failed.
func (t *transport) read(socket platform.Packets, receive func(datagrams [][]byte)) {
	buffer := make([]byte, maxPacket)
	socket.Wait(func() {
		for {
			datagrams, more := t.readBatch(socket, buffer)
			if len(datagrams) > 0 {
				receive(datagrams)
			}
			if !more {
				return
			}
		}
	})
}

// readBatch returns the waiting datagrams, decrypted. more is true if there may be others.
func (t *transport) readBatch(socket platform.Packets, buffer []byte) (datagrams [][]byte, more bool) {
	for range batchPackets {
		n, from, err := socket.Receive(buffer)
		switch {
		case errors.Is(err, syscall.EAGAIN), errors.Is(err, net.ErrClosed):
			return datagrams, false
		case err != nil || n == 0: // an ICMP error about a packet sent earlier, or an empty packet
		case buffer[0] != datagramMark:
			t.passToMemberlist(buffer[:n], from)
		default:
			if data, err := t.sealer.open(buffer[:n]); err != nil {
				t.rejections.Add(from.Addr().Unmap().String(), err)
			} else {
				datagrams = append(datagrams, data)
			}
		}
	}
	return datagrams, true
}

// passToMemberlist passes a copy of a packet to memberlist. It drops the packet if memberlist's queue is full or the
// rate is too high.
func (t *transport) passToMemberlist(packet []byte, source netip.AddrPort) {
	if !source.IsValid() || !t.rate.Admit(source.Addr().Unmap().String(), time.Now()) {
		return
	}
	if err := t.filter.checkPacket(packet); err != nil {
		t.rejections.Add(source.Addr().Unmap().String(), err)
		return
	}
	queued := &memberlist.Packet{Buf: slices.Clone(packet), From: net.UDPAddrFromAddrPort(source), Timestamp: time.Now()}
	select {
	case t.packetCh <- queued:
	default:
	}
}
