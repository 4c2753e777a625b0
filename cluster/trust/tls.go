package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Errors of handshakes, on the side that rejects the other.
var (
	// ErrWrongSecret: the peer's certificate was issued with a secret that is not accepted.
	ErrWrongSecret = errors.New("peer does not have this cluster's secret")
	// ErrFormerSecret: the peer's certificate was issued with a former secret of this cluster. It wraps ErrWrongSecret.
	ErrFormerSecret = errors.New("peer has a former secret of this cluster")
	// ErrRotated: the peer has a newer secret than this node. It wraps ErrWrongSecret.
	ErrRotated = errors.New("the cluster's secret was rotated, and this node still has the former one")
	// ErrWrongCluster: the peer belongs to another cluster.
	ErrWrongCluster = errors.New("peer belongs to another cluster")
	// ErrWrongNode: the node that answered is not the expected one.
	ErrWrongNode = errors.New("another node answered")
)

// WrongClusterError is returned if a peer has the secret or a newer one, but claims to belong to another cluster.
type WrongClusterError struct {
	Peer, Own string
	Rotated   bool // the peer has a newer secret
}

func (e *WrongClusterError) Error() string {
	return fmt.Sprintf("%v: %s, this is %s", ErrWrongCluster, e.Peer, e.Own)
}

// Unwrap returns ErrWrongCluster.
func (e *WrongClusterError) Unwrap() error { return ErrWrongCluster }

// Credentials contain a node's certificate and verify those of other nodes. They may be used concurrently.
type Credentials struct {
	dial        DialFunc
	id          peerID
	current     atomic.Pointer[issued]
	onHandshake atomic.Pointer[func(node, fingerprint string, err error)]
	// Strangers tells that a node of another cluster answered, see Stranger.
	Strangers loop.Topic
	stranger  atomic.Pointer[WrongClusterError]

	mu      sync.Mutex
	secrets []Secret
	former  []state.FormerSecret
	conns   map[*Conn]struct{} // open connections
}

// issued contains the current certificate and the accepted secrets. It is immutable; a change replaces it.
type issued struct {
	cert     *tls.Certificate
	accepted []ed25519.PublicKey // of the authorities of the accepted secrets
	former   []ed25519.PublicKey // of the authorities of the former secrets, the newest first
}

func (i *issued) accepts(fingerprint string) bool {
	return slices.ContainsFunc(i.accepted, func(key ed25519.PublicKey) bool { return fingerprintOf(key) == fingerprint })
}

// DialFunc connects to host:port by TCP.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// NewCredentials returns the credentials of a node. Its certificate is issued with secret. It accepts certificates
// issued with secret or with one of also. dial creates the connections.
func NewCredentials(dial DialFunc, cluster, node string, secret Secret, also ...Secret) (*Credentials, error) {
	c := &Credentials{dial: dial, id: peerID{cluster: cluster, node: node}, conns: map[*Conn]struct{}{}}
	if err := c.SetSecrets(secret, also...); err != nil {
		return nil, err
	}
	return c, nil
}

// SetSecrets issues a new certificate with secret and replaces the accepted secrets. Existing configurations and
// listeners use them for their next handshake. Established connections are closed only if the peer's secret is no
// longer accepted. To rotate a secret without interruption, all nodes first accept the new one as well, then use it
// while still accepting the old one, and finally remove the old one.
func (c *Credentials) SetSecrets(secret Secret, also ...Secret) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issue(append([]Secret{secret}, also...), c.former)
}

// SetFormer sets the cluster's former secrets, the oldest first. Peers that still have one are rejected, but both sides
// can report the reason.
func (c *Credentials) SetFormer(former []state.FormerSecret) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issue(c.secrets, former[max(0, len(former)-state.FormerKept):])
}

// OnHandshake sets a function that is called after each handshake. It gets the fingerprint of the peer's secret if that
// is accepted, or else ErrFormerSecret or ErrRotated. It must not block.
func (c *Credentials) OnHandshake(seen func(node, fingerprint string, err error)) {
	c.onHandshake.Store(&seen)
}

