package vrrp_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

var (
	equalAddr = cmpopts.EquateComparable(netip.Addr{})

	wire4 = vrrp.Wire{Src: ip("192.168.1.2"), Dst: vrrp.Group4}
	wire6 = vrrp.Wire{Src: ip("fe80::2"), Dst: vrrp.Group6}
)

func ip(s string) netip.Addr { return netip.MustParseAddr(s) }

func ips(ss ...string) (out []netip.Addr) {
	for _, s := range ss {
		out = append(out, ip(s))
	}
	return out
}

// asV2 is wire4 with the checksum of the message only.
var asV2 = vrrp.Wire{Src: wire4.Src, Dst: wire4.Dst, ChecksumAsV2: true}

func join(parts ...[]byte) (out []byte) {
	for _, p := range parts {
		out = append(out, p...)
	}
	return out
}

// golden are packets written byte by byte. Their checksums were calculated independently.
var golden = []struct {
	name   string
	wire   vrrp.Wire
	advert vrrp.Advertisement
	bytes  []byte
}{
	{
		name: "v2, no authentication",
		wire: wire4,
		advert: vrrp.Advertisement{Version: vrrp.V2, VRID: 51, Priority: 100, Interval: time.Second,
			Addresses: ips("192.168.1.100")},
		bytes: join(
			[]byte{0x21, 51, 100, 1}, // version and type, vrid, priority, count
			[]byte{0, 1, 0xb8, 0xbd}, // auth type, interval in seconds, checksum
			[]byte{192, 168, 1, 100},
			make([]byte, 8), // the authentication field exists even if it is not used
		),
	},
	{
		name: "v2, password",
		wire: wire4,
		advert: vrrp.Advertisement{Version: vrrp.V2, VRID: 51, Priority: 100, Interval: time.Second,
			Addresses: ips("192.168.1.100"), Auth: vrrp.Password("1111")},
		bytes: join(
			[]byte{0x21, 51, 100, 1},
			[]byte{1, 1, 0x55, 0x5b},
			[]byte{192, 168, 1, 100},
			[]byte{'1', '1', '1', '1', 0, 0, 0, 0},
		),
	},
	{
		name: "v3 over IPv4, checksum with pseudo-header",
		wire: wire4,
		advert: vrrp.Advertisement{Version: vrrp.V3, VRID: 51, Priority: 100, Interval: time.Second,
			Addresses: ips("192.168.1.100")},
		bytes: join(
			[]byte{0x31, 51, 100, 1},
			[]byte{0, 100, 0x06, 0x21}, // reserved, interval in centiseconds, checksum
			[]byte{192, 168, 1, 100},
		),
	},
	{
		name: "v3 over IPv4, checksum of the message only",
		wire: asV2,
		advert: vrrp.Advertisement{Version: vrrp.V3, VRID: 51, Priority: 100, Interval: time.Second,
			Addresses: ips("192.168.1.100")},
		bytes: join(
			[]byte{0x31, 51, 100, 1},
			[]byte{0, 100, 0xa8, 0x5a},
			[]byte{192, 168, 1, 100},
		),
	},
	{
		name: "v3 over IPv4, longest interval, two addresses, stopping",
		wire: asV2,
		advert: vrrp.Advertisement{Version: vrrp.V3, VRID: 1, Priority: 0, Interval: 40950 * time.Millisecond,
			Addresses: ips("10.0.0.1", "10.0.0.2")},
		bytes: join(
			[]byte{0x31, 1, 0, 2},
			[]byte{0x0f, 0xff, 0xaa, 0xfa},
			[]byte{10, 0, 0, 1},
			[]byte{10, 0, 0, 2},
		),
	},
	{
		name: "v3 over IPv6",
		wire: wire6,
		advert: vrrp.Advertisement{Version: vrrp.V3, VRID: 7, Priority: 255, Interval: 100 * time.Millisecond,
			Addresses: ips("fe80::1")},
		bytes: join(
			[]byte{0x31, 7, 255, 1},
			[]byte{0, 10, 0xd3, 0x4a},
			[]byte{0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		),
	},
	{
		name:   "no addresses",
		wire:   asV2,
		advert: vrrp.Advertisement{Version: vrrp.V3, VRID: 9, Priority: 1, Interval: 10 * time.Millisecond},
		bytes:  []byte{0x31, 9, 1, 0, 0, 1, 0xcd, 0xf5},
	},
}

func TestGoldenPackets(t *testing.T) {
	for _, tt := range golden {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.bytes, tt.advert.Marshal(tt.wire)); diff != "" {
				t.Errorf("marshalled (-want +got):\n%s", diff)
			}
			a, err := vrrp.Parse(tt.bytes, tt.wire)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tt.advert, a, equalAddr); diff != "" {
				t.Errorf("parsed (-want +got):\n%s", diff)
			}
		})
	}
}

