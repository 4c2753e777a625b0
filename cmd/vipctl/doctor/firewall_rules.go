package doctor

import (
	"bytes"
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// ruleset holds the rules and sets of one table, and evaluates them conservatively: a rule that is not fully understood
// may accept a packet, but never counts as dropping it.
type ruleset struct {
	rules map[string][]*nftables.Rule
	sets  map[string]elements
}

func rulesetOf(conn *nftables.Conn, table *nftables.Table, chains []*nftables.Chain) ruleset {
	r := ruleset{rules: map[string][]*nftables.Rule{}, sets: map[string]elements{}}
	for _, c := range chains {
		if c.Table.Name == table.Name && c.Table.Family == table.Family {
			r.rules[c.Name], _ = conn.GetRules(table, c) // A chain that was just deleted has no rules.
		}
	}
	all, _ := conn.GetSets(table)
	for _, s := range all {
		if list, err := conn.GetSetElements(s); err == nil {
			r.sets[s.Name] = elements{list: list, areBounds: s.Interval}
		}
	}
	return r
}

// drops reports whether a base chain certainly drops a packet.
func (r ruleset) drops(base *nftables.Chain, p packet) bool {
	switch r.walk(base.Name, p) {
	case expr.VerdictDrop:
		return true
	case expr.VerdictReturn:
		return base.Policy != nil && *base.Policy == nftables.ChainPolicyDrop
	}
	return false
}

// walk evaluates a chain. It returns VerdictDrop for a definite drop, VerdictReturn if the calling chain decides, and
// VerdictAccept if the packet is or may be accepted.
func (r ruleset) walk(chain string, p packet) expr.VerdictKind {
	dropped := expr.VerdictDrop // what a drop rule amounts to, given the uncertain rules before it
	for _, rule := range r.rules[chain] {
		result, certain := r.match(rule.Exprs, p)
		verdict := result.Kind
		endsChain := result.Kind == expr.VerdictGoto || result.Kind == expr.VerdictReturn
		if result.Chain != "" {
			verdict = r.walk(result.Chain, p)
		}
		switch {
		case verdict == expr.VerdictContinue:
		case verdict == expr.VerdictReturn && !endsChain: // The target of a jump returned to this chain.
		case verdict == expr.VerdictDrop && !certain: // A possible drop does not count.
		case verdict == expr.VerdictReturn && !certain:
			dropped = expr.VerdictReturn // The packet may have returned to the calling chain already.
		case verdict == expr.VerdictDrop:
			return dropped
		case verdict == expr.VerdictReturn:
			return verdict
		default:
			return expr.VerdictAccept
		}
	}
	return expr.VerdictReturn
}

// match returns a rule's verdict for a packet, and whether the rule is certain to apply. The verdict is VerdictContinue
// if the rule has none or does not match.
func (r ruleset) match(exprs []expr.Any, p packet) (result expr.Verdict, certain bool) {
	none := expr.Verdict{Kind: expr.VerdictContinue}
	registers := map[uint32][]byte{}
	certain = true
	for _, e := range exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
		case *expr.Match: // an iptables extension
			conntrack, isConntrack := e.Info.(*xt.ConntrackMtinfo3)
			switch {
			case e.Name == "comment":
			case e.Name == "owner" && p.isReset && !isInvertedOwner(e):
				return none, certain
			case !isConntrack || conntrack.MatchFlags&^uint16(xt.ConntrackStateAlias) != uint16(xt.ConntrackState):
				certain = false
			case (conntrack.StateMask&p.state() == 0) != (conntrack.InvertFlags&uint16(xt.ConntrackState) != 0):
				return none, certain
			}
		case *expr.Meta:
			if p.isReset && (e.Key == expr.MetaKeySKUID || e.Key == expr.MetaKeySKGID) {
				return none, certain
			}
			p.load(e, registers)
		case *expr.Ct, *expr.Payload:
			p.load(e, registers)
		case *expr.Bitwise:
			registers[e.DestRegister] = masked(registers[e.SourceRegister], e)
		case *expr.Cmp:
			value := registers[e.Register]
			switch {
			case value == nil:
				certain = false
			case !holds(value, e.Op, e.Data):
				return none, certain
			}
		case *expr.Range:
			value := registers[e.Register]
			switch {
			case value == nil:
				certain = false
			case (holds(value, expr.CmpOpGte, e.FromData) && holds(value, expr.CmpOpLte, e.ToData)) != (e.Op == expr.CmpOpEq):
				return none, certain
			}
		case *expr.Lookup:
			set, known := r.sets[e.SetName]
			value := registers[e.SourceRegister]
			isVerdictMap := e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT
			found := set.find(value)
			switch {
			case value == nil || !known || set.isConcatenated(value):
				certain = false
				if isVerdictMap {
					return expr.Verdict{Kind: expr.VerdictAccept}, certain
				}
			case (found == nil) != e.Invert:
				return none, certain
			case isVerdictMap:
				return decodeVerdict(found.Val), certain
			}
			if e.IsDestRegSet {
				registers[e.DestRegister] = nil
			}
		case *expr.Reject:
			return expr.Verdict{Kind: expr.VerdictDrop}, certain
		case *expr.Target:
			if e.Name == "REJECT" {
				return expr.Verdict{Kind: expr.VerdictDrop}, certain
			}
			certain = false
		case *expr.Verdict:
			return *e, certain
		default:
			certain = false
		}
	}
	return none, certain
}

