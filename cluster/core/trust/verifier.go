package trust

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"vipd/cluster/core/state"
)

// Errors that a handshake returns on the side that rejects its peer.
var (
	// ErrWrongSecret means that the peer's certificate was not issued with an accepted secret.
	ErrWrongSecret = errors.New("peer does not have this cluster's secret")
	// ErrFormerSecret accompanies ErrWrongSecret if the peer missed a rotation.
	ErrFormerSecret = errors.New("peer has a former secret of this cluster")
	// ErrRotated accompanies ErrWrongSecret if this node missed a rotation.
	ErrRotated = errors.New("the cluster secret was rotated, and this node still has a former one")
	// ErrWrongCluster means that the peer belongs to another cluster.
	ErrWrongCluster = errors.New("peer belongs to another cluster")
	// ErrWrongNode means that the peer is not the node that was dialed.
	ErrWrongNode = errors.New("connected to the wrong node")
	// ErrPeerIsWitness means that a witness responded where only a host is acceptable.
	ErrPeerIsWitness = errors.New("peer is a witness, not a host")
)

// WrongClusterError reports a peer whose certificate was issued with this node's secret, or with a successor of it,
// but for another cluster ID. That happens after `vipctl recover`.
type WrongClusterError struct {
	Peer string // the peer's cluster ID
	Own  string // this node's cluster ID
	// Rotated is true if the peer has a successor of this node's secret.
	Rotated bool
}

func (e *WrongClusterError) Error() string {
	return fmt.Sprintf("%v: %s, this is %s", ErrWrongCluster, e.Peer, e.Own)
}

// Unwrap returns ErrWrongCluster.
func (e *WrongClusterError) Unwrap() error { return ErrWrongCluster }

// verifier verifies certificate chains against a fixed set of CAs.
type verifier struct {
	fingerprints []string       // of the accepted secrets
	accepted     *x509.CertPool // the CAs of the accepted secrets
	former       *x509.CertPool // the CAs of former secrets, which are recognized but rejected
}

func newVerifier(accepted []ed25519.PublicKey, former []state.FormerSecret) (*verifier, error) {
	v := &verifier{}
	for _, key := range accepted {
		v.fingerprints = append(v.fingerprints, fingerprintOf(key))
	}
	var formerKeys []ed25519.PublicKey
	for _, secret := range former {
		formerKeys = append(formerKeys, secret.Key)
	}
	var err error
	if v.accepted, err = newRoots(accepted...); err != nil {
		return nil, err
	}
	if v.former, err = newRoots(formerKeys...); err != nil {
		return nil, err
	}
	return v, nil
}

// verify returns the identity in a peer's chain. Every error wraps ErrWrongSecret. If the error also wraps
// ErrFormerSecret or ErrRotated, the identity is returned too, certified by that other secret.
func (v *verifier) verify(chain []*x509.Certificate) (peerID, error) {
	if len(chain) == 0 {
		return peerID{}, fmt.Errorf("%w: it sent no certificate", ErrWrongSecret)
	}
	id, err := certifiedID(chain[0])
	switch {
	case err != nil:
		return peerID{}, fmt.Errorf("%w: %w", ErrWrongSecret, err)
	case issuedBy(chain[0], v.accepted):
		return id, nil
	case issuedBy(chain[0], v.former):
		return id, fmt.Errorf("%w: %w", ErrWrongSecret, ErrFormerSecret)
	case descendsFrom(chain, v.accepted):
		return id, fmt.Errorf("%w: %w", ErrWrongSecret, ErrRotated)
	}
	return peerID{}, ErrWrongSecret
}

// verifyHost verifies that a chain belongs to a host of the given cluster, and not to a witness.
func (v *verifier) verifyHost(chain []*x509.Certificate, cluster string) error {
	id, err := v.verify(chain)
	switch {
	case err != nil:
		return err
	case id.cluster != cluster:
		return fmt.Errorf("%w: %s, the join token is for %s", ErrWrongCluster, id.cluster, cluster)
	case id.witness:
		return ErrPeerIsWitness
	}
	return nil
}

func (v *verifier) accepts(fingerprint string) bool {
	return slices.Contains(v.fingerprints, fingerprint)
}

// peerFingerprint returns the fingerprint of the secret that issued the peer's certificate. The certificate must have
// been verified.
func peerFingerprint(cs tls.ConnectionState) string {
	return cs.PeerCertificates[0].Issuer.CommonName
}
