package vrrp_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/e2e/poll"
	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"
)

// pair returns two namespaces connected by a veth pair.
func pair(t *testing.T) (a, b *namespace) {
	t.Helper()
	a = newNamespace(t, "a")
	b = newNamespace(t, "b")
	cable(t, a, b)
	return a, b
}

func listen(t *testing.T, ns *namespace, cfg vrrp.ConnConfig) *vrrp.Conn {
	t.Helper()
	var c *vrrp.Conn
	cfg.VRID = 51
	ns.Do(t, func() (err error) {
		c, err = vrrp.Listen(cfg)
		return err
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// receive waits for the next packet, and fails after a timeout.
func receive(t *testing.T, c *vrrp.Conn) vrrp.Packet {
	t.Helper()
	got := make(chan vrrp.Packet, 1)
	go func() {
		if p, err := c.Receive(); err == nil {
			got <- p
		}
	}()
	select {
	case p := <-got:
		return p
	case <-time.After(slack):
		t.Fatal("timed out waiting for a packet")
		return vrrp.Packet{}
	}
}

// capture receives every frame that arrives at eth0.
func capture(t *testing.T, ns *namespace) *packet.Conn {
	t.Helper()
	var c *packet.Conn
	ns.Do(t, func() error {
		ifi, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		c, err = packet.Listen(ifi, packet.Raw, unix.ETH_P_ALL, nil)
		return err
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// nextAdvert returns the next frame of protocol 112.
func nextAdvert(t *testing.T, c *packet.Conn) []byte {
	t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(slack)); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 2048)
	for {
		n, _, err := c.ReadFrom(b)
		if err != nil {
			t.Fatalf("no advert on the wire: %v", err)
		}
		v4 := n > 34 && b[12] == 0x08 && b[13] == 0x00 && b[23] == vrrp.Protocol
		v6 := n > 54 && b[12] == 0x86 && b[13] == 0xdd && b[20] == vrrp.Protocol
		if v4 || v6 {
			return b[:n]
		}
	}
}

func testAdvert(t *testing.T, src, dst string) vrrp.Advert {
	t.Helper()
	vip := "10.0.0.100"
	if ip(dst).Is6() {
		vip = "fe80::100"
	}
	a := vrrp.Advertisement{Version: 3, VRID: 51, Priority: 100, Interval: time.Second, Addresses: ips(vip)}
	return vrrp.Advert{Dst: ip(dst), Payload: a.Marshal(vrrp.Wire{Src: ip(src), Dst: ip(dst)})}
}

// TestOnTheWire checks the frames that a peer's network card receives.
func TestOnTheWire(t *testing.T) {
	a, b := pair(t)
	wire := capture(t, b)

	c4 := listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip("10.0.0.1")})
	advert := testAdvert(t, "10.0.0.1", "224.0.0.18")
	if err := c4.Send(advert); err != nil {
		t.Fatal(err)
	}
	f := nextAdvert(t, wire)
	if diff := cmp.Diff([]byte{0x01, 0x00, 0x5e, 0x00, 0x00, 0x12}, f[:6]); diff != "" {
		t.Errorf("destination MAC (-want +got):\n%s", diff)
	}
	h := f[14:]
	if h[1] != 0xc0 || h[8] != 255 || h[6]&0x40 != 0 || !bytes.Equal(h[12:20], []byte{10, 0, 0, 1, 224, 0, 0, 18}) {
		t.Errorf("TOS %#x, TTL %d, flags %#x, addresses %v", h[1], h[8], h[6], h[12:20])
	}
	if diff := cmp.Diff(advert.Payload, h[20:20+len(advert.Payload)]); diff != "" {
		t.Errorf("payload (-want +got):\n%s", diff)
	}

	c6 := listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip("fe80::1")})
	advert = testAdvert(t, "fe80::1", "ff02::12")
	if err := c6.Send(advert); err != nil {
		t.Fatal(err)
	}
	h = nextAdvert(t, wire)[14:]
	class := h[0]<<4 | h[1]>>4
	src, _ := netip.AddrFromSlice(h[8:24])
	if class != 0xc0 || h[7] != 255 || src != ip("fe80::1") {
		t.Errorf("traffic class %#x, hop limit %d, source %v", class, h[7], src)
	}
	if diff := cmp.Diff(advert.Payload, h[40:40+len(advert.Payload)]); diff != "" {
		t.Errorf("payload, including its checksum (-want +got):\n%s", diff)
	}
}

