package trust

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
)

const (
	handshakeTimeout = 5 * time.Second
	maxHandshakes    = 64 // at a time
	// acceptPause is the delay after Accept failed, for example because there are no free file descriptors.
	acceptPause = 50 * time.Millisecond
)

// Mux shares one TCP port between application protocols. It performs the TLS handshakes and passes each connection to
// the listener of its protocol.
//
// Since anyone can connect, it limits the duration and number of handshakes.
type Mux struct {
	inner       net.Listener
	credentials *Credentials
	config      *tls.Config
	log         *slog.Logger
	listeners   map[string]*listener

	serveTicket func(context.Context, net.Conn)

	handshakes sync.WaitGroup
	pending    *machine.ConnectionLimiter
}

// NewMux returns a Mux for the given protocols. It takes ownership of inner. Call Run to accept connections.
func NewMux(inner net.Listener, c *Credentials, log *slog.Logger, protos ...string) *Mux {
	m := &Mux{
		inner:       inner,
		credentials: c,
		config:      c.ServerConfig(protos...),
		log:         log,
		listeners:   map[string]*listener{},
		pending:     machine.NewConnectionLimiter(maxHandshakes),
	}
	for _, p := range protos {
		closed, end := context.WithCancel(context.Background())
		m.listeners[p] = &listener{addr: inner.Addr(), conns: make(chan *Conn), closed: closed, close: end}
	}
	return m
}

// ServeTickets has nodes with a ticket served. serve may use the connection until it returns or ctx ends. Without this, such nodes are
// rejected. Call it before Run.
func (m *Mux) ServeTickets(serve func(ctx context.Context, conn net.Conn)) {
	m.serveTicket = serve
	m.config.NextProtos = append(m.config.NextProtos, TicketProto) // the last, so that nobody has to use it
}

// Listener returns the listener of a protocol that was passed to NewMux. Its connections are of type *Conn. Closing it
// does not affect other protocols.
func (m *Mux) Listener(proto string) net.Listener { return m.listeners[proto] }

// Run accepts connections until ctx ends, which is no error, or until the port fails. Then it closes the port and all
// listeners. Accepted connections stay open.
func (m *Mux) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer m.handshakes.Wait()
	defer cancel()
	defer m.close()
	defer context.AfterFunc(ctx, func() { m.inner.Close() })()
	for {
		raw, err := m.inner.Accept()
		switch {
		case err == nil:
			leave := m.pending.Add(raw)
			m.handshakes.Go(func() { m.serve(ctx, raw, leave) })
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept connections of nodes: %w", err)
		default:
			m.log.Warn("cannot accept a connection", "addr", m.inner.Addr(), "error", err)
			loop.Sleep(ctx, acceptPause)
		}
	}
}

func (m *Mux) close() {
	for _, l := range m.listeners {
		l.close()
	}
	m.inner.Close()
}

// serve performs a connection's handshake, and passes it on. leave says that the peer is authenticated, or gone.
func (m *Mux) serve(ctx context.Context, raw net.Conn, leave func()) {
	defer leave()
	limited, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	server, err := handshake(limited, raw, m.config, tls.Server)
	if err == nil && server.ConnectionState().NegotiatedProtocol == TicketProto {
		m.serveTicket(ctx, server) // the connection still counts as unauthenticated
		server.Close()
		return
	}
	var conn *Conn
	if err == nil {
		conn, err = m.credentials.open(server)
	}
	if err != nil {
		raw.Close()
		m.log.Debug("refuse connection", "from", raw.RemoteAddr(), "error", err)
		return
	}
	leave()
	m.listeners[conn.proto].deliver(conn)
}

// listener has the connections of one protocol.
type listener struct {
	addr   net.Addr
	conns  chan *Conn
	closed context.Context // ends when the listener is closed
	close  context.CancelFunc
}

// deliver waits until a connection is accepted. It closes the connection if the listener is closed first.
func (l *listener) deliver(c *Conn) {
	select {
	case l.conns <- c:
	case <-l.closed.Done():
		c.Close()
	}
}

// Accept implements net.Listener. The connection is a *Conn.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed.Done():
		return nil, &net.OpError{Op: "accept", Net: l.addr.Network(), Addr: l.addr, Err: net.ErrClosed}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

// Close implements net.Listener.
func (l *listener) Close() error {
	l.close()
	return nil
}
