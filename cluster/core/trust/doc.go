// Package trust authenticates the nodes of a cluster to each other.
//
// Everything derives from one [Secret]: the gossip key, and a certificate authority (CA) with which each host issues
// its own certificate for mutual TLS 1.3. Any process that has the secret can therefore act as any node, and only a
// rotation of the secret shuts a host out. A witness gets a certificate and the gossip key, but not the secret; see
// [Secret.ForWitness].
//
// [Credentials] run the handshakes, a [Mux] shares the cluster port between Raft and RPCs, a [CallClient] makes RPCs,
// and a [Keyring] tracks the secrets during a rotation. A new node presents a [Token] to obtain the secret.
package trust
