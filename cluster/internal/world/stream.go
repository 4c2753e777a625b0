package world

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"vipd/cluster/platform"
)

// The initial retransmission timeout, and the one at which a connection fails. Linux would keep trying for 15 minutes.
const (
	firstRetransmission = 200 * time.Millisecond
	lastRetransmission  = time.Minute
)

// stream is one end of a TCP connection. Data arrive completely and in order, regardless of interruptions, or the
// connection fails. The world's mu guards it.
type stream struct {
	id            int
	owner         *process
	local, remote netip.AddrPort
	peer          *stream
	changed       *sync.Cond
	in            []byte // received data that has not been read yet
	err           error  // returned once in is empty; nil while the connection works
	closed        bool
	forgotten     bool // the host was turned off, so its kernel no longer knows the connection
	readUntil     time.Time
	writeUntil    time.Time
	timer         *time.Timer // for readUntil
	out           [][]byte    // segments in transit; nil is the end of the stream
	sending       bool
	dialed        bool // platform.SendTimeout applies
}

// pair returns the two ends of a new connection that process a has dialed.
func (n *network) pair(a *process, at netip.AddrPort, b *process, to netip.AddrPort) (here, there *stream) {
	mu := &n.world.mu
	here = &stream{owner: a, local: at, remote: to, changed: sync.NewCond(mu), dialed: true}
	there = &stream{owner: b, local: to, remote: at, changed: sync.NewCond(mu)}
	here.peer = there
	there.peer = here
	for _, s := range []*stream{here, there} {
		n.lastStream++
		s.id = n.lastStream
		n.streams[s.id] = s
	}
	return here, there
}

// Read implements net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		switch {
		case s.closed:
			return 0, net.ErrClosed
		case s.owner.stopped:
		case !s.readUntil.IsZero() && !time.Now().Before(s.readUntil):
			return 0, os.ErrDeadlineExceeded
		case len(s.in) > 0:
			n := copy(b, s.in)
			s.in = s.in[n:]
			return n, nil
		case s.err != nil:
			return 0, s.err
		}
		s.changed.Wait()
	}
}

// Write implements net.Conn. It never waits, because the buffer is unlimited.
func (s *stream) Write(b []byte) (int, error) {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case s.closed:
		return 0, net.ErrClosed
	case s.err != nil:
		return 0, syscall.EPIPE
	case !s.writeUntil.IsZero() && !time.Now().Before(s.writeUntil):
		return 0, os.ErrDeadlineExceeded
	}
	segment := bytes.Clone(b)
	s.owner.act(func() { s.put(segment) })
	return len(b), nil
}

// put queues a segment for sending. A nil segment is a FIN.
func (s *stream) put(segment []byte) {
	s.out = append(s.out, segment)
	if !s.sending {
		s.sending = true
		s.transmit(firstRetransmission)
	}
}

// transmit sends all waiting segments. If they are lost, it retransmits them after timeout, which doubles each time.
func (s *stream) transmit(timeout time.Duration) {
	w := s.owner.host.world
	delay, ok := w.network.roundTrip(s.local.Addr(), s.remote.Addr())
	waited := timeout - firstRetransmission // the sum of all earlier timeouts
	switch {
	case s.forgotten:
	case ok && s.peer.forgotten:
		s.fail(syscall.ECONNRESET) // the peer's kernel does not know the connection
	case ok:
		n := len(s.out)
		w.after(delay/2, func() { s.arrive(n) })
	case s.dialed && waited+timeout > platform.SendTimeout:
		w.after(platform.SendTimeout-waited, func() { s.fail(syscall.ETIMEDOUT) })
	case timeout > lastRetransmission:
		s.fail(syscall.ETIMEDOUT)
	default:
		w.after(timeout, func() { s.transmit(2 * timeout) })
	}
}

// arrive delivers the first n segments to the peer.
func (s *stream) arrive(n int) {
	for _, segment := range s.out[:n] {
		if segment == nil {
			s.peer.fail(io.EOF)
		}
		s.peer.in = append(s.peer.in, segment...)
	}
	s.out = s.out[n:]
	s.sending = len(s.out) > 0
	s.peer.changed.Broadcast()
	if s.sending {
		s.transmit(firstRetransmission)
	}
}

func (s *stream) fail(err error) {
	if s.err == nil {
		s.err = err
	}
	s.changed.Broadcast()
}

// Close implements net.Conn.
func (s *stream) Close() error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.owner.act(func() { s.put(nil) })
	s.end()
	return nil
}

// close closes the stream on behalf of the kernel, for example when its process has died.
func (s *stream) close() {
	if !s.closed {
		s.put(nil)
		s.end()
	}
}

// forget ends the stream without notifying the peer.
func (s *stream) forget() {
	s.forgotten = true
	s.end()
}

func (s *stream) end() {
	s.closed = true
	delete(s.owner.host.world.network.streams, s.id)
	if s.timer != nil {
		s.timer.Stop()
	}
	s.changed.Broadcast()
}

// LocalAddr implements net.Conn.
func (s *stream) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(s.local) }

// RemoteAddr implements net.Conn.
func (s *stream) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(s.remote) }

// SetDeadline implements net.Conn.
func (s *stream) SetDeadline(t time.Time) error {
	_ = s.SetWriteDeadline(t)
	return s.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (s *stream) SetReadDeadline(t time.Time) error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.readUntil = t
	if !t.IsZero() {
		s.timer = w.after(max(0, time.Until(t)), s.changed.Broadcast)
	}
	return nil
}

// SetWriteDeadline implements net.Conn.
func (s *stream) SetWriteDeadline(t time.Time) error {
	w := s.owner.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	s.writeUntil = t
	return nil
}
