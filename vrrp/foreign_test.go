package vrrp_test

import (
	"testing"
	"time"

	"vipd/vrrp"
)

// foreignAdverts are adverts of priority 200 as other implementations send them, written byte by byte according to RFC
// 3768, RFC 5798 and RFC 9568. Their two addresses are in a different order from ours, and their checksums were
// calculated independently.
var foreignAdverts = []struct {
	name     string
	version  uint8
	wire     vrrp.Wire
	interval time.Duration
	bytes    []byte
}{
	{"v3, checksum with pseudo-header, 2.5 s", vrrp.V3, wire4, 2500 * time.Millisecond,
		[]byte{0x31, 51, 200, 2, 0, 250, 0xdf, 0x77, 192, 168, 1, 101, 192, 168, 1, 100}},
	{"v3, checksum of the message only, 2.5 s", vrrp.V3, vrrp.Wire{Src: wire4.Src, Dst: wire4.Dst, ChecksumAsV2: true}, 2500 * time.Millisecond,
		[]byte{0x31, 51, 200, 2, 0, 250, 0x81, 0xb5, 192, 168, 1, 101, 192, 168, 1, 100}},
	{"v3, reserved bits set", vrrp.V3, wire4, 2500 * time.Millisecond,
		[]byte{0x31, 51, 200, 2, 0xf0, 250, 0xef, 0x76, 192, 168, 1, 101, 192, 168, 1, 100}},
	{"v2 without authentication, Ethernet's padding counted", vrrp.V2, wire4, time.Second,
		[]byte{0x21, 51, 200, 2, 0, 1, 0x92, 0xae, 192, 168, 1, 101, 192, 168, 1, 100, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}},
	{"v3 over IPv6, longest interval", vrrp.V3, wire6, 40950 * time.Millisecond,
		[]byte{0x31, 51, 200, 2, 0x0f, 0xff, 0xf9, 0x97,
			0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0}},
}

// A router of lower priority accepts each advert as its master's, without complaint, and waits according to the
// master's interval. A router of higher priority stays master.
func TestForeignAdverts(t *testing.T) {
	for _, tt := range foreignAdverts {
		t.Run(tt.name, func(t *testing.T) {
			cfg := vrrp.Config{Version: tt.version, VRID: 51, Priority: 100, Interval: time.Second,
				Addresses: ips("192.168.1.100", "192.168.1.101"), Source: ip("192.168.1.1")}
			if tt.wire.Dst.Is6() {
				cfg.Addresses = ips("fe80::100", "fe80::101")
				cfg.Source = ip("fe80::1")
			}
			if tt.version == vrrp.V3 {
				cfg.Interval = max(time.Second, tt.interval/3) // a far longer interval would be limited
				cfg.ChecksumAsV2 = tt.wire.ChecksumAsV2        // the other form would be accepted, but reported
			}
			packet := vrrp.Packet{Src: tt.wire.Src, Dst: tt.wire.Dst, TTL: vrrp.TTL, Payload: tt.bytes}
			received := vrrp.Received{Packet: packet}
			start := time.Unix(0, 0)
			m := vrrp.NewMachine(cfg)
			m.Step(start, vrrp.Start{})
			now := start.Add(time.Second)
			for _, a := range m.Step(now, received) {
				t.Errorf("unexpected action %v", a)
			}
			skew := 156 * time.Second / 256
			if tt.version == vrrp.V3 {
				skew = 156 * tt.interval / 256
			}
			if got, want := m.Deadline(), now.Add(3*tt.interval+skew); !got.Equal(want) {
				t.Errorf("down interval = %v, want %v", got.Sub(now), want.Sub(now))
			}

			cfg.Priority = 201
			m = vrrp.NewMachine(cfg)
			m.Step(start, vrrp.Inherit{})
			m.Step(now, received)
			if m.State() != vrrp.Master {
				t.Errorf("state with a higher priority = %v, want MASTER", m.State())
			}
		})
	}
}

// An unrelated router may use the same VRID and password, for example those of keepalived's samples. It advertises
// other addresses, so it is not our master, whatever its priority. One address in common makes it the same router.
func TestUnrelatedRouterIsIgnored(t *testing.T) {
	cfg := vrrp.Config{
		Version: vrrp.V2, VRID: 51, Priority: 100, Interval: time.Second,
		Addresses: ips("192.168.1.100", "192.168.1.101"), Source: ip("192.168.1.1"),
	}
	for other, want := range map[string]vrrp.State{"192.168.1.200": vrrp.Master, "192.168.1.101": vrrp.Backup} {
		peer := cfg
		peer.Source = ip("192.168.1.2")
		peer.Addresses = ips(other)
		advert := vrrp.NewMachine(peer).Adverts(200)[0]
		m := vrrp.NewMachine(cfg)
		now := time.Unix(0, 0)
		m.Step(now, vrrp.Start{})
		for range 10 {
			now = now.Add(time.Second)
			packet := vrrp.Packet{Src: peer.Source, Dst: advert.Dst, TTL: vrrp.TTL, Payload: advert.Payload}
			m.Step(now, vrrp.Received{Packet: packet})
			m.Step(now, vrrp.Tick{})
		}
		if got := m.State(); got != want {
			t.Errorf("with a peer that advertises %s: state = %v, want %v", other, got, want)
		}
	}
}
