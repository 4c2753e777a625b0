package signing

import (
	"slices"

	"vipd/cluster/core/state"
)

// hashed is a specification with its digest.
type hashed struct {
	state.Specification
	digest digest
}

func hash(s state.Specification) hashed { return hashed{s, digestOf(s)} }

// isSameAs reports whether two specifications agree in everything that is signed.
func (h hashed) isSameAs(other hashed) bool {
	return h.digest == other.digest && h.Signature.Serial == other.Signature.Serial &&
		slices.Equal(h.Signature.SpentTokens, other.Signature.SpentTokens)
}

// follows reports whether h undoes nothing of an earlier specification: it has the same content or a higher serial number,
// and all its spent tokens.
func (h hashed) follows(earlier hashed) bool {
	isRevived := func(token string) bool { return !slices.Contains(h.Signature.SpentTokens, token) }
	isCurrent := h.Signature.Serial == earlier.Signature.Serial && h.digest == earlier.digest
	isNewer := h.Signature.Serial > earlier.Signature.Serial
	return (isCurrent || isNewer) && !slices.ContainsFunc(earlier.Signature.SpentTokens, isRevived)
}
