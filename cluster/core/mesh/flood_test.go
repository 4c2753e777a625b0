package mesh

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/platform"
)

// A flood from any source address does not cause the loss of a member's datagrams, even if the member restarts during
// the flood.
func TestForgedFloodDoesNotBlockMembers(t *testing.T) {
	to := sealerOf(t, 7, "one")
	foreign := sealerOf(t, 8, "one")
	for range 20 {
		member := sealerOf(t, 7, "one")
		for range 10 {
			for range 100 {
				if _, err := to.open(foreign.seal(nil)); !errors.Is(err, errForeign) {
					t.Fatal(err)
				}
			}
			if _, err := to.open(member.seal(nil)); err != nil {
				t.Fatalf("a member's datagram was rejected: %v", err)
			}
		}
	}
}

// A restarted member's datagrams arrive even while an attacker floods the node from that member's address.
func TestRestartUnderForgedFlood(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	forged, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2)},
		net.UDPAddrFromAddrPort(netip.MustParseAddrPort(a.address)))
	check(t, err)
	defer forged.Close()
	foreign := sealerOf(t, 8, "test")
	tag := *a.transport.sockets.udp[a.Links.listen[0]].tag.Load() // The attacker has read the members' traffic.
	flood := func(packets int) {
		for range packets {
			_, err := forged.Write(append(tag[:], foreign.seal(make([]byte, 60))...))
			check(t, err)
		}
	}
	// Together, these are more than any rate limit allows per second. At once, they could overflow the socket's buffer.
	b.deliver(a, []byte("first"))
	for i := range 40 {
		flood(50)
		b.deliver(a, []byte{'b', byte(i)})
	}
	check(t, b.Close())

	again := start(t, "b", 2, nil)
	for i := range 60 {
		flood(50)
		check(t, again.Send(a.address, []byte{byte(i)}))
		got := b.lastDelivered
		for bytes.Equal(got, b.lastDelivered) { // Skip duplicates of the earlier datagram.
			select {
			case got = <-a.received:
			case <-time.After(timeout):
				t.Fatalf("datagram %d of 60 was not received", i+1)
			}
		}
		if !bytes.Equal(got, []byte{byte(i)}) {
			t.Fatalf("received %v after %d datagrams", got, i)
		}
	}
}

// Nothing reads the socket here, like a daemon that is busy. The flood would fill its buffer several times.
func TestJunkCannotCrowdOutAMember(t *testing.T) {
	transport := idleTransport(t, nil)
	stranger, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(transport.advertised))
	check(t, err)
	defer stranger.Close()
	for range 20_000 {
		_, err := stranger.Write(bytes.Repeat([]byte{datagramMark}, 48))
		check(t, err)
	}

	received := make(chan []byte, 1)
	_, err = transport.WriteTo(transport.sealer.seal([]byte("renewal")), transport.advertised.String())
	check(t, err)
	transport.readers.Go(func() {
		local := transport.links.listen[0]
		transport.readUDP(local, transport.sockets.udp[local], func(all [][]byte) { received <- all[0] })
	})
	select {
	case <-received:
	case <-time.After(timeout):
		t.Error("the member's datagram was dropped")
	}
}

// A member that has turned hostile has the key. Its message would make memberlist panic.
func TestHostileGossipDoesNotReachMemberlist(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	block, err := aes.NewCipher(key)
	check(t, err)
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	check(t, err)
	label := []byte(labelOf("test"))
	withLabel := append([]byte{hasLabelMsg, byte(len(label))}, label...)
	hugeUserMessage := []byte("\x08\x81\xaaUserMsgLen\xd3\x40\x00\x00\x00\x00\x00\x00\x00")

	header := binary.BigEndian.AppendUint32([]byte{encryptMsg}, uint32(1+len(hugeUserMessage)+gcm.Overhead()))
	frame := gcm.Seal([]byte{encryptionVersion}, nil, hugeUserMessage, slices.Concat(header, label))
	conn, err := net.Dial("tcp", a.address)
	check(t, err)
	defer conn.Close()
	_, err = conn.Write(slices.Concat(withLabel, header, frame))
	check(t, err)
	_, _ = io.Copy(io.Discard, conn) // The node hangs up when it has handled the stream.
	b.deliver(a, []byte("still alive"))

	idle := idleTransport(t, a.keyring)
	packet := gcm.Seal([]byte{encryptionVersion}, nil, hugeUserMessage, label)
	idle.passToMemberlist(slices.Concat(withLabel, packet), idle.advertised)
	if len(idle.PacketCh()) > 0 {
		t.Error("the packet has reached memberlist")
	}
}

// Any encrypted response would let a stranger pass for a member by replaying it.
func TestStrangerGetsNoResponse(t *testing.T) {
	conn, err := net.Dial("tcp", start(t, "a", 1, nil).address)
	check(t, err)
	defer conn.Close()
	label := labelOf("test")
	_, err = conn.Write(append([]byte{hasLabelMsg, byte(len(label))}, label+"??"...))
	check(t, err)
	if response, _ := io.ReadAll(conn); len(response) > 0 {
		t.Errorf("the node responded with %d bytes", len(response))
	}
}

// idleTransport returns a transport on loopback whose sockets are not being read.
func idleTransport(t *testing.T, keyring *memberlist.Keyring) *transport {
	log := slog.New(slog.DiscardHandler)
	transport, err := newTransport(GossipOptions{
		Listen: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Clock: platform.HostClock(),
		Key: key, Cluster: "test", Logger: log, Network: platform.HostNetwork(log),
	}, keyring)
	check(t, err)
	t.Cleanup(func() { check(t, transport.Shutdown()) })
	return transport
}

// A stream can carry a megabyte before it is authenticated, so a source that keeps failing is no longer read.
func TestFailingStreamsAreThrottled(t *testing.T) {
	transport := idleTransport(t, nil)
	transport.failures = platform.NewRateLimiter(0.5) // a burst of one
	transport.readers.Go(transport.acceptStreams)

	// isRead sends garbage from an address, and reports whether the transport passes the stream on.
	isRead := func(from net.IP) bool {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
		conn, err := dialer.Dial("tcp", transport.streams.Addr().String())
		check(t, err)
		defer conn.Close()
		_, _ = io.WriteString(conn, "garbage") // The transport may have closed the connection already.
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			_, _ = io.Copy(io.Discard, conn)
		}()
		select {
		case <-closed:
			return false
		case stream := <-transport.StreamCh():
			defer stream.Close()
			if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, errNotAuthentic) {
				t.Fatalf("read garbage: got error %v, want %v", err, errNotAuthentic)
			}
			return true
		}
	}
	for streams := 0; isRead(net.IPv4(127, 0, 0, 2)); streams++ {
		if streams == 100 {
			t.Fatal("the transport still reads after 100 failed streams")
		}
	}
	if !isRead(net.IPv4(127, 0, 0, 3)) {
		t.Error("another source is throttled too")
	}
}
