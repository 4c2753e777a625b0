package mesh

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"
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
	b.deliver(a, []byte("before"))
	check(t, b.Close())

	forged, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2)},
		net.UDPAddrFromAddrPort(netip.MustParseAddrPort(a.address)))
	check(t, err)
	defer forged.Close()
	foreign := sealerOf(t, 8, "test")
	flood := func(packets int) {
		for range packets {
			_, err := forged.Write(foreign.seal(make([]byte, 60)))
			check(t, err)
		}
	}
	flood(2000) // more than any rate limit allows per second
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