// sendWithDefaults sends an advert with the kernel's defaults, so with a TTL of 64.
func sendWithDefaults(ctx context.Context, a vrrp.Advert) error {
	network, host := "ip4:112", a.Dst.String()
	if a.Dst.Is6() {
		eth0, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		// Package net caches interface indexes by name for a minute, and eth0's index differs between namespaces.
		network = "ip6:112"
		host = a.Dst.WithZone(strconv.Itoa(eth0.Index)).String()
	}
	var d net.Dialer
	c, err := d.DialContext(ctx, network, host)
	if err != nil {
		return err
	}
	_, err = c.Write(a.Payload)
	return errors.Join(err, c.Close())
}

// A peer receives multicast and unicast adverts, with their TTL and destination. A host does not receive its own.
func TestReceive(t *testing.T) {
	for _, tt := range []struct{ name, ours, theirs, group string }{
		{"IPv4", "10.0.0.1", "10.0.0.2", "224.0.0.18"},
		{"IPv6", "fe80::1", "fe80::2", "ff02::12"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, b := pair(t)
			ca := listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip(tt.ours)})
			second := listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip(tt.ours)})
			cb := listen(t, b, vrrp.ConnConfig{Interface: "eth0", Source: ip(tt.theirs)})

			multicast := testAdvert(t, tt.ours, tt.group)
			if err := ca.Send(multicast); err != nil {
				t.Fatal(err)
			}
			want := vrrp.Packet{Src: ip(tt.ours), Dst: ip(tt.group), TTL: 255, Payload: multicast.Payload}
			if diff := cmp.Diff(want, receive(t, cb), equalAddr); diff != "" {
				t.Errorf("multicast (-want +got):\n%s", diff)
			}
			// The first packet that we receive must be the peer's reply, not our own advert, nor one from another Conn
			// on the same host.
			unicast := testAdvert(t, tt.theirs, tt.ours)
			b.Do(t, func() error { return sendWithDefaults(t.Context(), unicast) })
			want = vrrp.Packet{Src: ip(tt.theirs), Dst: ip(tt.ours), TTL: 64, Payload: unicast.Payload}
			for _, c := range []*vrrp.Conn{ca, second} {
				if diff := cmp.Diff(want, receive(t, c), equalAddr); diff != "" {
					t.Errorf("unicast (-want +got):\n%s", diff)
				}
			}
		})
	}
}

func TestCloseUnblocksReceive(t *testing.T) {
	a, _ := pair(t)
	c := listen(t, a, vrrp.ConnConfig{Interface: "eth0", Source: ip("10.0.0.1")})
	done := make(chan error, 1)
	go func() {
		_, err := c.Receive()
		done <- err
	}()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-done:
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("Receive() error = %v, want %v", err, net.ErrClosed)
		}
	case <-time.After(slack):
		t.Error("Receive is still blocked after Close")
	}
}

func TestListenOnMissingInterface(t *testing.T) {
	a, _ := pair(t)
	a.Do(t, func() error {
		if _, err := vrrp.Listen(vrrp.ConnConfig{Interface: "absent", Source: ip("10.0.0.1")}); err == nil {
			t.Error("Listen succeeded on a missing interface")
		}
		return nil
	})
}

func TestSourceAddress(t *testing.T) {
	ns := newNamespace(t, "source")
	ns.IP(t, "link", "add", "eth0", "type", "veth", "peer", "name", "far")
	ns.IP(t, "link", "set", "eth0", "addrgenmode", "none")
	ns.IP(t, "link", "set", "eth0", "up")
	ns.IP(t, "link", "set", "far", "up")
	choose := func(ipv6 bool) (got netip.Addr, err error) {
		ns.Do(t, func() error {
			got, err = vrrp.SourceAddress("eth0", ipv6, ips("10.0.0.100", "fe80::100"))
			return nil
		})
		return got, err
	}
	// The virtual addresses come first, as after a crash.
	ns.IP(t, "addr", "add", "10.0.0.100/32", "dev", "eth0")
	ns.IP(t, "addr", "add", "fe80::100/64", "dev", "eth0", "nodad")
	ns.IP(t, "addr", "add", "2001:db8::1/64", "dev", "eth0", "nodad")
	for _, ipv6 := range []bool{false, true} {
		if got, err := choose(ipv6); !errors.Is(err, vrrp.ErrNoSource) {
			t.Errorf("SourceAddress(ipv6=%t) = %v, %v; want ErrNoSource", ipv6, got, err)
		}
	}
	ns.IP(t, "addr", "add", "10.0.0.5/24", "dev", "eth0")
	ns.IP(t, "addr", "add", "10.0.0.6/24", "dev", "eth0")
	ns.IP(t, "addr", "add", "fe80::5/64", "dev", "eth0", "nodad")
	for ipv6, want := range map[bool]string{false: "10.0.0.5", true: "fe80::5"} {
		if got, err := choose(ipv6); got != ip(want) {
			t.Errorf("SourceAddress(ipv6=%t) = %v, %v; want %s", ipv6, got, err, want)
		}
	}
}