// Stranger returns which cluster the last node named that answered and is none of this cluster's; nil: there was none.
func (c *Credentials) Stranger() *WrongClusterError { return c.stranger.Load() }

// issue replaces the certificate and the accepted secrets. The caller holds mu.
func (c *Credentials) issue(secrets []Secret, former []state.FormerSecret) error {
	var next issued
	for _, s := range secrets {
		if s.IsZero() {
			return errors.New("issue certificate: the cluster secret is empty")
		}
		next.accepted = append(next.accepted, s.Public())
	}
	cert, err := secrets[0].certificate(c.id)
	if err != nil {
		return err
	}
	for i := len(former) - 1; i >= 0; i-- {
		cert.Certificate = append(cert.Certificate, former[i].Link)
		next.former = append(next.former, former[i].Key)
	}
	next.cert = cert
	c.secrets, c.former = secrets, former
	c.current.Store(&next)
	for conn := range c.conns {
		if !next.accepts(conn.fingerprint) {
			conn.abort()
		}
	}
	return nil
}

// ServerConfig returns the configuration of a TLS server that accepts only nodes of its own cluster, with the given
// application protocols (ALPN).
func (c *Credentials) ServerConfig(protos ...string) *tls.Config {
	cfg := c.config(protos)
	cfg.ClientAuth = tls.RequestClientCert // VerifyConnection requires and verifies it
	cfg.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.current.Load().cert, nil }
	cfg.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol == TicketProto {
			return nil // see NewMux
		}
		return c.verify(cs, "")
	}
	return cfg
}

// ClientConfig returns the configuration of a TLS client that connects to the named node of its own cluster, or to any
// of its nodes if the name is empty, with one application protocol (ALPN).
func (c *Credentials) ClientConfig(node, proto string) *tls.Config {
	cfg := c.config([]string{proto})
	// The standard verification checks host names and the time. VerifyConnection replaces it.
	cfg.InsecureSkipVerify = true
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return c.current.Load().cert, nil
	}
	cfg.VerifyConnection = func(cs tls.ConnectionState) error { return c.verify(cs, node) }
	return cfg
}

func (c *Credentials) config(protos []string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: protos,
		// A resumed session would remain valid after a change of the secret.
		SessionTicketsDisabled: true,
	}
}

// verify checks a peer's certificate. node is the expected name; empty means any.
func (c *Credentials) verify(cs tls.ConnectionState, node string) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("peer sent no certificate")
	}
	if cs.NegotiatedProtocol == "" {
		return errors.New("peer selected no application protocol")
	}
	now, leaf := c.current.Load(), cs.PeerCertificates[0]
	id, err := certifiedID(leaf)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrWrongSecret, err)
	}
	by, err := now.verify(cs.PeerCertificates)
	if id.cluster == c.id.cluster {
		c.reportHandshake(id.node, by, err)
	}
	switch {
	case id.cluster != c.id.cluster && (err == nil || errors.Is(err, ErrRotated)):
		return &WrongClusterError{Peer: id.cluster, Own: c.id.cluster, Rotated: err != nil}
	case err != nil:
		return err
	case node != "" && id.node != node:
		return fmt.Errorf("%w: %s, not %s", ErrWrongNode, id.node, node)
	}
	return nil
}

func (c *Credentials) reportHandshake(node, by string, err error) {
	if seen := c.onHandshake.Load(); seen != nil {
		(*seen)(node, by, err)
	}
}

// verify returns the fingerprint of the peer's secret.
func (i *issued) verify(shown []*x509.Certificate) (string, error) {
	for _, key := range i.accepted {
		if signed(shown[0], key) {
			return fingerprintOf(key), nil
		}
	}
	for _, key := range i.former {
		if signed(shown[0], key) {
			return "", fmt.Errorf("%w: %w", ErrWrongSecret, ErrFormerSecret)
		}
	}
	for _, key := range i.accepted {
		if succeeds(shown, key) {
			return "", fmt.Errorf("%w: %w", ErrWrongSecret, ErrRotated)
		}
	}
	return "", ErrWrongSecret
}
