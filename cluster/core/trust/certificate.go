package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Certificates never expire, because every host has the CA's key and could issue itself a new one. They are verified
// at a fixed time, so that a host whose clock starts in 1970 can still rejoin its cluster.
var (
	notBefore  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	notAfter   = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) // "no expiry" in RFC 5280, section 4.1.2.5
	verifyTime = notBefore.AddDate(1, 0, 0)
)

// witnessUnit is the organizational unit in the certificate of a witness.
const witnessUnit = "witness"

// peerID is the identity that a certificate asserts.
type peerID struct {
	cluster string
	node    string
	witness bool
	// issuedAt is the Raft index at which a witness's certificate was issued. It tells a removed witness from a later
	// one with the same name.
	issuedAt uint64
}

// certifiedID returns the identity in a node's certificate. It does not verify the certificate.
func certifiedID(leaf *x509.Certificate) (peerID, error) {
	name := leaf.Subject
	// The name of a peer with a former secret appears in the status, so it must not contain escape sequences.
	validName := name.CommonName != "" && !strings.ContainsFunc(name.CommonName, unicode.IsControl)
	if leaf.IsCA || len(name.Organization) != 1 || !validName {
		return peerID{}, errors.New("certificate does not name a vipd node")
	}
	id := peerID{cluster: name.Organization[0], node: name.CommonName}
	if slices.Contains(name.OrganizationalUnit, witnessUnit) {
		id.witness = true
		id.issuedAt = leaf.SerialNumber.Uint64()
	}
	return id, nil
}

// issue generates a key for a node and returns its certificate, signed by the CA.
func issue(authority ed25519.PrivateKey, id peerID) (*tls.Certificate, error) {
	if id.cluster == "" || id.node == "" {
		return nil, errors.New("issue certificate: node name and cluster ID are required")
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := x509.Certificate{
		Subject:               pkix.Name{Organization: []string{id.cluster}, CommonName: id.node},
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	if id.witness {
		template.Subject.OrganizationalUnit = []string{witnessUnit}
		template.SerialNumber = new(big.Int).SetUint64(id.issuedAt)
	}
	leaf, err := sign(authority, template, public)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}, nil
}

// Succession returns the DER certificate by which the CA of one secret certifies the CA of the next. It lets a node
// that was down during a rotation recognize its peers, and report why they reject it.
func Succession(from, to Secret) ([]byte, error) {
	if from.IsForWitness() {
		return nil, ErrWitness
	}
	cert, err := sign(from.authorityKey(), authorityTemplate(to.Public()), to.Public())
	if err != nil {
		return nil, err
	}
	return cert.Raw, nil
}

// authorityTemplate describes the CA with the given key. Its common name is the fingerprint of its secret.
func authorityTemplate(key ed25519.PublicKey) x509.Certificate {
	return x509.Certificate{
		Subject:               pkix.Name{CommonName: fingerprintOf(key)},
		KeyUsage:              x509.KeyUsageCertSign,
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
}

// sign returns a certificate for public, issued by the CA with the given private key.
func sign(authority ed25519.PrivateKey, template x509.Certificate, public ed25519.PublicKey) (*x509.Certificate, error) {
	template.NotBefore = notBefore
	template.NotAfter = notAfter
	parent := authorityTemplate(authority.Public().(ed25519.PublicKey))
	der, err := x509.CreateCertificate(rand.Reader, &template, &parent, public, authority)
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// newRoots returns a pool of trust anchors for the CAs with the given public keys.
//
// A pool holds certificates, but witnesses and join tokens have only public keys. Verify never checks the signature
// on a trust anchor (RFC 5280, section 6.1.1), so a throwaway key signs them.
func newRoots(keys ...ed25519.PublicKey) (*x509.CertPool, error) {
	throwaway := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	roots := x509.NewCertPool()
	for _, key := range keys {
		root, err := sign(throwaway, authorityTemplate(key), key)
		if err != nil {
			return nil, err
		}
		roots.AddCert(root)
	}
	return roots, nil
}

// issuedBy reports whether one of the CAs in roots signed a node's certificate directly.
func issuedBy(leaf *x509.Certificate, roots *x509.CertPool) bool {
	return verifies(leaf, nil, roots)
}

// descendsFrom reports whether the CA that signed chain[0] is one of roots or, by the succession certificates in the
// rest of the chain, a successor of one.
func descendsFrom(chain []*x509.Certificate, roots *x509.CertPool) bool {
	if len(chain) > maxChainLength {
		return false
	}
	// With distinct subjects and Ed25519 keys, Verify checks one cheap signature per certificate. Otherwise a peer
	// could make it try many paths, or large RSA keys.
	intermediates := x509.NewCertPool()
	seen := map[string]bool{}
	for _, link := range chain[1:] {
		subject := string(link.RawSubject)
		if link.PublicKeyAlgorithm != x509.Ed25519 || seen[subject] {
			return false
		}
		seen[subject] = true
		intermediates.AddCert(link)
	}
	return verifies(chain[0], intermediates, roots)
}

func verifies(leaf *x509.Certificate, intermediates, roots *x509.CertPool) bool {
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		CurrentTime:   verifyTime,
		// Every node is both a server and a client, so its certificate has both usages.
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	return err == nil
}
