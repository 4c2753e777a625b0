// Package signing makes hosts act only on a specification that a host has approved.
//
// A witness is a Raft voter, so a compromised one can write any log entry or snapshot. It does not have the cluster
// secret. The host that commits a specification therefore signs it with a key that is derived from the secret ([Signer]),
// and every host checks that signature before a committed state becomes its view ([Verifier]). The signature covers the
// groups, the checks, a serial number, the spent join tokens and the digests of earlier specifications.
//
// A host accepts a specification only if it is not older than the last one, which the host keeps on
// its disk. Otherwise the host's view has the rest of the committed state with the last accepted specification. The
// replicated state is not affected, and stays the same on all nodes. A host never forgets a spent token, and includes it in
// its next signature.
package signing
