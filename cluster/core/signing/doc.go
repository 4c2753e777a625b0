// Package signing makes hosts act only on a specification that a host has approved.
//
// A witness is a Raft voter, so a compromised one can write any log entry or snapshot. It does not have the cluster
// secret. The host that commits a specification therefore signs it with a key that is derived from the secret ([Signer]),
// and every host checks that signature before a committed state becomes its view ([Verifier]). The signature covers the
// groups, the checks, a serial number and the spent join tokens.
//
// A host accepts a specification only if it is not older than the last one, which the host keeps on
// its disk. Otherwise the host's view has the rest of the committed state with the last accepted specification. The
// replicated state is not affected, and stays the same on all nodes.
package signing

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"vipd/cluster/core/state"
)

// digest identifies the groups and checks of a specification.
type digest [sha256.Size]byte

// digestOf hashes the JSON encoding, in which the keys of maps are sorted. Later versions of vipd must compute the same
// digest, so a field that is added to a group or a check has to be omitted while it is zero.
func digestOf(s state.Specification) digest {
	hash := sha256.New()
	if err := json.NewEncoder(hash).Encode(state.Specification{Groups: s.Groups, Checks: s.Checks}); err != nil {
		panic(err) // Encode fails only for unsupported types.
	}
	return digest(hash.Sum(nil))
}

// message returns what the MACs of a signature authenticate.
func message(originalID string, content digest, s state.Signature) []byte {
	return fmt.Appendf(nil, "%q %x %d %q", originalID, content, s.Serial, s.SpentTokens)
}