// holds compares a value as the kernel does. data may be shorter, as for the beginning of an interface's name.
func holds(value []byte, op expr.CmpOp, data []byte) bool {
	order := bytes.Compare(value[:min(len(value), len(data))], data)
	return map[expr.CmpOp]bool{
		expr.CmpOpEq: order == 0, expr.CmpOpNeq: order != 0,
		expr.CmpOpLt: order < 0, expr.CmpOpLte: order <= 0, expr.CmpOpGt: order > 0, expr.CmpOpGte: order >= 0,
	}[op]
}

// decodeVerdict decodes the value of a verdict map: the netlink attributes NFTA_VERDICT_CODE and NFTA_VERDICT_CHAIN,
// each with a four-byte header.
func decodeVerdict(value []byte) expr.Verdict {
	if len(value) < 8 {
		return expr.Verdict{Kind: expr.VerdictAccept}
	}
	code := int32(binary.BigEndian.Uint32(value[4:])) // The kernel's codes are negative.
	result := expr.Verdict{Kind: expr.VerdictKind(code)}
	if len(value) > 12 {
		result.Chain = string(bytes.TrimRight(value[12:], "\x00"))
	}
	return result
}

// masked applies a bitwise expression to a value. It returns nil if the result is unknown.
func masked(value []byte, e *expr.Bitwise) []byte {
	if value == nil || len(e.Mask) != len(value) || len(e.Xor) != len(value) {
		return nil
	}
	out := make([]byte, len(value))
	for i := range value {
		out[i] = value[i]&e.Mask[i] ^ e.Xor[i]
	}
	return out
}

// isInvertedOwner reports whether an owner match of iptables may be negated, so that it applies to a packet without a socket.
func isInvertedOwner(m *expr.Match) bool {
	const invertOffset = 17 // in struct xt_owner_match_info
	info, ok := m.Info.(*xt.Unknown)
	return !ok || len(*info) <= invertOffset || (*info)[invertOffset] != 0
}

// state returns the bit of the packet's state in conntrack.
func (p packet) state() uint16 {
	if p.isReset || p.isReply {
		return uint16(expr.CtStateBitESTABLISHED)
	}
	return uint16(expr.CtStateBitNEW)
}

// load executes an expression that loads a property of the packet into a register. An unknown property loads nil.
func (p packet) load(e expr.Any, registers map[uint32][]byte) {
	switch e := e.(type) {
	case *expr.Ct:
		registers[e.Register] = nil
		switch e.Key {
		case expr.CtKeySTATE:
			registers[e.Register] = binary.NativeEndian.AppendUint32(nil, uint32(p.state()))
		case expr.CtKeySTATUS: // neither confirmed nor translated
			registers[e.Register] = make([]byte, 4)
		}
	case *expr.Payload:
		registers[e.DestRegister] = p.addressBytes(e)
		hasPorts := p.protocol == unix.IPPROTO_TCP || p.protocol == unix.IPPROTO_UDP
		port := map[uint32]uint16{0: p.sourcePort, 2: p.port}[e.Offset]
		if e.Base == expr.PayloadBaseTransportHeader && e.Len == 2 && hasPorts && port != 0 {
			registers[e.DestRegister] = binary.BigEndian.AppendUint16(nil, port)
		}
		// nft and iptables load both ports at once if a rule compares both.
		if e.Base == expr.PayloadBaseTransportHeader && e.Offset == 0 && e.Len == 4 && hasPorts && p.sourcePort != 0 && p.port != 0 {
			registers[e.DestRegister] = binary.BigEndian.AppendUint32(nil, uint32(p.sourcePort)<<16|uint32(p.port))
		}
		if e.Base == expr.PayloadBaseTransportHeader && e.Offset == tcpFlagsOffset && e.Len == 1 && p.tcpFlags != 0 {
			registers[e.DestRegister] = []byte{p.tcpFlags}
		}
		isIPv4Protocol := e.Base == expr.PayloadBaseNetworkHeader && e.Offset == 9 && e.Len == 1
		if isIPv4Protocol && !p.ipv6 {
			registers[e.DestRegister] = []byte{p.protocol}
		}
	case *expr.Meta:
		registers[e.Register] = nil
		switch {
		case e.Key == expr.MetaKeyL4PROTO:
			registers[e.Register] = []byte{p.protocol}
		case e.Key == expr.MetaKeyNFPROTO && p.ipv6:
			registers[e.Register] = []byte{unix.NFPROTO_IPV6}
		case e.Key == expr.MetaKeyNFPROTO:
			registers[e.Register] = []byte{unix.NFPROTO_IPV4}
		case (e.Key == expr.MetaKeyIIF || e.Key == expr.MetaKeyOIF) && p.link != nil:
			registers[e.Register] = binary.NativeEndian.AppendUint32(nil, uint32(p.link.Index))
		case (e.Key == expr.MetaKeyIIFNAME || e.Key == expr.MetaKeyOIFNAME) && p.link != nil:
			registers[e.Register] = append([]byte(p.link.Name), make([]byte, unix.IFNAMSIZ-len(p.link.Name))...)
		}
	}
}

// addressBytes returns what an expression loads from the packet's addresses, or nil if it loads anything else. A rule about a subnet
// may load only the first bytes of an address.
func (p packet) addressBytes(e *expr.Payload) []byte {
	source, destination := p.peer, p.own
	if p.isOutgoing {
		source, destination = p.own, p.peer
	}
	addresses := append(source.AsSlice(), destination.AsSlice()...)
	start := int(e.Offset) - 12 // The addresses begin there in an IPv4 header.
	if p.ipv6 {
		start = int(e.Offset) - 8
	}
	if e.Base != expr.PayloadBaseNetworkHeader || start < 0 || start+int(e.Len) > len(addresses) {
		return nil
	}
	return addresses[start:][:e.Len]
}
