package fence

import (
	"encoding/binary"
	"math"
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
)

// patternSize is the length of a pattern in bytes. The kernel compares that many without a function call.
const patternSize = 4

// A pattern has the bits that all guarded addresses of one IP version have in common in their last four bytes. A comparison with it
// spares most other packets the lookup in a set, which costs ten times as much.
type pattern struct {
	hasAddresses bool
	mask, bits   uint32
}

// patterns has the pattern of each IP version.
type patterns struct{ v4, v6 pattern }

func patternsOf(content addresses) (all patterns) {
	for a := range content[guarded] {
		if a.Is6() {
			all.v6.include(a)
		} else {
			all.v4.include(a)
		}
	}
	return all
}

func (p *pattern) include(a netip.Addr) {
	bytes := a.As16()
	bits := binary.BigEndian.Uint32(bytes[len(bytes)-patternSize:])
	if !p.hasAddresses {
		*p = pattern{hasAddresses: true, mask: math.MaxUint32, bits: bits}
	}
	p.mask &^= p.bits ^ bits
	p.bits &= p.mask
}

// at matches if the network header has the pattern at an offset.
func (p pattern) at(offset uint32) []expr.Any {
	bytes := func(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
	switch p.mask {
	case 0:
		return nil
	case math.MaxUint32:
		return slices.Concat(loadNetwork(offset, patternSize), equals(bytes(p.bits)))
	}
	masked := &expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: patternSize, Mask: bytes(p.mask), Xor: bytes(0)}
	return slices.Concat(loadNetwork(offset, patternSize), []expr.Any{masked}, equals(bytes(p.bits)))
}
