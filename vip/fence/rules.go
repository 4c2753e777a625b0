package fence

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Priorities of the inet hooks.
const (
	// beforeDefrag precedes defragmentation, connection tracking and destination NAT. They must neither see packets
	// that the fence drops nor change the destination first.
	beforeDefrag = -450
	// afterSNAT follows source NAT, which may have put a guarded address on a forwarded packet.
	afterSNAT = 300
)

// A hook is a base chain. It sends packets of guarded addresses to filters.
type hook struct {
	name      string
	num       nftables.ChainHook
	priority  nftables.ChainPriority
	selectors []selector
}

// A selector is a rule of a hook. It matches the packets whose address, as its filter defines it, is guarded.
type selector struct {
	comment   string
	filter    *filter
	condition []expr.Any // an additional match
	exempt    bool       // the packets pass instead of going to the filter
}

// A filter is a chain that passes or drops packets by one of their addresses. Its drop counter has the same name.
type filter struct {
	name    string
	match   []expr.Any // selects the packets that have such an address
	address []expr.Any // loads the address
	suffix  string     // of the names of the sets with such addresses
	// passShared selects the packets that always pass if the address is shared. A packet must match one element.
	passShared [][]expr.Any
}

// arpFilters returns the chains of the arp table. Incoming ARP always passes: a request is harmless if the reply cannot
// leave, and this host may need to learn the address's new location as a client.
func arpFilters() ([]*filter, []hook) {
	// The sender's IP address follows a header of 8 bytes and a MAC address (RFC 826).
	out := &filter{name: "arp_out", address: loadNetwork(14, 4)}
	return []*filter{out}, []hook{
		{"arp_output", arpOutput, 0, []selector{{comment: "ARP from a virtual IP", filter: out}}},
	}
}

// inetFilters returns the chains of the inet table. Packets that are merely forwarded to or from another host's virtual
// IP pass, and so do those that a transparent proxy sends from an address that this host does not have.
func inetFilters() ([]*filter, []hook) {
	v4 := family(unix.NFPROTO_IPV4)
	v6 := family(unix.NFPROTO_IPV6)
	anyPacket := [][]expr.Any{nil}
	in4 := &filter{name: "ipv4_in", match: v4, address: loadNetwork(16, 4), suffix: "4", passShared: anyPacket}
	in6 := &filter{name: "ipv6_in", match: v6, address: loadNetwork(24, 16), suffix: "6", passShared: anyPacket}
	out4 := &filter{name: "ipv4_out", match: v4, address: loadNetwork(12, 4), suffix: "4", passShared: anyPacket}
	out6 := &filter{name: "ipv6_out", match: v6, address: loadNetwork(8, 16), suffix: "6", passShared: notDiscovery()}
	toLocal := isLocal(expr.Fib{FlagDADDR: true})
	fromLocal := isLocal(expr.Fib{FlagSADDR: true})
	return []*filter{in4, in6, out4, out6}, []hook{
		{"inet_in", *nftables.ChainHookPrerouting, beforeDefrag, []selector{
			{comment: "to a virtual IP on this host", filter: in4, condition: toLocal},
			{comment: "to a virtual IP on this host", filter: in6, condition: toLocal},
		}},
		{"inet_out", *nftables.ChainHookOutput, beforeDefrag, []selector{
			{comment: "transparent proxy", filter: out4, condition: transparent(), exempt: true},
			{comment: "transparent proxy", filter: out6, condition: transparent(), exempt: true},
			{comment: "sent from a virtual IP", filter: out4},
			{comment: "sent from a virtual IP", filter: out6},
		}},
		{"inet_after_nat", *nftables.ChainHookPostrouting, afterSNAT, []selector{
			{comment: "from a virtual IP on this host, after SNAT", filter: out4, condition: fromLocal},
			{comment: "from a virtual IP on this host, after SNAT", filter: out6, condition: fromLocal},
		}},
	}
}

// isLocal matches if the routing table says that the address that fib selects belongs to this host.
func isLocal(fib expr.Fib) []expr.Any {
	fib.Register = reg
	fib.ResultADDRTYPE = true
	return append([]expr.Any{&fib}, equals(nativeUint32(unix.RTN_LOCAL))...)
}

// transparent matches packets of sockets that act for addresses of other hosts (IP_TRANSPARENT).
func transparent() []expr.Any {
	return append([]expr.Any{&expr.Socket{Key: expr.SocketKeyTransparent, Register: reg}}, equals([]byte{1})...)
}

// notDiscovery matches all IPv6 packets except the neighbour discovery messages of RFC 4861 section 4.
func notDiscovery() [][]expr.Any {
	const routerSolicitation = 133 // the first of the five types; a virtual IP sends no higher ones
	return [][]expr.Any{
		transportProtocol(expr.CmpOpNeq, unix.IPPROTO_ICMPV6),
		slices.Concat(transportProtocol(expr.CmpOpEq, unix.IPPROTO_ICMPV6),
			loadTransport(0, 1), compare(expr.CmpOpLt, []byte{routerSolicitation})),
	}
}

// create queues the chain and its rules.
func (h hook) create(c *nftables.Conn, t *table) {
	chain := addBaseChain(c, t.nft, h.name, h.num, h.priority)
	for _, s := range h.selectors {
		action := verdict(expr.VerdictJump, s.filter.name)
		if s.exempt {
			action = verdict(expr.VerdictReturn, "")
		}
		addRule(c, chain, s.comment, s.filter.match, s.filter.addressIn(guarded), s.condition, action)
	}
}

// create queues the chain, its rules and its counter.
func (f *filter) create(c *nftables.Conn, t *table) {
	addCounter(c, t.nft, f.name)
	chain := c.AddChain(&nftables.Chain{Table: t.nft, Name: f.name})
	pass := verdict(expr.VerdictReturn, "")
	for _, match := range f.passShared {
		addRule(c, chain, "shared with other hosts: pass", f.match, f.addressIn(shared), match, pass)
	}
	addRule(c, chain, "held, and the lease is valid: pass",
		f.match, f.addressIn(held), t.timers.running(0), t.timers.running(1), pass)
	addRule(c, chain, "this host has no lease for the address", count(f.name), verdict(expr.VerdictDrop, ""))
}

// addressIn matches if the packet's address is in the set of a kind.
func (f *filter) addressIn(kind addressKind) []expr.Any {
	return slices.Concat(f.address, inSet(addressSets[kind].name+f.suffix))
}
