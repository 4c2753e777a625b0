package vrrp

import (
	"crypto/subtle"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Packet is a received IP packet of protocol 112. Its addresses have no zones.
type Packet struct {
	Src, Dst netip.Addr
	TTL      uint8 // hop limit in IPv6
	Payload  []byte
}

// accept decodes a packet for this virtual router. If it rejects the packet, the error wraps a Reason. A known sender
// does not have to be one of the unicast peers.
//
// An address list that differs only in part is accepted, as by keepalived since 2.3.3, because dropping such adverts
// causes split brain. The caller then calls compare.
func (c *Config) accept(p Packet, known bool) (Advertisement, error) {
	if err := c.acceptHeader(p, known); err != nil {
		return Advertisement{}, err
	}
	// Check the version before the checksum, whose computation depends on it.
	if len(p.Payload) > 0 && p.Payload[0]>>4 != c.Version {
		return Advertisement{}, fmt.Errorf("%w: %d, configured is %d", BadVersion, p.Payload[0]>>4, c.Version)
	}
	a, err := Parse(p.Payload, Wire{Src: p.Src, Dst: p.Dst})
	if err != nil {
		return Advertisement{}, err
	}
	return a, c.acceptContent(a)
}

// acceptHeader checks the IP header.
func (c *Config) acceptHeader(p Packet, known bool) error {
	switch unicast := len(c.Peers) > 0; {
	case p.Src.Is6() != c.Source.Is6() || p.Dst.Is6() != p.Src.Is6():
		return fmt.Errorf("%w: from %v to %v", BadFamily, p.Src, p.Dst)
	case p.Src == c.Source:
		return OwnPacket
	case !unicast && !p.Dst.IsMulticast():
		return fmt.Errorf("%w: to %v", WantMulticast, p.Dst)
	case unicast && p.Dst.IsMulticast():
		return fmt.Errorf("%w: to %v", WantUnicast, p.Dst)
	case !unicast && p.TTL != TTL: // RFC 9568 section 5.1.1.3
		return fmt.Errorf("%w: %d", BadTTL, p.TTL)
	case p.TTL < c.MinTTL:
		return fmt.Errorf("%w: %d, the minimum is %d", BadTTL, p.TTL, c.MinTTL)
	case unicast && !known && !c.isPeer(p.Src):
		return fmt.Errorf("%w: %v", UnknownPeer, p.Src)
	}
	return nil
}

// isPeer reports whether unicast adverts from an address are accepted. keepalived does not check the sender by
// default, so a single packet from anywhere can make it yield. Link-local addresses are always accepted: IPv6 adverts
// come from one whatever address the peer is configured with, and routers do not forward them (RFC 4291 section 2.5.6).
func (c *Config) isPeer(src netip.Addr) bool {
	return (src.Is6() && src.IsLinkLocalUnicast()) || slices.Contains(c.Peers, src)
}

// acceptContent compares the advert with the configuration.
func (c *Config) acceptContent(a Advertisement) error {
	switch {
	case a.VRID != c.VRID:
		return fmt.Errorf("%w: %d", WrongVRID, a.VRID)
	case a.Auth.Type != c.Auth.Type:
		return fmt.Errorf("%w: %v, configured is %v", BadAuthType, a.Auth.Type, c.Auth.Type)
	case subtle.ConstantTimeCompare(c.Auth.Data[:], a.Auth.Data[:]) == 0: // timing must not reveal the password
		return AuthMismatch
	case a.Version == V2 && a.Interval != c.Interval:
		// RFC 3768 section 7.1. Version 3 adopts the master's interval instead.
		return fmt.Errorf("%w: %v, configured is %v", IntervalMismatch, a.Interval, c.Interval)
	case !slices.ContainsFunc(a.Addresses, func(ip netip.Addr) bool { return slices.Contains(c.Addresses, ip) }):
		// Many configurations use the VRID and password of keepalived's samples. An unrelated router that does so
		// too is not a master for these addresses.
		return fmt.Errorf("%w: %v", OtherRouter, a.Addresses)
	}
	return nil
}

// longestInterval is the longest interval that a BACKUP adopts from a master. A single packet can specify 40 s, which would keep
// it from taking over for two minutes. Some difference must be tolerated, because administrators reconfigure one router at a time.
func (c *Config) longestInterval() time.Duration { return max(3*c.Interval, 3*time.Second) }

// compare returns an error that wraps a Reason if an accepted advert shows that its sender may not work with this router.
func (c *Config) compare(a Advertisement, p Packet) error {
	if a.Interval > c.longestInterval() {
		return fmt.Errorf("%w: %v, and at most %v is followed", IntervalMismatch, a.Interval, c.longestInterval())
	}
	// This router accepts both forms, but a strict sender drops the other one.
	wire := Wire{Src: p.Src, Dst: p.Dst}
	if a.Version == V3 && p.Dst.Is4() && checksum(p.Payload[:headerLen+4*len(a.Addresses)], wire, !c.ChecksumAsV2) != 0 {
		return ChecksumMismatch
	}
	return c.compareAddresses(a.Addresses)
}

// compareAddresses returns an error if a list differs from the configured one. The order does not matter.
func (c *Config) compareAddresses(got []netip.Addr) error {
	for _, ip := range c.Addresses {
		if !slices.Contains(got, ip) {
			return fmt.Errorf("%w: it lacks %v", AddressMismatch, ip)
		}
	}
	for _, ip := range got {
		if !slices.Contains(c.Addresses, ip) {
			return fmt.Errorf("%w: it has %v", AddressMismatch, ip)
		}
	}
	if len(got) != len(c.Addresses) {
		return fmt.Errorf("%w: it has %d addresses instead of %d", AddressMismatch, len(got), len(c.Addresses))
	}
	return nil
}

// Reason is why a packet was dropped. It is an error, so that others can wrap it with details, and also the name of a
// counter.
type Reason string

// The reasons.
const (
	BadLength        Reason = "bad length"
	BadVersion       Reason = "bad version" // neither 2 nor 3, or not the configured one
	BadType          Reason = "bad type"    // not an advertisement
	BadChecksum      Reason = "bad checksum"
	BadInterval      Reason = "bad interval" // zero, which would make a backup's timer expire at once
	BadTTL           Reason = "bad ttl"
	BadAuthType      Reason = "bad auth type" // unknown, or not the configured one
	BadFamily        Reason = "bad family"    // IPv4 where IPv6 is configured, or the reverse
	WrongVRID        Reason = "wrong vrid"    // for another virtual router
	AuthMismatch     Reason = "auth mismatch" // wrong password
	IntervalMismatch Reason = "interval mismatch"
	ChecksumMismatch Reason = "the other form of the checksum"
	AddressMismatch  Reason = "address list mismatch"
	OtherRouter      Reason = "other addresses" // none of this router's
	WantUnicast      Reason = "multicast to a unicast router"
	WantMulticast    Reason = "unicast to a multicast router"
	UnknownPeer      Reason = "unknown peer"
	OwnPacket        Reason = "own packet" // from our own source address
)

func (r Reason) Error() string { return string(r) }
