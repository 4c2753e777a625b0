package mesh

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/platform"
	"vipd/e2e/frozen"
	"vipd/e2e/poll"
)

// A packet that a release has sealed and tagged passes the kernel's filter, and decrypts.
func TestPacketOfFormerReleases(t *testing.T) {
	const cluster, content = "c1", "the content of a datagram"
	loopback := netip.MustParseAddr("127.0.0.1")
	keys := [][]byte{keyOf(1)}

	packets, err := platform.HostNetwork(slog.New(slog.DiscardHandler)).ListenPackets(netip.AddrPortFrom(loopback, 0))
	check(t, err)
	defer packets.Close()
	socket := &udpSocket{Socket: packets, cluster: cluster, purpose: packetTag}
	check(t, socket.setKeys(keys))
	sealer, err := newSealer(keys, cluster)
	check(t, err)
	peer, err := net.ListenUDP("udp", &net.UDPAddr{IP: loopback.AsSlice()})
	check(t, err)
	defer peer.Close()

	buffer := make([]byte, maxPacket)
	write := func() []byte {
		check(t, socket.Send(sealer.seal([]byte(content)), peer.LocalAddr().(*net.UDPAddr).AddrPort()))
		check(t, peer.SetReadDeadline(time.Now().Add(time.Minute)))
		n, err := peer.Read(buffer)
		check(t, err)
		return buffer[:n]
	}
	frozen.Samples(t, "packet.bin", frozen.Unmarked, write, func(t *testing.T, packet []byte) {
		_, err := peer.WriteToUDPAddrPort(packet, netip.AddrPortFrom(loopback, uint16(packets.Port())))
		check(t, err)
		var n int
		poll.Within(t, 10*time.Second, "the packet passes the filter, which needs the same tag", func() bool {
			n, _, err = socket.Receive(buffer)
			return err == nil
		})
		opened, err := sealer.open(buffer[:n])
		check(t, err)
		frozen.Equal(t, "the content", content, string(opened))
	})
}
