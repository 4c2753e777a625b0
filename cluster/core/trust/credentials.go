package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// ErrRevoked means that the certificate of a witness was revoked when the witness was removed.
var ErrRevoked = fmt.Errorf("%w: the witness was removed from the cluster; to add it again, run `vipctl witness` "+
	"on a host", state.ErrUnknownNode)

// DialFunc opens a TCP connection to host:port.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Credentials hold a node's certificate and verify those of its peers. They are safe for concurrent use.
type Credentials struct {
	// WrongClusterSeen is notified when a dialed peer belongs to another cluster; see [Credentials.LastWrongCluster].
	WrongClusterSeen loop.Topic

	dial         DialFunc
	id           peerID
	current      atomic.Pointer[keySet]
	wrongCluster atomic.Pointer[WrongClusterError]
	onHandshake  atomic.Pointer[func(node, fingerprint string, err error)]
	isRevoked    atomic.Pointer[func(witness string, issuedAt uint64) bool]

	mu      sync.Mutex
	secrets []Secret
	former  []state.FormerSecret
	conns   map[*Conn]struct{} // all open connections
}

// keySet is a node's certificate and the verifier for its peers. It is immutable; a change of secrets replaces it.
type keySet struct {
	*verifier
	cert    *tls.Certificate
	isValid bool // the verifier accepts cert
}

// NewCredentials returns the credentials of a node. Its certificate is issued with secret, and it accepts certificates
// issued with secret or with one of also.
func NewCredentials(dial DialFunc, cluster, node string, secret Secret, also ...Secret) (*Credentials, error) {
	c := &Credentials{dial: dial, id: peerID{cluster: cluster, node: node}, conns: map[*Conn]struct{}{}}
	if err := c.SetSecrets(secret, also...); err != nil {
		return nil, err
	}
	return c, nil
}

// SetSecrets issues a new certificate with secret and replaces the accepted secrets. Existing TLS configurations use
// them from their next handshake on. Connections whose peer's secret is no longer accepted are closed.
func (c *Credentials) SetSecrets(secret Secret, also ...Secret) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rekey(append([]Secret{secret}, also...), c.former)
}

// SetFormer sets the cluster's former secrets, oldest first. A peer that still uses one is rejected, but both sides
// can then report the reason.
func (c *Credentials) SetFormer(former []state.FormerSecret) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rekey(c.secrets, former[max(0, len(former)-state.FormerKept):])
}

// SetRevocationCheck sets the function that reports whether the certificate of a witness, issued at the given Raft
// index, is revoked. The function must not block. Hosts cannot be revoked, because they issue their own certificates.
func (c *Credentials) SetRevocationCheck(isRevoked func(witness string, issuedAt uint64) bool) {
	c.isRevoked.Store(&isRevoked)
}

// OnHandshake sets a function that is called for each peer of this cluster that presents a certificate. It receives
// the fingerprint of the peer's secret, and ErrFormerSecret or ErrRotated if that secret is not accepted. The function
// must not block.
func (c *Credentials) OnHandshake(observe func(node, fingerprint string, err error)) {
	c.onHandshake.Store(&observe)
}

// IsValid reports whether this node's certificate passes verification. That can fail only on a witness, which cannot issue
// itself another.
func (c *Credentials) IsValid() bool { return c.current.Load().isValid }

// LastWrongCluster returns the most recent WrongClusterError of Dial, or nil if there was none.
func (c *Credentials) LastWrongCluster() *WrongClusterError { return c.wrongCluster.Load() }

// Dial connects to the named node at addr with one application protocol. An empty name accepts any node of the
// cluster.
//
// In TLS 1.3 the client finishes its handshake first. If the server rejects this node's certificate, it is therefore
// the first Read that fails, not Dial.
func (c *Credentials) Dial(ctx context.Context, addr, node, proto string) (*Conn, error) {
	tlsConn, err := dialTLS(ctx, c.dial, addr, c.ClientConfig(node, proto))
	if err != nil {
		if wrongCluster, ok := errors.AsType[*WrongClusterError](err); ok {
			c.wrongCluster.Store(wrongCluster)
			c.WrongClusterSeen.Notify()
		}
		return nil, err
	}
	conn, err := c.register(tlsConn)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	if conn.revoked() {
		conn.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, ErrRevoked)
	}
	return conn, nil
}

