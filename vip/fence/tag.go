package fence

import (
	"slices"

	"github.com/google/nftables/expr"
)

// A tag says that, before NAT, a packet had a virtual IP for which this host has no lease. It is a value of the packet's priority,
// because other programs claim every bit of the mark.
//
// A tag replaces the first six bits of the priority, which is a class of traffic control. There is one for each of the two ranges
// of classes that are common, so that those can be restored.
const (
	firstBits = 0xfc000000
	highBit   = 0x80000000
	lowTag    = 0x7c000000 // for the classes from 0: to 3ff:
	highTag   = 0x78000000 // for those from 8000: to 83ff:, whose handles tc chooses itself

	// Other programs' rules run while a packet has the early tag. It is longer, so that none of their classes is mistaken for it.
	earlyBits = firstBits | 0xf000
	earlyTag  = lowTag | 0xd000
)

// The fence takes the classes from FirstClass to LastClass for its tags, and so changes them in any packet.
const (
	FirstClass = highTag
	LastClass  = lowTag | ^uint32(firstBits)
)

// The chains that add and remove a tag.
const (
	tagChain   = "tag"
	untagChain = "untag"
)

func tagChains() []chain {
	return []chain{
		{tagChain, []rule{
			newRule("", hasPriority(highBit, highBit), setPriority(firstBits, highTag), verdict(expr.VerdictReturn, "")),
			newRule("", setPriority(firstBits, lowTag)),
		}},
		{untagChain, []rule{
			newRule("", hasPriority(firstBits, highTag), setPriority(firstBits, highBit), verdict(expr.VerdictReturn, "")),
			newRule("", setPriority(firstBits, 0)),
		}},
	}
}

// isTagged matches any tag, including the early one.
func isTagged() []expr.Any { return hasPriority(firstBits&^(lowTag^highTag), highTag) }

func hasPriority(mask, bits uint32) []expr.Any {
	return slices.Concat(loadMasked(expr.MetaKeyPRIORITY, mask, 0), equals(nativeUint32(bits)))
}

func lacksPriority(mask, bits uint32) []expr.Any {
	return slices.Concat(loadMasked(expr.MetaKeyPRIORITY, mask, 0), compare(expr.CmpOpNeq, nativeUint32(bits)))
}

func setPriority(mask, bits uint32) []expr.Any {
	store := &expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: reg}
	return append(loadMasked(expr.MetaKeyPRIORITY, ^mask, bits), store)
}
