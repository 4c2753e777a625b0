package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"
)

// issuer is named in all certificates. What counts is the key: all nodes with the secret have the same one.
var issuer = &x509.Certificate{Subject: pkix.Name{CommonName: "vipd cluster"}}

// sign returns a certificate of the authority with a key, for another public key. It never expires: RFC 5280, section
// 4.1.2.5, defines the date for that.
func sign(authority ed25519.PrivateKey, template x509.Certificate, public ed25519.PublicKey) (*x509.Certificate, error) {
	template.NotBefore = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	template.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	der, err := x509.CreateCertificate(rand.Reader, &template, issuer, public, authority)
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// issue returns a certificate for a node, with a new key.
func issue(authority ed25519.PrivateKey, id peerID) (*tls.Certificate, error) {
	if id.cluster == "" || id.node == "" {
		return nil, errors.New("issue certificate: a node needs a name and a cluster")
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	name := pkix.Name{Organization: []string{id.cluster}, CommonName: id.node}
	if id.witness {
		name.OrganizationalUnit = []string{"witness"}
	}
	leaf, err := sign(authority, x509.Certificate{
		Subject:     name,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, public)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}, nil
}

// peerID is the identity in a certificate.
type peerID struct {
	cluster, node string
	witness       bool // it cannot command the cluster
}

// certifiedID returns the node that a certificate names. The certificate of an authority names none.
func certifiedID(leaf *x509.Certificate) (peerID, error) {
	name := leaf.Subject
	if len(name.Organization) != 1 || name.CommonName == "" {
		return peerID{}, errors.New("certificate does not name a vipd node")
	}
	return peerID{cluster: name.Organization[0], node: name.CommonName, witness: len(name.OrganizationalUnit) > 0}, nil
}

// signed reports whether the authority with this key issued a certificate. It ignores the time.
func signed(cert *x509.Certificate, key ed25519.PublicKey) bool {
	return len(key) == ed25519.PublicKeySize && cert.SignatureAlgorithm == x509.PureEd25519 &&
		ed25519.Verify(key, cert.RawTBSCertificate, cert.Signature)
}

// Succession returns a certificate by which the authority of one secret confirms the next one. A node that was off
// during a rotation thereby recognises the others as members of its cluster.
func Succession(from, to Secret) ([]byte, error) {
	if from.IsForWitness() {
		return nil, ErrWitness
	}
	cert, err := sign(from.authorityKey(), *issuer, to.Public())
	if err != nil {
		return nil, err
	}
	return cert.Raw, nil
}

// succeeds reports whether the authority of a peer's certificate is a successor of another. The peer sends the chain of
// links after its certificate, the newest first.
func succeeds(shown []*x509.Certificate, former ed25519.PublicKey) bool {
	for i := 1; i < min(len(shown), maxChainLength); i++ {
		if _, err := certifiedID(shown[i]); err == nil {
			return false // A node's certificate is not a link.
		}
		key, ok := shown[i].PublicKey.(ed25519.PublicKey)
		if !ok || !signed(shown[i-1], key) {
			return false
		}
		if signed(shown[i], former) {
			return true
		}
	}
	return false
}