// Adverts sent on the virtual interface carry the virtual MAC, and the interface receives the peers' adverts.
func TestVirtualMACOnTheWire(t *testing.T) {
	a, b := pair(t)
	v := vrrp.VirtualMAC{Parent: "eth0", VRID: 51}
	a.Do(t, v.Create)
	a.awaitCarrier(t, v.LinkName())
	wire := capture(t, b)
	ca := listen(t, a, vrrp.ConnConfig{Interface: v.LinkName(), Source: ip("10.0.0.1"), Borrowed: true})
	cb := listen(t, b, vrrp.ConnConfig{Interface: "eth0", Source: ip("10.0.0.2")})
	if err := ca.Send(testAdvert(t, "10.0.0.1", "224.0.0.18")); err != nil {
		t.Fatal(err)
	}
	f := nextAdvert(t, wire)
	if diff := cmp.Diff(net.HardwareAddr{0, 0, 0x5e, 0, 1, 51}, net.HardwareAddr(f[6:12])); diff != "" {
		t.Errorf("source MAC (-want +got):\n%s", diff)
	}
	if got := receive(t, cb).Src; got != ip("10.0.0.1") {
		t.Errorf("the peer received an advert from %v, want 10.0.0.1", got)
	}
	// Recent kernels update a macvlan's multicast filter in a worker thread, which then passes the group on to the parent.
	poll.Within(t, slack, "the virtual interface accepts the multicast group", func() bool {
		return strings.Contains(a.IP(t, "maddr", "show", "dev", "eth0"), "01:00:5e:00:00:12")
	})
	if err := cb.Send(testAdvert(t, "10.0.0.2", "224.0.0.18")); err != nil {
		t.Fatal(err)
	}
	if got := receive(t, ca).Src; got != ip("10.0.0.2") {
		t.Errorf("received an advert from %v, want 10.0.0.2", got)
	}
}

// In unicast mode, an advert from a host that is not a peer changes nothing. The same advert from the peer makes the
// master yield.
func TestUnknownPeerOnTheWire(t *testing.T) {
	a, b := pair(t)
	r := startRunner(t, a, "eth0", vrrp.Config{Version: vrrp.V3, VRID: 51, Priority: 100, Interval: time.Second,
		Addresses: ips("10.0.0.100"), Source: ip("10.0.0.1"), Peers: ips("10.0.0.2")})
	r.events <- vrrp.Inherit{}
	b.IP(t, "addr", "add", "10.0.0.66/24", "dev", "eth0")
	for _, tt := range []struct{ from, want string }{
		{"10.0.0.66", "drop from 10.0.0.66: unknown peer: 10.0.0.66"},
		{"10.0.0.2", "become BACKUP: a master of higher priority (10.0.0.2 prio 255)"},
	} {
		advert := vrrp.Advertisement{
			Version: 3, VRID: 51, Priority: 255, Interval: 40950 * time.Millisecond, Addresses: ips("10.0.0.100"),
		}
		payload := advert.Marshal(vrrp.Wire{Src: ip(tt.from), Dst: ip("10.0.0.1")})
		conn := listen(t, b, vrrp.ConnConfig{Interface: "eth0", Source: ip(tt.from)})
		if err := conn.Send(vrrp.Advert{Dst: ip("10.0.0.1"), Payload: payload}); err != nil {
			t.Fatal(err)
		}
		poll.Within(t, slack, tt.want, func() bool {
			return slices.ContainsFunc(r.actions(), func(line string) bool { return strings.HasSuffix(line, tt.want) })
		})
		if _, master := r.is(vrrp.Master); master != (tt.from == "10.0.0.66") {
			t.Fatalf("after an advert from %s: master = %t", tt.from, master)
		}
	}
}
