package trust

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
)

const secretSize = 32

// ErrWitness is returned when a witness attempts an operation that is reserved for hosts.
var ErrWitness = errors.New("a witness votes, but cannot command the cluster: run this on one of the cluster's hosts")

// ErrWitnessKeys is returned when a host is given the keys of a witness, with which it could not verify a specification.
var ErrWitnessKeys = errors.New("a host cannot use the keys of a witness")

// Secret is the cluster secret, or the keys that a witness has in its place. Only Bytes reveals it; formatting, logging
// and marshaling do not.
type Secret struct {
	key     [secretSize]byte
	witness *witnessKeys // nil on a host
}

// witnessKeys identify one witness. They are not sufficient to derive the secret or to issue certificates.
type witnessKeys struct {
	Authority   []byte // the CA's public key
	Gossip      []byte // the gossip key
	Certificate []byte // in DER
	Key         []byte // the seed of the certificate's private key
}

// NewSecret returns a random secret.
func NewSecret() Secret {
	var s Secret
	rand.Read(s.key[:])
	return s
}

// SecretFromBytes is the inverse of [Secret.Bytes].
func SecretFromBytes(b []byte) (Secret, error) {
	if len(b) == secretSize {
		return Secret{key: [secretSize]byte(b)}, nil
	}
	var keys witnessKeys
	rest, err := asn1.Unmarshal(b, &keys)
	valid := err == nil && len(rest) == 0 &&
		len(keys.Authority) == ed25519.PublicKeySize &&
		len(keys.Gossip) == secretSize &&
		len(keys.Key) == ed25519.SeedSize
	if !valid {
		return Secret{}, fmt.Errorf("cluster secret has %d bytes, want %d or the keys of a witness", len(b), secretSize)
	}
	return Secret{witness: &keys}, nil
}

// Bytes returns a copy of the secret. Store it where only its owner can read it.
func (s Secret) Bytes() []byte {
	if !s.IsForWitness() {
		return slices.Clone(s.key[:])
	}
	der, err := asn1.Marshal(*s.witness)
	if err != nil {
		panic(err) // Marshal fails only for unsupported types.
	}
	return der
}

// IsZero reports whether s is the zero value.
func (s Secret) IsZero() bool { return s == Secret{} }

// IsForWitness reports whether s holds the keys of a witness instead of the secret.
func (s Secret) IsForWitness() bool { return s.witness != nil }

// ForWitness returns the keys that the named witness gets instead of the secret. index is the current Raft index; a
// removal of the witness at a later index revokes the keys' certificate.
func (s Secret) ForWitness(cluster, node string, index uint64) (Secret, error) {
	if s.IsForWitness() {
		return Secret{}, ErrWitness
	}
	cert, err := issue(s.authorityKey(), peerID{cluster: cluster, node: node, witness: true, issuedAt: index})
	if err != nil {
		return Secret{}, err
	}
	keys := &witnessKeys{
		Authority:   s.Public(),
		Gossip:      s.GossipKey(),
		Certificate: cert.Leaf.Raw,
		Key:         cert.PrivateKey.(ed25519.PrivateKey).Seed(),
	}
	return Secret{witness: keys}, nil
}

// GossipKey returns the 256-bit key for memberlist and for lease datagrams.
func (s Secret) GossipKey() []byte {
	if s.IsForWitness() {
		return s.witness.Gossip
	}
	return s.derive("vipd gossip key 1")
}

// Public returns the public key of the cluster's CA.
func (s Secret) Public() ed25519.PublicKey {
	if s.IsForWitness() {
		return s.witness.Authority
	}
	return s.authorityKey().Public().(ed25519.PublicKey)
}

// Fingerprint identifies the secret without revealing it. It is the first half of the SHA-256 of the CA's public key,
// in hexadecimal.
func (s Secret) Fingerprint() string { return fingerprintOf(s.Public()) }

// TicketHash returns the value by which the replicated state recognizes a ticket's key. It is an HMAC, so a witness
// that writes to the log can neither invent a ticket nor turn a ticket for a witness into one for a host.
func (s Secret) TicketHash(key []byte, forWitness bool) string {
	purpose := "vipd ticket 1"
	if forWitness {
		purpose = "vipd witness ticket 1"
	}
	mac := hmac.New(sha256.New, s.derive(purpose))
	mac.Write(key)
	return hex.EncodeToString(mac.Sum(nil))
}

// SpecificationMAC returns the HMAC by which hosts recognize a specification that one of them has approved. It must not
// be called with the keys of a witness.
func (s Secret) SpecificationMAC(message []byte) []byte {
	mac := hmac.New(sha256.New, s.derive("vipd specification 1"))
	mac.Write(message)
	return mac.Sum(nil)
}

// Format writes a placeholder for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "(secret)") }

// MarshalText always fails, so that a secret cannot end up in an encoded structure by mistake.
func (s Secret) MarshalText() ([]byte, error) {
	return nil, errors.New("a cluster secret must not be marshaled; use Bytes")
}

// certificate returns a node's certificate. A host issues a new one, whose key is never stored. A witness has only
// the one that it was given.
func (s Secret) certificate(id peerID) (*tls.Certificate, error) {
	if !s.IsForWitness() {
		return issue(s.authorityKey(), id)
	}
	leaf, err := x509.ParseCertificate(s.witness.Certificate)
	if err != nil {
		return nil, fmt.Errorf("parse the certificate of this witness: %w", err)
	}
	key := ed25519.NewKeyFromSeed(s.witness.Key)
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

// authorityKey returns the private key of the cluster's CA. It must not be called with the keys of a witness.
func (s Secret) authorityKey() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(s.derive("vipd certificate authority 1"))
}

// derive returns the key for one purpose, by HKDF-SHA256 (RFC 5869). The secret is uniformly random, so no salt is
// needed. derive panics if s holds the keys of a witness, because anyone could compute the result.
func (s Secret) derive(purpose string) []byte {
	if s.IsForWitness() {
		panic("the keys of a witness do not include the cluster secret")
	}
	key, err := hkdf.Key(sha256.New, s.key[:], nil, purpose, secretSize)
	if err != nil {
		panic(err) // Key fails only if more than 255 hashes of output are requested.
	}
	return key
}

func fingerprintOf(authority ed25519.PublicKey) string {
	sum := sha256.Sum256(authority)
	return hex.EncodeToString(sum[:16])
}
