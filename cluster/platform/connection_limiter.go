package platform

import (
	"errors"
	"net"
	"slices"
	"sync"
)

var errDisplaced = errors.New("too many connections")

// ConnectionLimiter limits the number of connections to one listener. When the limit is reached, a new connection
// displaces the oldest one from the source that has the most, so one source cannot lock out the others. It is safe for
// concurrent use.
type ConnectionLimiter struct {
	limit      int
	rejections *RejectionLog

	mu    sync.Mutex
	conns []*countedConn // oldest first
}

type countedConn struct {
	net.Conn
	source string
}

// NewConnectionLimiter returns a limiter that allows limit connections and logs those that it displaces.
func NewConnectionLimiter(limit int, rejections *RejectionLog) *ConnectionLimiter {
	return &ConnectionLimiter{limit: limit, rejections: rejections}
}

// Add counts a connection, and closes another one if there are too many. Call release when the connection should no
// longer count; it may be called more than once.
func (l *ConnectionLimiter) Add(conn net.Conn) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) >= l.limit {
		l.displaceOne()
	}
	counted := &countedConn{Conn: conn, source: HostOf(conn.RemoteAddr())}
	l.conns = append(l.conns, counted)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conns = slices.DeleteFunc(l.conns, func(other *countedConn) bool { return other == counted })
	}
}

// Wrap returns a listener whose connections count against the limit until they are closed.
func (l *ConnectionLimiter) Wrap(inner net.Listener) net.Listener {
	return limitedListener{Listener: inner, limiter: l}
}

// displaceOne closes the oldest connection of the source that has the most. The caller must hold l.mu.
func (l *ConnectionLimiter) displaceOne() {
	count := map[string]int{}
	for _, conn := range l.conns {
		count[conn.source]++
	}
	victim := 0
	for i, conn := range l.conns {
		if count[conn.source] > count[l.conns[victim].source] {
			victim = i
		}
	}
	l.conns[victim].Close()
	l.rejections.Add(l.conns[victim].source, errDisplaced)
	l.conns = slices.Delete(l.conns, victim, victim+1)
}

type limitedListener struct {
	net.Listener
	limiter *ConnectionLimiter
}

func (l limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &releasingConn{Conn: conn, release: l.limiter.Add(conn)}, nil
}

type releasingConn struct {
	net.Conn
	release func()
}

func (c *releasingConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// HostOf returns an address without its port, if it has one.
func HostOf(address net.Addr) string {
	host, _, err := net.SplitHostPort(address.String())
	if err != nil {
		return address.String()
	}
	return host
}
