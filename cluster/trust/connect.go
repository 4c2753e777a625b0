package trust

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// Conn is a connection between two verified nodes. It is deliberately not a *tls.Conn: net/http closes such connections
// if it does not know their application protocol.
type Conn struct {
	net.Conn
	peer        peerID
	proto       string // application protocol
	fingerprint string // fingerprint of the peer's secret
	credentials *Credentials
	raw         net.Conn
}

// Peer returns the name of the peer.
func (c *Conn) Peer() string { return c.peer.node }

// IsWitness reports whether the peer's certificate says that it is a witness.
func (c *Conn) IsWitness() bool { return c.peer.witness }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.credentials.mu.Lock()
	delete(c.credentials.conns, c)
	c.credentials.mu.Unlock()
	return c.Conn.Close()
}

// abort closes the connection without a TLS alert, because sending one could block.
func (c *Conn) abort() { c.raw.Close() }

// open adds a connection after its handshake. It will be closed when its peer's secret is no longer accepted.
func (c *Credentials) open(conn *tls.Conn) (*Conn, error) {
	state := conn.ConnectionState()
	id, err := certifiedID(state.PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	by, err := c.current.Load().verify(state.PeerCertificates) // again, since the secrets may have changed during the handshake
	if err != nil {
		return nil, err
	}
	opened := &Conn{Conn: conn, peer: id, proto: state.NegotiatedProtocol, fingerprint: by, credentials: c, raw: conn.NetConn()}
	c.conns[opened] = struct{}{}
	return opened, nil
}

// Dial connects to a node, or to any node at addr if node is empty, with one application protocol. In TLS 1.3 the
// client finishes first. So if the server rejects this node's certificate, the first Read fails and not Dial.
func (c *Credentials) Dial(ctx context.Context, addr, node, proto string) (*Conn, error) {
	raw, err := c.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	client := tls.Client(raw, c.ClientConfig(node, proto))
	if err := client.HandshakeContext(ctx); err != nil {
		if wrong := (*WrongClusterError)(nil); errors.As(err, &wrong) {
			c.stranger.Store(wrong)
			c.Strangers.Notify()
		}
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, errors.Join(err, raw.Close()))
	}
	conn, err := c.open(client)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, errors.Join(err, raw.Close()))
	}
	return conn, nil
}

// FindsWitness connects to a node, and reports whether its certificate says that it is a witness.
func (c *Credentials) FindsWitness(ctx context.Context, addr, node string) (bool, error) {
	conn, err := c.Dial(ctx, addr, node, CallProtocol)
	if err != nil {
		return false, err
	}
	return conn.IsWitness(), conn.Close()
}
