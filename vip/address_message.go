package vip

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	// IFA_RT_PRIORITY and IFA_PROTO, include/uapi/linux/if_addr.h.
	ifaRoutePriority = 9
	ifaProto         = 11
	// devconfPromoteSecondaries is IPV4_DEVCONF_PROMOTE_SECONDARIES, include/uapi/linux/ip.h.
	devconfPromoteSecondaries = 20
	// devconfDisableIPv6 is DEVCONF_DISABLE_IPV6, include/uapi/linux/ipv6.h.
	devconfDisableIPv6 = 26
	// inetConf and inet6Conf are IFLA_INET_CONF and IFLA_INET6_CONF, include/uapi/linux/if_link.h.
	inetConf  = 1
	inet6Conf = 2
	// forever is INFINITY_LIFE_TIME, the lifetime of a permanent address.
	forever = 0xffffffff
)

// addressRequest is the common part of adding and removing. For IPv4, the kernel also distinguishes addresses by peer.
func addressRequest(kind, flags int, c change) *nl.NetlinkRequest {
	ip := c.key.prefix.Addr()
	peer := c.address.Peer
	body := nl.NewIfAddrmsg(unix.AF_INET)
	if ip.Is6() {
		body.Family = unix.AF_INET6
	}
	body.Prefixlen = uint8(c.key.prefix.Bits())
	body.Index = c.key.index
	r := NewNetlinkRequest(kind, flags, body)
	r.AddData(nl.NewRtAttr(unix.IFA_LOCAL, ip.AsSlice()))
	if !peer.IsValid() {
		peer = ip
	}
	r.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, peer.AsSlice()))
	if ip.Is4() {
		body.Scope = scopeNumber(c.address.Scope)
	}
	return r
}

// putAddress adds an address (flags NLM_F_CREATE|NLM_F_EXCL) or renews an existing one (NLM_F_REPLACE). valid is in
// seconds.
func putAddress(flags int, c change, valid uint32) *nl.NetlinkRequest {
	r := addressRequest(unix.RTM_NEWADDR, flags, c)
	lifetimes := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: valid, Prefered: valid}}
	if c.address.deprecated() {
		lifetimes.Prefered = 0
	}
	r.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, lifetimes.Serialize()))
	if c.flags != 0 {
		r.AddData(nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(c.flags)))
	}
	if c.metric != 0 {
		r.AddData(nl.NewRtAttr(ifaRoutePriority, nl.Uint32Attr(c.metric)))
	}
	if c.address.Label != "" {
		r.AddData(nl.NewRtAttr(unix.IFA_LABEL, nl.ZeroTerminated(c.address.Label)))
	}
	if c.address.Broadcast.IsValid() {
		r.AddData(nl.NewRtAttr(unix.IFA_BROADCAST, c.address.Broadcast.AsSlice()))
	}
	r.AddData(nl.NewRtAttr(ifaProto, nl.Uint8Attr(mark)))
	return r
}

func deleteAddress(c change) *nl.NetlinkRequest { return addressRequest(unix.RTM_DELADDR, 0, c) }

// promoteSecondaries makes an interface keep a subnet's other addresses when the first one is removed.
func promoteSecondaries(index uint32) *nl.NetlinkRequest {
	body := nl.NewIfInfomsg(unix.AF_UNSPEC)
	body.Index = int32(index)
	r := NewNetlinkRequest(unix.RTM_SETLINK, 0, body)
	spec := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
	spec.AddRtAttr(unix.AF_INET, nil).AddRtAttr(inetConf, nil).AddRtAttr(devconfPromoteSecondaries, nl.Uint32Attr(1))
	r.AddData(spec)
	return r
}

// hostAddresses lists this host's addresses in the kernel's order.
func hostAddresses(s *Netlink, family uint8) ([]observed, error) {
	messages, err := s.List(NewNetlinkRequest(unix.RTM_GETADDR, 0, nl.NewIfAddrmsg(int(family))), unix.RTM_NEWADDR)
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	addresses := make([]observed, len(messages))
	for i, m := range messages {
		addresses[i], err = parseAddress(m)
		if err != nil {
			return nil, fmt.Errorf("list the host's addresses: %w", err)
		}
	}
	return addresses, nil
}

// parseAddress decodes RTM_NEWADDR and RTM_DELADDR, without their netlink headers.
func parseAddress(message []byte) (observed, error) {
	if len(message) < unix.SizeofIfAddrmsg {
		return observed{}, fmt.Errorf("address message is too short: %d bytes", len(message))
	}
	body := nl.DeserializeIfAddrmsg(message)
	attributes, err := ParseAttributes(message[unix.SizeofIfAddrmsg:])
	if err != nil {
		return observed{}, fmt.Errorf("address message: %w", err)
	}
	local := attributes.IP(unix.IFA_LOCAL)
	remote := attributes.IP(unix.IFA_ADDRESS)
	if !local.IsValid() { // for IPv6 the kernel omits it if there is no peer
		local = remote
	}
	a := observed{
		key:       key{index: body.Index, prefix: netip.PrefixFrom(local, int(body.Prefixlen))},
		label:     attributes.Text(unix.IFA_LABEL),
		broadcast: attributes.IP(unix.IFA_BROADCAST),
		scope:     body.Scope,
		flags:     uint32(attributes.Number(unix.IFA_FLAGS)),
		proto:     uint8(attributes.Number(ifaProto)),
		valid:     forever,
	}
	if lifetimes := attributes[unix.IFA_CACHEINFO]; len(lifetimes) >= unix.SizeofIfaCacheinfo {
		info := nl.DeserializeIfaCacheInfo(lifetimes)
		a.valid = info.Valid
		a.created = info.Cstamp
	}
	if remote != local {
		a.peer = remote
	}
	if !a.prefix.IsValid() {
		return observed{}, errors.New("address message without an address")
	}
	return a, nil
}
