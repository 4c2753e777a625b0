package signing

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"vipd/cluster/core/state"
)

// digest identifies the groups and checks of a specification.
type digest [sha256.Size]byte

func digestOf(s state.Specification) digest { return sha256.Sum256(s.Content()) }

// message returns what the MACs of a signature authenticate.
func message(originalID string, content digest, s state.Signature) []byte {
	text := fmt.Appendf(nil, "%q %x %d %q", originalID, content, s.Serial, s.SpentTokens)
	for _, r := range s.Revisions {
		text = fmt.Appendf(text, " %d %q", r.Index, r.SHA256)
	}
	return text
}

// hashed is a specification with its digest.
type hashed struct {
	state.Specification
	digest digest
}

func hash(s state.Specification) hashed { return hashed{s, digestOf(s)} }

// addsNothingTo reports whether h agrees with another specification in everything that is signed, except that it may lack
// spent tokens.
func (h hashed) addsNothingTo(other hashed) bool {
	return h.digest == other.digest && h.Signature.Serial == other.Signature.Serial &&
		slices.Equal(h.Signature.Revisions, other.Signature.Revisions) &&
		len(withSpent(other.Signature, h.Signature.SpentTokens).SpentTokens) == len(other.Signature.SpentTokens)
}

// follows reports whether h has the same content as an earlier specification, or a higher serial number.
func (h hashed) follows(earlier hashed) bool {
	isCurrent := h.Signature.Serial == earlier.Signature.Serial && h.digest == earlier.digest
	return isCurrent || h.Signature.Serial > earlier.Signature.Serial
}

// withSpent returns a signature whose spent tokens also include the given entries. Its MACs stay as they are.
func withSpent(signature state.Signature, entries []string) state.Signature {
	spent := signature.SpentTokens
	if len(entries) <= len(spent) && slices.Equal(entries, spent[:len(entries)]) {
		return signature // This is the case for nearly every commit.
	}
	known := make(map[string]bool, len(spent))
	for _, entry := range spent {
		known[entry] = true
	}
	unknown := slices.DeleteFunc(slices.Clone(entries), func(entry string) bool { return known[entry] })
	signature.SpentTokens = slices.Concat(spent, unknown)
	return signature
}
