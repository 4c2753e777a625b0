package trust

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"vipd/cluster/core/state"
)

const (
	// maxHandshakeBytes limits what a peer may send before it is authenticated. A real handshake takes about 4 kB.
	// crypto/tls alone would accept and parse 256 kB of certificates.
	maxHandshakeBytes = 16 << 10

	// maxChainLength is the longest certificate chain that a node presents: its own certificate, and one for each
	// former secret.
	maxChainLength = 1 + state.FormerKept
)

var errHandshakeTooLarge = fmt.Errorf("TLS handshake is larger than %d bytes", maxHandshakeBytes)

// handshake runs a TLS handshake on raw, reading at most maxHandshakeBytes. side is tls.Server or tls.Client. It
// closes raw if the handshake fails.
func handshake(
	ctx context.Context, raw net.Conn, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn,
) (*tls.Conn, error) {
	limited := &handshakeConn{Conn: raw, remaining: maxHandshakeBytes}
	conn := side(limited, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	limited.done = true
	return conn, nil
}

// handshakeConn limits how many bytes are read from a connection until done is set.
type handshakeConn struct {
	net.Conn
	remaining int
	done      bool
}

func (c *handshakeConn) Read(b []byte) (int, error) {
	if c.done {
		return c.Conn.Read(b)
	}
	if c.remaining == 0 {
		return 0, errHandshakeTooLarge
	}
	n, err := c.Conn.Read(b[:min(len(b), c.remaining)])
	c.remaining -= n
	return n, err
}

// baseConfig returns the TLS settings that all connections on the cluster port share.
func baseConfig(protos ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: protos,
		// The client chooses among these, and a handshake with P-521 would cost the server about twice as much.
		CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.X25519},
		// A resumed session would remain valid after a rotation of the secret.
		SessionTicketsDisabled: true,
	}
}

// dialTLS connects to addr and runs the client side of a handshake.
func dialTLS(ctx context.Context, dial DialFunc, addr string, config *tls.Config) (*tls.Conn, error) {
	raw, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn, err := handshake(ctx, raw, config, tls.Client)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	return conn, nil
}
