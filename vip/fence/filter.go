package fence

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A filter judges packets by one of their addresses. Its drop counter has its name, and the names of its chains begin with that.
type filter struct {
	name   string
	match  []expr.Any // selects the packets that have such an address
	offset uint32     // of the address in the network header
	ipv6   bool
	route  expr.Fib // selects the address for a lookup in the routing table
	suffix string   // of the names of the sets with such addresses
	// passShared selects the packets that always pass if the address is shared. A packet must match one element.
	passShared [][]expr.Any
}

// The filters of the arp table and of the inet table. In ARP, the sender's IP address follows a header of 8 bytes and a MAC address
// (RFC 826).
var (
	arpSender    = filter{name: "arp_out", offset: 14}
	destinations = []filter{
		{
			name: "ipv4_in", match: family(unix.NFPROTO_IPV4), offset: 16,
			route: expr.Fib{FlagDADDR: true}, suffix: "4", passShared: anyPacket,
		},
		{
			name: "ipv6_in", match: family(unix.NFPROTO_IPV6), offset: 24, ipv6: true,
			route: expr.Fib{FlagDADDR: true}, suffix: "6", passShared: anyPacket,
		},
	}
	sources = []filter{
		{
			name: "ipv4_out", match: family(unix.NFPROTO_IPV4), offset: 12,
			route: expr.Fib{FlagSADDR: true}, suffix: "4", passShared: anyPacket,
		},
		{
			name: "ipv6_out", match: family(unix.NFPROTO_IPV6), offset: 8, ipv6: true,
			route: expr.Fib{FlagSADDR: true}, suffix: "6", passShared: notDiscovery(),
		},
	}
)

var anyPacket = [][]expr.Any{nil}

// notDiscovery matches all IPv6 packets except the neighbour discovery messages of RFC 4861 section 4.
func notDiscovery() [][]expr.Any {
	const routerSolicitation = 133 // the first of the five types; a virtual IP sends no higher ones
	return [][]expr.Any{
		transportProtocol(expr.CmpOpNeq, unix.IPPROTO_ICMPV6),
		slices.Concat(transportProtocol(expr.CmpOpEq, unix.IPPROTO_ICMPV6),
			loadTransport(0, 1), compare(expr.CmpOpLt, []byte{routerSolicitation})),
	}
}

// An action is what a chain of a filter does with the packets of a virtual IP without a lease. It ends the chain's name.
type action string

const (
	toDrop     action = ""
	toTag      action = "_tag"
	toTagEarly action = "_tag_early"
)

func (f filter) chainName(a action) string { return f.name + string(a) }

// chain returns the chain that applies an action to a packet if it has a virtual IP that this host may not serve. The holder's
// packets come first, because few others match the pattern.
func (f filter) chain(t *table, a action) chain {
	pass := verdict(expr.VerdictReturn, "")
	mayServe := newRule("held, and the lease is valid: pass", f.addressIn(held), t.timers.running(0), t.timers.running(1), pass)
	if t.unattended {
		mayServe = newRule("vipd is stopped, and this host has the address: pass", f.isLocal(), pass)
	}
	rules := []rule{mayServe, newRule("no virtual IP: pass", f.isNotGuarded(), pass)}
	for _, match := range f.passShared {
		rules = append(rules, newRule("shared with other hosts: pass", f.addressIn(shared), match, pass))
	}
	statements := map[action][]expr.Any{
		toDrop:     f.drop(),
		toTag:      verdict(expr.VerdictGoto, tagChain),
		toTagEarly: setPriority(earlyBits, earlyTag),
	}
	return chain{f.chainName(a), append(rules, newRule("this host has no lease for the address", f.match, statements[a]))}
}

// apply returns the rules that call the filters' chains for all packets that may have a virtual IP.
func (p patterns) apply(a action, comment string, filters ...filter) []rule {
	return p.rules(comment, filters, func(f filter) []expr.Any { return verdict(expr.VerdictJump, f.chainName(a)) })
}

// rules returns a rule for each filter whose IP version has virtual IPs. It matches the packets that may have one.
func (p patterns) rules(comment string, filters []filter, statement func(filter) []expr.Any) (rules []rule) {
	for _, f := range filters {
		own := p.v4
		if f.ipv6 {
			own = p.v6
		}
		if own.hasAddresses {
			rules = append(rules, newRule(comment, own.at(f.offset+f.size()-patternSize), statement(f)))
		}
	}
	return rules
}

func (f filter) size() uint32 {
	if f.ipv6 {
		return 16
	}
	return 4
}

func (f filter) drop() []expr.Any { return slices.Concat(count(f.name), verdict(expr.VerdictDrop, "")) }

// isLocal matches if the routing table says that the packet's address belongs to this host.
func (f filter) isLocal() []expr.Any {
	fib := f.route
	fib.Register = reg
	fib.ResultADDRTYPE = true
	return append([]expr.Any{&fib}, equals(nativeUint32(unix.RTN_LOCAL))...)
}

// addressIn matches if the packet has the filter's kind of address, and that is in the set of a kind.
func (f filter) addressIn(kind addressKind) []expr.Any {
	return slices.Concat(f.match, loadNetwork(f.offset, f.size()), inSet(addressSets[kind].name+f.suffix))
}

// isNotGuarded matches if the packet has the filter's kind of address, and that is no virtual IP.
func (f filter) isNotGuarded() []expr.Any {
	return slices.Concat(f.match, loadNetwork(f.offset, f.size()), notInSet(addressSets[guarded].name+f.suffix))
}
