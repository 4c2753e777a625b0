package fence

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// reg is the only register that the rules use. Each load overwrites it, and the next expression consumes it.
const reg = unix.NFT_REG_1

// The hooks of the arp family, from linux/netfilter_arp.h.
const (
	arpInput  = 0
	arpOutput = 1
)

// addBaseChain queues a filter chain that accepts by default.
func addBaseChain(c *nftables.Conn, table *nftables.Table, name string,
	hook nftables.ChainHook, priority nftables.ChainPriority,
) *nftables.Chain {
	accept := nftables.ChainPolicyAccept
	return c.AddChain(&nftables.Chain{
		Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: &hook, Priority: &priority, Policy: &accept,
	})
}

// addRule queues a rule that consists of the concatenated parts. The comment may be empty.
func addRule(c *nftables.Conn, chain *nftables.Chain, comment string, parts ...[]expr.Any) {
	rule := &nftables.Rule{Table: chain.Table, Chain: chain, Exprs: slices.Concat(parts...)}
	if comment != "" {
		rule.UserData = userdata.AppendString(nil, userdata.TypeComment, comment)
	}
	c.AddRule(rule)
}

// addCounter queues a named counter.
func addCounter(c *nftables.Conn, table *nftables.Table, name string) {
	c.AddObj(&nftables.NamedObj{Table: table, Name: name, Type: nftables.ObjTypeCounter, Obj: &expr.Counter{}})
}

// readCounter returns the number of packets in a named counter.
func readCounter(c *nftables.Conn, table *nftables.Table, name string) (uint64, error) {
	object, err := c.GetObject(&nftables.NamedObj{Table: table, Name: name, Type: nftables.ObjTypeCounter})
	if err != nil {
		return 0, fmt.Errorf("read counter %s: %w", name, err)
	}
	if named, ok := object.(*nftables.NamedObj); ok {
		if counter, ok := named.Obj.(*expr.Counter); ok {
			return counter.Packets, nil
		}
	}
	return 0, fmt.Errorf("read counter %s: unexpected reply %T", name, object)
}

func loadMeta(key expr.MetaKey) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: reg}}
}

// loadMasked loads (value & mask) ^ xor, for a key with a value of 32 bits.
func loadMasked(key expr.MetaKey, mask, xor uint32) []expr.Any {
	return append(loadMeta(key),
		&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: 4, Mask: nativeUint32(mask), Xor: nativeUint32(xor)})
}

// loadMark loads (mark & mask) ^ xor.
func loadMark(mask, xor uint32) []expr.Any { return loadMasked(expr.MetaKeyMARK, mask, xor) }

// loadNetwork loads bytes of the network header.
func loadNetwork(offset, length uint32) []expr.Any {
	return []expr.Any{&expr.Payload{DestRegister: reg, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}}
}

// loadTransport loads bytes of the transport header.
func loadTransport(offset, length uint32) []expr.Any {
	return []expr.Any{&expr.Payload{DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length}}
}

func compare(op expr.CmpOp, value []byte) []expr.Any {
	return []expr.Any{&expr.Cmp{Op: op, Register: reg, Data: value}}
}

func equals(value []byte) []expr.Any { return compare(expr.CmpOpEq, value) }

func inSet(name string) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, SetName: name}}
}

func notInSet(name string) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, SetName: name, Invert: true}}
}

// family matches packets of an NFPROTO_* family.
func family(proto byte) []expr.Any {
	return slices.Concat(loadMeta(expr.MetaKeyNFPROTO), equals([]byte{proto}))
}

// transportProtocol compares a packet's IPPROTO_* protocol.
func transportProtocol(op expr.CmpOp, protocol byte) []expr.Any {
	return slices.Concat(loadMeta(expr.MetaKeyL4PROTO), compare(op, []byte{protocol}))
}

// hasSocket matches the packets of a socket that a program in this network namespace has open. No user has the highest ID.
func hasSocket() []expr.Any {
	return slices.Concat(loadMeta(expr.MetaKeySKUID), compare(expr.CmpOpNeq, nativeUint32(math.MaxUint32)))
}

// count increments a named counter.
func count(name string) []expr.Any {
	return []expr.Any{&expr.Objref{Type: int(nftables.ObjTypeCounter), Name: name}}
}

// verdict ends a rule. chain is the target of a jump or goto, and otherwise empty.
func verdict(kind expr.VerdictKind, chain string) []expr.Any {
	return []expr.Any{&expr.Verdict{Kind: kind, Chain: chain}}
}

func nativeUint32(n uint32) []byte { return binary.NativeEndian.AppendUint32(nil, n) }

// networkOrder is htons(3).
func networkOrder(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}
