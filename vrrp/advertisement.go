package vrrp

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Protocol numbers (RFC 9568 section 5.1).
const (
	Protocol = 112 // IP protocol number
	TTL      = 255 // of every advert; receivers drop multicast adverts with any other TTL
)

// The multicast groups (RFC 9568 sections 5.1.1.2 and 5.1.2.2).
var (
	Group4 = netip.AddrFrom4([4]byte{224, 0, 0, 18})
	Group6 = netip.MustParseAddr("ff02::12")
)

// Versions of the protocol.
const (
	V2 = 2 // RFC 3768; over IPv4 only
	V3 = 3 // RFC 5798, RFC 9568
)

// Priorities with a special meaning (RFC 9568 section 5.2.4).
const (
	PriorityStop  = 0   // the sender stops being master
	PriorityOwner = 255 // the sender owns the addresses
)

// Intervals returns the shortest and the longest interval that a version's packets can encode. All others are multiples
// of the shortest.
func Intervals(version uint8) (unit, longest time.Duration) {
	if version == V2 {
		return time.Second, 255 * time.Second // RFC 3768 section 5.3.7: 8 bits of seconds
	}
	return 10 * time.Millisecond, 4095 * 10 * time.Millisecond // RFC 9568 section 5.2.7: 12 bits of centiseconds
}

// MaxAddresses returns how many addresses a router may advertise. The count field has one byte, and with IPv6
// keepalived sends only as many as fit in a frame of 1500 bytes.
func MaxAddresses(ipv6 bool) int {
	if ipv6 {
		return 89
	}
	return 255
}

// Auth is the authentication field that ends each packet of version 2.
type Auth struct {
	Type AuthType
	Data [MaxPassword]byte // zero for AuthNone
}

// MaxPassword is the length of a password (RFC 2338 section 5.3.10).
const MaxPassword = 8

// AuthType is version 2's authentication type (RFC 3768 section 5.3.6 and, historically, RFC 2338).
type AuthType uint8

// The authentication types. AH (2) is not supported: its packets are not protocol 112.
const (
	AuthNone AuthType = 0
	AuthPass AuthType = 1
)

// String returns keepalived's name of a known type.
func (t AuthType) String() string { return [...]string{"NONE", "PASS"}[t] }

// Password returns plain-text authentication. Like keepalived, it uses only the first MaxPassword bytes.
func Password(s string) Auth {
	a := Auth{Type: AuthPass}
	copy(a.Data[:], s)
	return a
}

// Advertisement is the protocol's only message.
type Advertisement struct {
	Version  uint8 // V2 or V3
	VRID     uint8 // 1 to 255
	Priority uint8
	Interval time.Duration // one of the version's Intervals
	// Addresses are all IPv4 or all IPv6, in the sender's order. keepalived may send an empty list.
	Addresses []netip.Addr
	Auth      Auth // version 2
}

// Wire contains everything besides its content that affects the checksum of an advertisement.
type Wire struct {
	Src, Dst netip.Addr // of the IP header
	// ChecksumAsV2 concerns version 3 over IPv4, where implementations disagree. If it is set, the checksum covers only
	// the message (RFC 9568 section 5.2.8, Cisco, Juniper). Otherwise it includes a pseudo-header, which is how
	// keepalived reads RFC 5798.
	ChecksumAsV2 bool
}

const (
	typeAdvertisement = 1 // the only message type (RFC 9568 section 5.2.2)
	headerLen         = 8 // up to the first address
	checksumOffset    = 6
)

// Marshal encodes the advertisement, which must be valid.
func (a Advertisement) Marshal(w Wire) []byte {
	b := []byte{a.Version<<4 | typeAdvertisement, a.VRID, a.Priority, uint8(len(a.Addresses))}
	if a.Version == V2 {
		b = append(b, uint8(a.Auth.Type), uint8(a.Interval/time.Second))
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(a.Interval/(10*time.Millisecond)))
	}
	b = append(b, 0, 0)
	for _, ip := range a.Addresses {
		b = append(b, ip.AsSlice()...)
	}
	if a.Version == V2 {
		b = append(b, a.Auth.Data[:]...)
	}
	binary.BigEndian.PutUint16(b[checksumOffset:], checksum(b, w, a.Version == V3 && !w.ChecksumAsV2))
	return b
}

// Parse decodes the payload of an IP packet. If it fails, the error wraps a Reason and the advertisement is zero.
//
// The length must be exact (RFC 9568 section 5.2). There is one exception: some senders include Ethernet's padding in
// the payload of an IPv4 packet that is shorter than the smallest frame. Both forms of version 3's checksum over IPv4
// are accepted.
func Parse(b []byte, w Wire) (Advertisement, error) {
	if len(b) < headerLen {
		return Advertisement{}, BadLength
	}
	a := Advertisement{Version: b[0] >> 4, VRID: b[1], Priority: b[2]}
	size := w.Dst.BitLen() / 8
	end := headerLen + int(b[3])*size // of the addresses
	length := end
	if a.Version == V2 {
		length += MaxPassword
	}
	switch {
	case a.Version != V2 && a.Version != V3:
		return Advertisement{}, BadVersion
	case b[0]&0x0f != typeAdvertisement:
		return Advertisement{}, BadType
	case len(b) < length, len(b) > length && !isPadded(len(b), w):
		return Advertisement{}, BadLength
	}
	b = b[:length]
	validAsV2 := w.Dst.Is4() && checksum(b, w, false) == 0
	validAsV3 := a.Version == V3 && checksum(b, w, true) == 0
	if !validAsV2 && !validAsV3 {
		return Advertisement{}, BadChecksum
	}
	for ip := range slices.Chunk(b[headerLen:end], size) {
		address, _ := netip.AddrFromSlice(ip) // the length is 4 or 16
		a.Addresses = append(a.Addresses, address)
	}
	if a.Version == V3 {
		centiseconds := binary.BigEndian.Uint16(b[4:]) & 0x0fff // the high bits are reserved
		a.Interval = time.Duration(centiseconds) * 10 * time.Millisecond
	} else {
		a.Interval = time.Duration(b[5]) * time.Second
		a.Auth.Type = AuthType(b[4])
	}
	switch {
	case a.Auth.Type > AuthPass:
		return Advertisement{}, fmt.Errorf("%w: %d", BadAuthType, a.Auth.Type)
	case a.Interval == 0:
		return Advertisement{}, BadInterval
	case a.Auth.Type == AuthPass: // without authentication, the data are ignored (RFC 3768 section 5.3.10)
		copy(a.Auth.Data[:], b[end:])
	}
	return a, nil
}

// isPadded reports whether an IPv4 packet with a payload of this length fits in the smallest Ethernet frame. That
// frame carries 46 bytes, of which the IPv4 header takes 20.
func isPadded(payload int, w Wire) bool { return w.Dst.Is4() && 20+payload <= 46 }

// checksum returns the Internet checksum (RFC 1071) of a message and, optionally, its pseudo-header. The result is
// zero if the message already contains the correct checksum.
func checksum(message []byte, w Wire, pseudoHeader bool) uint16 {
	var sum uint32
	add := func(b []byte) {
		for ; len(b) > 0; b = b[2:] { // all lengths are multiples of four
			sum += uint32(binary.BigEndian.Uint16(b))
		}
	}
	add(message)
	if pseudoHeader {
		add(w.Src.AsSlice())
		add(w.Dst.AsSlice())
		sum += Protocol + uint32(len(message))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