// A receiver accepts both forms of the checksum, whichever it sends.
func TestEitherChecksum(t *testing.T) {
	a := vrrp.Advertisement{Version: vrrp.V3, VRID: 1, Priority: 100, Interval: time.Second, Addresses: ips("10.0.0.1")}
	for _, sent := range []vrrp.Wire{wire4, asV2} {
		for _, own := range []vrrp.Wire{wire4, asV2} {
			if _, err := vrrp.Parse(a.Marshal(sent), own); err != nil {
				t.Errorf("sent with %+v, received with %+v: %v", sent, own, err)
			}
		}
	}
}

func TestParseErrors(t *testing.T) {
	good := golden[0].bytes // v2, one address, 20 bytes
	v3 := golden[3].bytes   // v3, one address, 12 bytes
	// withChecksum corrects the checksum of a changed version 2 packet.
	withChecksum := func(b []byte) []byte {
		b[6] = 0
		b[7] = 0
		var sum uint32
		for i := 0; i < len(b); i += 2 {
			sum += uint32(b[i])<<8 | uint32(b[i+1])
		}
		sum = sum>>16 + sum&0xffff
		b[6] = byte(^sum >> 8)
		b[7] = byte(^sum)
		return b
	}
	set := func(b []byte, at int, v byte) []byte {
		b = append([]byte(nil), b...)
		b[at] = v
		return b
	}
	tests := []struct {
		name string
		in   []byte
		want vrrp.Reason
	}{
		{"empty", nil, vrrp.BadLength},
		{"seven bytes", good[:7], vrrp.BadLength},
		{"version 1", set(good, 0, 0x11), vrrp.BadVersion},
		{"version 4", set(good, 0, 0x41), vrrp.BadVersion},
		{"type 2", set(good, 0, 0x22), vrrp.BadType},
		{"an address missing", good[:16], vrrp.BadLength},
		{"count exceeds the addresses", set(good, 3, 2), vrrp.BadLength},
		{"too long for padding", join(good, make([]byte, 7)), vrrp.BadLength},
		{"a flipped bit", set(good, 10, 3), vrrp.BadChecksum},
		{"interval 0", withChecksum(set(good, 5, 0)), vrrp.BadInterval},
		{"interval 0 in v3", withChecksum(set(v3, 5, 0)), vrrp.BadInterval},
		{"AH", withChecksum(set(good, 4, 2)), vrrp.BadAuthType},
		{"auth type 255", withChecksum(set(good, 4, 255)), vrrp.BadAuthType},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a, err := vrrp.Parse(tt.in, wire4)
			if !errors.Is(err, tt.want) {
				t.Errorf("Parse() error = %v, want %v", err, tt.want)
			}
			if diff := cmp.Diff(vrrp.Advertisement{}, a, equalAddr); diff != "" {
				t.Errorf("Parse returned a non-zero advertisement with its error (-want +got):\n%s", diff)
			}
		})
	}
}

// Parse accepts packets whose payload includes Ethernet's padding.
func TestParseToleratesPadding(t *testing.T) {
	for _, tt := range golden {
		if tt.wire.Dst.Is6() {
			if _, err := vrrp.Parse(join(tt.bytes, make([]byte, 2)), tt.wire); !errors.Is(err, vrrp.BadLength) {
				t.Errorf("%s: Parse() error = %v, want BadLength: IPv6 adverts are never padded", tt.name, err)
			}
			continue
		}
		pad := 26 - len(tt.bytes)
		a, err := vrrp.Parse(join(tt.bytes, make([]byte, pad)), tt.wire)
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
		}
		if diff := cmp.Diff(tt.advert, a, equalAddr); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}
