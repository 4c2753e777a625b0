package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// inVirtualTime runs a test in a synctest bubble, so that elections do not depend on the machine's load.
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, test)
}

// ports holds the in-memory listeners of all peers, by address.
var ports = struct {
	sync.Mutex
	of   map[string]*port
	next uint16
}{of: map[string]*port{}, next: 1000}

// port implements net.Listener.
type port struct {
	at     netip.AddrPort
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

// listen opens an in-memory listener. Port 0 picks a free port.
func listen(address string) (*port, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	ports.Lock()
	defer ports.Unlock()
	if at.Port() == 0 {
		ports.next++
		at = netip.AddrPortFrom(at.Addr(), ports.next)
	}
	if ports.of[at.String()] != nil {
		return nil, fmt.Errorf("listen on %s: %w", at, unix.EADDRINUSE)
	}
	p := &port{at: at, conns: make(chan net.Conn)}
	p.closed, p.close = context.WithCancel(context.Background())
	ports.of[at.String()] = p
	return p, nil
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	ports.Lock()
	p := ports.of[address]
	ports.Unlock()
	if p == nil {
		return nil, fmt.Errorf("dial %s: %w", address, unix.ECONNREFUSED)
	}
	toServer, toClient := newFlow(), newFlow()
	select {
	case p.conns <- &conn{in: toServer, out: toClient, at: p.at}:
		return &conn{in: toClient, out: toServer, at: p.at}, nil
	case <-p.closed.Done():
		return nil, fmt.Errorf("dial %s: %w", address, unix.ECONNREFUSED)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

func (p *port) Addr() net.Addr { return net.TCPAddrFromAddrPort(p.at) }

func (p *port) Close() error {
	ports.Lock()
	defer ports.Unlock()
	if ports.of[p.at.String()] == p {
		delete(ports.of, p.at.String())
	}
	p.close()
	return nil
}

// flow is one direction of a connection. Its buffer is unlimited.
type flow struct {
	mu      sync.Mutex
	changed *sync.Cond
	data    []byte
	err     error // after the data: io.EOF if the sender closed the connection, net.ErrClosed if the receiver did
	until   time.Time
}

func newFlow() *flow {
	f := &flow{}
	f.changed = sync.NewCond(&f.mu)
	return f
}

func (f *flow) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	f.changed.Broadcast()
}

// conn is one end of a connection.
type conn struct {
	in, out *flow
	at      netip.AddrPort // the port
}

func (c *conn) Read(b []byte) (int, error) {
	f := c.in
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		switch {
		case !f.until.IsZero() && !time.Now().Before(f.until):
			return 0, os.ErrDeadlineExceeded
		case len(f.data) > 0:
			n := copy(b, f.data)
			f.data = f.data[n:]
			return n, nil
		case f.err != nil:
			return 0, f.err
		}
		f.changed.Wait()
	}
}

// Write implements net.Conn. Data is discarded once the other end has closed.
func (c *conn) Write(b []byte) (n int, err error) {
	c.out.change(func() {
		if c.out.err == nil {
			c.out.data = append(c.out.data, b...)
		} else if errors.Is(c.out.err, io.EOF) {
			err = net.ErrClosed
		}
	})
	return len(b), err
}

func (c *conn) Close() error {
	c.in.change(func() {
		c.in.data = nil
		c.in.err = net.ErrClosed
	})
	c.out.change(func() {
		if c.out.err == nil {
			c.out.err = io.EOF
		}
	})
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.at) }

func (c *conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.until = t })
	if !t.IsZero() {
		time.AfterFunc(time.Until(t), func() { c.in.change(func() {}) })
	}
	return nil
}

// SetWriteDeadline implements net.Conn. Write never waits.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
