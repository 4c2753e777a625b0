package trust

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// Application protocols (ALPN) on the cluster port.
const (
	RaftProtocol = "vipd-raft/1"
	CallProtocol = "vipd-call/1"
	// TicketProtocol is for joining nodes, which have a ticket but no certificate. It can only redeem the ticket.
	TicketProtocol = "vipd-ticket/1"
)

const (
	handshakeTimeout = 5 * time.Second
	// maxHandshakes limits the connections that are not authenticated yet.
	maxHandshakes = 64
	// failureRate is how many connections per second one source address may make that do not authenticate. A
	// handshake takes about a millisecond of CPU time.
	failureRate = 20
	// acceptRetryDelay is the pause after Accept has failed, for example for lack of file descriptors.
	acceptRetryDelay = 50 * time.Millisecond
)

var (
	errTooManyFailures = errors.New("too many failed handshakes from this address")
	errRemovedWitness  = errors.New("the certificate belongs to a removed witness")
)

// Mux shares one TCP port between application protocols. It runs the TLS handshakes and passes each connection to the
// listener of its protocol.
//
// Anyone can connect to the port, so the Mux limits the size, duration and number of handshakes, and the rate of
// failed handshakes from each source address.
type Mux struct {
	inner       net.Listener
	credentials *Credentials
	config      *tls.Config
	log         *slog.Logger
	listeners   map[string]*listener // by protocol
	serveTicket func(context.Context, net.Conn)

	handshakes sync.WaitGroup
	pending    *platform.ConnectionLimiter
	failures   *platform.RateLimiter
	rejections *platform.RejectionLog
}

// NewMux returns a Mux for the given protocols. It takes ownership of inner. Call Run to accept connections.
func NewMux(inner net.Listener, c *Credentials, log *slog.Logger, protos ...string) *Mux {
	rejections := platform.NewRejectionLog(log, "cluster")
	m := &Mux{
		inner:       inner,
		credentials: c,
		config:      c.ServerConfig(protos...),
		log:         log,
		listeners:   map[string]*listener{},
		pending:     platform.NewConnectionLimiter(maxHandshakes, rejections),
		failures:    platform.NewRateLimiter(failureRate),
		rejections:  rejections,
	}
	for _, proto := range protos {
		m.listeners[proto] = newListener(inner.Addr())
	}
	return m
}

// ServeTickets enables TicketProtocol. serve may use the connection until it returns or ctx is done. ServeTickets must be
// called before Run.
func (m *Mux) ServeTickets(serve func(ctx context.Context, conn net.Conn)) {
	m.serveTicket = serve
	// The last protocol has the lowest preference, so a client that offers others as well must authenticate.
	m.config.NextProtos = append(m.config.NextProtos, TicketProtocol)
}

// Listener returns the listener of a protocol that was passed to NewMux. Its connections have the type *Conn. Closing
// it does not affect other protocols.
func (m *Mux) Listener(proto string) net.Listener { return m.listeners[proto] }

// Run accepts connections until ctx is done, and then returns nil, or until the port fails. It closes the port and all
// listeners before it returns. Accepted connections stay open.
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
			m.admit(ctx, raw)
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept connections on the cluster port: %w", err)
		default:
			m.log.Warn("cannot accept a connection", "addr", m.inner.Addr(), "error", err)
			loop.Sleep(ctx, acceptRetryDelay)
		}
	}
}

func (m *Mux) close() {
	for _, l := range m.listeners {
		l.close()
	}
	m.inner.Close()
}

// admit starts the handshake of a new connection, unless its source has made too many that did not authenticate.
func (m *Mux) admit(ctx context.Context, raw net.Conn) {
	source := platform.HostOf(raw.RemoteAddr())
	if !m.failures.Admit(source, time.Now()) {
		raw.Close()
		m.rejections.Add(source, errTooManyFailures)
		return
	}
	release := m.pending.Add(raw)
	m.handshakes.Go(func() {
		conn, err := m.authenticate(ctx, raw)
		release()
		if conn != nil {
			if conn.revoked() {
				// A removed witness may connect, because it has to learn of its removal. It is throttled like any
				// other peer that is not a member, and it cannot accumulate connections.
				m.rejections.Add(source, errRemovedWitness)
				time.AfterFunc(handshakeTimeout, conn.abort)
			} else {
				m.failures.Refund(source, time.Now())
			}
			m.listeners[conn.proto].deliver(conn)
			return
		}
		// A peer that only connects and hangs up, as `vipctl doctor` does, was not rejected.
		if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
			m.rejections.Add(source, err)
		}
	})
}

// authenticate runs the handshake and returns the authenticated connection. A node with a ticket never authenticates;
// it is served here, and both results are nil.
func (m *Mux) authenticate(ctx context.Context, raw net.Conn) (*Conn, error) {
	handshakeCtx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	tlsConn, err := handshake(handshakeCtx, raw, m.config, tls.Server)
	if err != nil {
		return nil, err
	}
	if tlsConn.ConnectionState().NegotiatedProtocol == TicketProtocol {
		m.serveTicket(ctx, tlsConn)
		tlsConn.Close()
		return nil, nil
	}
	return m.credentials.register(tlsConn)
}

// listener is the net.Listener of one protocol.
type listener struct {
	addr   net.Addr
	conns  chan *Conn
	closed chan struct{}
	close  func()
}

func newListener(addr net.Addr) *listener {
	l := &listener{addr: addr, conns: make(chan *Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l
}

// deliver blocks until the connection is accepted. It closes the connection if the listener is closed first.
func (l *listener) deliver(conn *Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		conn.Close()
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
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
