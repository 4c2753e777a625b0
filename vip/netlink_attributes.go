package vip

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"
)

// Attributes maps the types of netlink attributes to their values. All accessors return the zero value for an absent
// one.
type Attributes map[uint16][]byte

// typeMask is NLA_TYPE_MASK of linux/netlink.h.
const typeMask = 1<<14 - 1

// ParseAttributes decodes a sequence of attributes. If a type is repeated, the last value counts.
func ParseAttributes(b []byte) (Attributes, error) {
	all := Attributes{}
	err := EachAttribute(b, func(kind uint16, value []byte) error {
		all[kind] = value
		return nil
	})
	return all, err
}

// EachAttribute calls each for every attribute of a sequence. An attribute consists of a length, which includes the
// header of four bytes, a type, and a value padded to four bytes.
func EachAttribute(b []byte, each func(kind uint16, value []byte) error) error {
	for len(b) >= unix.SizeofRtAttr {
		size := int(binary.NativeEndian.Uint16(b))
		kind := binary.NativeEndian.Uint16(b[2:]) & typeMask
		if size < unix.SizeofRtAttr || size > len(b) {
			return fmt.Errorf("netlink attribute %d: bad length %d", kind, size)
		}
		if err := each(kind, b[unix.SizeofRtAttr:size]); err != nil {
			return err
		}
		b = b[min(len(b), (size+3)&^3):]
	}
	return nil
}

// Number decodes an unsigned integer of 8, 16 or 32 bits.
func (a Attributes) Number(kind uint16) int {
	switch b := a[kind]; len(b) {
	case 1:
		return int(b[0])
	case 2:
		return int(binary.NativeEndian.Uint16(b))
	case 4:
		return int(binary.NativeEndian.Uint32(b))
	}
	return 0
}

// Text decodes a string, which may end in zeros.
func (a Attributes) Text(kind uint16) string { return strings.TrimRight(string(a[kind]), "\x00") }

// IP decodes an address.
func (a Attributes) IP(kind uint16) netip.Addr {
	ip, _ := netip.AddrFromSlice(a[kind])
	return ip
}

// MAC decodes a MAC address as text.
func (a Attributes) MAC(kind uint16) string { return net.HardwareAddr(a[kind]).String() }
