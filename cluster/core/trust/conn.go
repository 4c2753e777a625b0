package trust

import "net"

// Conn is a TLS connection to an authenticated node.
//
// It is deliberately not a *tls.Conn, because net/http closes those if it does not know their application protocol.
type Conn struct {
	net.Conn
	raw         net.Conn // the underlying TCP connection
	peer        peerID
	proto       string // the negotiated application protocol
	fingerprint string // of the secret that issued the peer's certificate
	credentials *Credentials
}

// Peer returns the peer's node name.
func (c *Conn) Peer() string { return c.peer.node }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.credentials.unregister(c)
	return c.Conn.Close()
}

// abort closes the connection without a TLS alert, because sending one could block.
func (c *Conn) abort() { c.raw.Close() }

// revoked reports whether the peer is a witness whose certificate is revoked by now.
func (c *Conn) revoked() bool {
	isRevoked := c.credentials.isRevoked.Load()
	return c.peer.witness && isRevoked != nil && (*isRevoked)(c.peer.node, c.peer.issuedAt)
}