// VerifySuccessor checks that a join token continues this node's cluster: one of the token's hosts must prove that it
// has the token's secret, and that this secret is one that this node accepts or a successor of one.
//
// Anyone can make up a token, so a node must call this before it gives up its secret or its data for one.
func (c *Credentials) VerifySuccessor(ctx context.Context, token Token) error {
	tokenVerifier, err := newVerifier([]ed25519.PublicKey{token.authority()}, nil)
	if err != nil {
		return err
	}
	config := c.ClientConfig("", CallProtocol)
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := tokenVerifier.verifyHost(cs.PeerCertificates, token.Cluster); err != nil {
			return err
		}
		if !descendsFrom(cs.PeerCertificates, c.current.Load().accepted) {
			return ErrWrongSecret
		}
		return nil
	}
	errs := []error{errors.New("no host in the token proved that it continues this node's cluster")}
	for _, peer := range token.Peers {
		dialCtx, cancel := context.WithTimeout(ctx, handshakeTimeout)
		conn, err := dialTLS(dialCtx, c.dial, peer.Address, config)
		cancel()
		if err == nil {
			conn.NetConn().Close()
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// ServerConfig returns a TLS configuration that accepts only nodes of this cluster, with the given application
// protocols (ALPN).
func (c *Credentials) ServerConfig(protos ...string) *tls.Config {
	config := baseConfig(protos...)
	config.ClientAuth = tls.RequestClientCert // VerifyConnection requires and verifies the certificate.
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return c.current.Load().cert, nil
	}
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol == TicketProtocol {
			return nil // A joining node has no certificate yet; see Mux.ServeTickets.
		}
		return c.verify(cs, "")
	}
	return config
}

// ClientConfig returns a TLS configuration for connecting to the named node with one application protocol (ALPN). An
// empty name accepts any node of the cluster.
func (c *Credentials) ClientConfig(node, proto string) *tls.Config {
	config := baseConfig(proto)
	config.InsecureSkipVerify = true // VerifyConnection verifies the chain, without host names or the current time.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return c.current.Load().cert, nil
	}
	config.VerifyConnection = func(cs tls.ConnectionState) error { return c.verify(cs, node) }
	return config
}

// verify checks a peer's certificate chain. node is the expected name, or empty for any.
//
// crypto/tls calls this before the peer has proved that it owns the certificate. What is reported from here must
// therefore remain true if an attacker replays a member's chain, such as "a newer secret exists".
func (c *Credentials) verify(cs tls.ConnectionState, node string) error {
	if cs.NegotiatedProtocol == "" {
		return errors.New("peer selected no application protocol")
	}
	id, err := c.current.Load().verify(cs.PeerCertificates)
	sameCluster := id.cluster == c.id.cluster
	if observe := c.onHandshake.Load(); observe != nil && sameCluster {
		(*observe)(id.node, peerFingerprint(cs), err)
	}
	sameOrNewerSecret := err == nil || errors.Is(err, ErrRotated)
	switch {
	case sameOrNewerSecret && !sameCluster:
		return &WrongClusterError{Peer: id.cluster, Own: c.id.cluster, Rotated: err != nil}
	case err != nil:
		return err
	case node != "" && id.node != node:
		return fmt.Errorf("%w: %s, not %s", ErrWrongNode, id.node, node)
	}
	return nil
}

// register tracks a connection after its handshake, so that rekey can close it. It closes the connection on error.
func (c *Credentials) register(tlsConn *tls.Conn) (*Conn, error) {
	cs := tlsConn.ConnectionState()
	conn := &Conn{
		Conn:        tlsConn,
		raw:         tlsConn.NetConn(),
		proto:       cs.NegotiatedProtocol,
		fingerprint: peerFingerprint(cs),
		credentials: c,
	}
	var err error
	if conn.peer, err = certifiedID(cs.PeerCertificates[0]); err != nil {
		conn.abort()
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.current.Load().accepts(conn.fingerprint) { // The secrets changed during the handshake.
		conn.abort()
		return nil, ErrWrongSecret
	}
	c.conns[conn] = struct{}{}
	return conn, nil
}

func (c *Credentials) unregister(conn *Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conns, conn)
}

// rekey replaces the certificate and the accepted secrets. The caller must hold c.mu.
func (c *Credentials) rekey(secrets []Secret, former []state.FormerSecret) error {
	var accepted []ed25519.PublicKey
	for _, secret := range secrets {
		if secret.IsZero() {
			return errors.New("issue certificate: the cluster secret is empty")
		}
		accepted = append(accepted, secret.Public())
	}
	verifier, err := newVerifier(accepted, former)
	if err != nil {
		return err
	}
	cert, err := secrets[0].certificate(c.id)
	if err != nil {
		return err
	}
	for _, secret := range slices.Backward(former) {
		cert.Certificate = append(cert.Certificate, secret.Link)
	}

	c.secrets = secrets
	c.former = former
	c.current.Store(&keySet{verifier: verifier, cert: cert, isValid: issuedBy(cert.Leaf, verifier.accepted)})
	for conn := range c.conns {
		if !verifier.accepts(conn.fingerprint) {
			conn.abort()
		}
	}
	return nil
}
