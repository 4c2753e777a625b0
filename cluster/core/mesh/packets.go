package mesh

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/core/link"
	"vipd/cluster/core/wire"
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

// readUDP reads the socket on one of this node's addresses, until it is closed.
func (t *transport) readUDP(local netip.Addr, socket platform.Socket[netip.AddrPort], receive func(datagrams [][]byte)) {
	read(socket, receive, func(packet []byte, from netip.AddrPort) []byte {
		if packet[0] != datagramMark {
			t.passToMemberlist(packet, from)
			return nil
		}
		data, err := t.open(packet, link.Path{Local: local, Remote: from})
		if err != nil {
			t.rejections.Add(from.Addr().Unmap().String(), err)
		}
		return data
	})
}

// readFrames reads the socket on an interface, until it is closed.
func (t *transport) readFrames(iface string, socket *frameSocket) {
	read(socket, t.deliver, func(packet []byte, from [6]byte) []byte {
		data, err := t.open(packet, link.Path{Interface: iface, MAC: from})
		if err != nil {
			t.rejections.Add(net.HardwareAddr(from[:]).String(), err)
		}
		return data
	})
}

// open decrypts a datagram that has arrived by the reverse of a path. It returns nil for a probe, which it handles itself, and for
// a copy of a datagram that another link has delivered.
func (t *transport) open(packet []byte, back link.Path) ([]byte, error) {
	data, err := t.sealer.open(packet)
	switch {
	case errors.Is(err, errReplayed):
		return nil, nil
	case err != nil || !wire.IsProbe(data):
		return data, err
	}
	message, err := wire.Parse(data)
	if probe, ok := message.(wire.Probe); ok {
		t.links.receive(link.Probe(probe), back)
	}
	return nil, err
}

// deliver passes the datagrams of all sockets on, one batch at a time.
func (t *transport) deliver(datagrams [][]byte) {
	t.delivering.Lock()
	defer t.delivering.Unlock()
	t.receive(datagrams)
}

// read passes what unpack makes of each packet to receive, until the socket is closed. It drains the socket first, so that after a
// stall the receiver does not conclude from one datagram that the other members have failed.
func read[Address comparable](
	socket platform.Socket[Address], receive func(datagrams [][]byte), unpack func(packet []byte, from Address) []byte,
) {
	buffer := make([]byte, maxPacket)
	socket.Wait(func() {
		for more := true; more; {
			var datagrams [][]byte
			if datagrams, more = readBatch(socket, buffer, unpack); len(datagrams) > 0 {
				receive(datagrams)
			}
		}
	})
}

// readBatch returns the waiting datagrams. more is true if there may be others.
func readBatch[Address comparable](
	socket platform.Socket[Address], buffer []byte, unpack func(packet []byte, from Address) []byte,
) (datagrams [][]byte, more bool) {
	for range batchPackets {
		n, from, err := socket.Receive(buffer)
		switch {
		case errors.Is(err, syscall.EAGAIN), errors.Is(err, net.ErrClosed):
			return datagrams, false
		case err != nil || n == 0: // an error about a packet sent earlier or about the interface, or an empty packet
		default:
			if data := unpack(buffer[:n], from); data != nil {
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
