package trust

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/platform"
)

func TestGarbageIsRefused(t *testing.T) {
	c := credentials(t, "c1", "a", NewSecret())
	addr := startEcho(t, c)
	for _, garbage := range []string{
		"GET / HTTP/1.0\r\n\r\n", "\x16\x03\x01\xff\xff", "\x00", string(make([]byte, 100_000)),
	} {
		raw, err := net.Dial("tcp", addr)
		check(t, err)
		io.WriteString(raw, garbage)
		_ = raw.(*net.TCPConn).CloseWrite() // fails if it was refused already
		requireCloses(t, raw)
		raw.Close()
	}
	requireServes(t, c, addr)
}

// Idle unauthenticated connections beyond the limit displace each other, and do not lock nodes out.
func TestIdleConnectionsDoNotBlockNodes(t *testing.T) {
	t.Parallel()
	c := credentials(t, "c1", "a", NewSecret())
	addr := startEcho(t, c)
	var strangers []net.Conn
	for i := range maxHandshakes + 20 {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(2+i%4))}}
		raw, err := dialer.Dial("tcp", addr)
		check(t, err)
		defer raw.Close()
		strangers = append(strangers, raw)
	}
	start := time.Now()
	requireServes(t, c, addr)
	t.Logf("served in %v with %d strangers waiting", time.Since(start), len(strangers))
	for _, raw := range strangers {
		requireCloses(t, raw) // The newer ones are closed by the handshake timeout.
	}
}

// One host opens connections as fast as possible. Nodes on other hosts can still connect, even if their handshakes take
// long.
func TestFloodOfOneHostLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	c := credentials(t, "c1", "a", NewSecret())
	addr := startEcho(t, c)
	flooder := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	for done := false; !done; {
		began := time.Now()
		slow, err := net.Dial("tcp", addr)
		check(t, err)
		defer slow.Close()
		for range 4 * maxHandshakes {
			raw, err := flooder.Dial("tcp", addr)
			check(t, err)
			defer raw.Close()
		}
		requireServes(t, c, addr)
		client := tls.Client(slow, c.ClientConfig("", rpcProto))
		err = client.HandshakeContext(t.Context())
		if err != nil && time.Since(began) < handshakeTimeout {
			t.Fatalf("a handshake that began before the flood was displaced: %v", err)
		}
		done = err == nil // Otherwise this machine was too slow for the handshake timeout.
	}
}

// A source that keeps failing is dropped before its handshake, and is logged once with its address.
// A handshake is charged when it begins, so a source gains nothing by starting many at once. It cannot choose an
// expensive curve either.
func TestHandshakesAreChargedAtOnce(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	m := NewMux(inner, credentials(t, "c1", "a", NewSecret()), slog.New(slog.DiscardHandler), rpcProto)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{rpcProto}}

	expensive := config.Clone()
	expensive.CurvePreferences = []tls.CurveID{tls.CurveP521, tls.CurveP384, tls.CurveP256}
	if conn, err := tls.Dial("tcp", inner.Addr().String(), expensive); err == nil {
		conn.Close()
		t.Error("the server accepts a NIST curve")
	}

	began := time.Now()
	var conns []net.Conn
	for range maxHandshakes {
		conn, err := net.Dial("tcp", inner.Addr().String())
		check(t, err)
		defer conn.Close()
		conns = append(conns, conn)
	}
	// The server accepts in order, so it has decided on all connections when the last one has a result.
	answered := 0
	var allowed int
	for i, conn := range slices.Backward(conns) {
		if tls.Client(conn, config).HandshakeContext(ctx) == nil {
			answered++
		}
		if i == len(conns)-1 {
			allowed = int(failureRate * (2 + time.Since(began).Seconds()))
		}
	}
	if answered > allowed {
		t.Errorf("the server ran %d handshakes for one source, want at most %d", answered, allowed)
	}
	cancel()
	check(t, <-done)
}

func TestFailingSourceIsThrottledAndLogged(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var log bytes.Buffer
	m := NewMux(inner, credentials(t, "c1", "a", NewSecret()), slog.New(slog.NewTextHandler(&log, nil)), rpcProto)
	m.failures = platform.NewRateLimiter(0.5) // a burst of one
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()

	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{rpcProto}}
	for handshakes := 0; ; handshakes++ {
		conn, err := tls.Dial("tcp", inner.Addr().String(), config)
		if err != nil {
			break // The server hung up without responding.
		}
		requireCloses(t, conn)
		conn.Close()
		if handshakes == 100 {
			t.Fatal("the server still responds after 100 failed handshakes")
		}
	}
	cancel()
	check(t, <-done)
	diff(t, "log lines with the source", 1, strings.Count(log.String(), "from=127.0.0.1"))
}

// A removed witness still passes the handshake, but it cannot do so at will.
func TestRemovedWitnessIsThrottled(t *testing.T) {
	secret := NewSecret()
	host := credentials(t, "c1", "a", secret)
	host.SetRevocationCheck(func(string, uint64) bool { return true })
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	m := NewMux(inner, host, slog.New(slog.DiscardHandler), rpcProto)
	m.failures = platform.NewRateLimiter(0.5) // a burst of one
	check(t, m.Listener(rpcProto).Close())    // so that the Mux closes each connection after its handshake
	runMux(t, m)

	witness := witnessCredentials(t, "c1", "w", secret, 1)
	for range 100 {
		conn, err := witness.Dial(deadline(t), inner.Addr().String(), "a", rpcProto)
		if err != nil {
			return
		}
		requireCloses(t, conn)
		conn.Close()
	}
	t.Fatal("the server still responds after 100 handshakes")
}

func TestSlowHandshakeTimesOut(t *testing.T) {
	t.Parallel()
	c := credentials(t, "c1", "a", NewSecret())
	raw, err := net.Dial("tcp", startEcho(t, c))
	check(t, err)
	defer raw.Close()
	io.WriteString(raw, "\x16\x03\x01\x02\x00\x01")
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	start := time.Now()
	for time.Since(start) < testTimeout {
		<-tick.C
		if _, err := raw.Write([]byte{0}); err != nil {
			return
		}
	}
	t.Fatal("the connection stays open")
}

func TestStalledProtocolDoesNotBlockOthers(t *testing.T) {
	c := credentials(t, "c1", "a", NewSecret())
	m := startMux(t, c)
	addr := m.inner.Addr().String()
	for range 20 {
		conn, err := c.Dial(deadline(t), addr, "", raftProto)
		check(t, err)
		defer conn.Close()
	}
	dialed, err := c.Dial(deadline(t), addr, "", rpcProto)
	check(t, err)
	defer dialed.Close()
	accepted, err := m.Listener(rpcProto).Accept()
	check(t, err)
	check(t, accepted.Close())
}

func TestListenerClose(t *testing.T) {
	c := credentials(t, "c1", "a", NewSecret())
	m := startMux(t, c)
	addr := m.inner.Addr().String()
	raft := m.Listener(raftProto)
	rpc := m.Listener(rpcProto)
	diff(t, "address", addr, raft.Addr().String())

	waiting := make(chan error, 1)
	go func() {
		_, err := raft.Accept()
		waiting <- err
	}()
	check(t, raft.Close())
	check(t, raft.Close())
	if err := <-waiting; !errors.Is(err, net.ErrClosed) {
		t.Fatalf("Accept returned %v", err)
	}

	conn, err := c.Dial(deadline(t), addr, "", raftProto)
	check(t, err)
	requireCloses(t, conn)
	check(t, conn.Close())

	conn, err = c.Dial(deadline(t), addr, "", rpcProto)
	check(t, err)
	defer conn.Close()
	accepted, err := rpc.Accept()
	check(t, err)
	check(t, accepted.Close())
}

// When a listener is closed, its waiting connections are closed as well.
func TestListenerCloseClosesWaitingConnections(t *testing.T) {
	c := credentials(t, "c1", "a", NewSecret())
	m := startMux(t, c)
	conn, err := c.Dial(deadline(t), m.inner.Addr().String(), "", raftProto)
	check(t, err)
	defer conn.Close()
	check(t, m.Listener(raftProto).Close())
	requireCloses(t, conn)
}

func TestRunEndsWithItsContext(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	c := credentials(t, "c1", "a", NewSecret())
	m := NewMux(inner, c, slog.New(slog.DiscardHandler), raftProto)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	silent, err := net.Dial("tcp", inner.Addr().String())
	check(t, err)
	defer silent.Close()
	kept, err := c.Dial(deadline(t), inner.Addr().String(), "", raftProto)
	check(t, err)
	defer kept.Close()
	accepted, err := m.Listener(raftProto).Accept()
	check(t, err)
	defer accepted.Close()

	cancel()
	check(t, <-done)
	if _, err := m.Listener(raftProto).Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept returned %v", err)
	}
	requireCloses(t, silent)
	// Accepted connections belong to the caller.
	check(t, accepted.SetDeadline(time.Now().Add(testTimeout)))
	go io.WriteString(kept, "x")
	if _, err := accepted.Read(make([]byte, 1)); err != nil {
		t.Errorf("accepted connection: %v", err)
	}
}

func TestRunReportsAPortThatFails(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	m := NewMux(inner, credentials(t, "c1", "a", NewSecret()), slog.New(slog.DiscardHandler), raftProto)
	check(t, inner.Close())
	if err := m.Run(t.Context()); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("got %v", err)
	}
}

// net/http can use a listener for its server and Dial for its client. The handler knows the peer.
func TestHTTP(t *testing.T) {
	secret := NewSecret()
	m := startMux(t, credentials(t, "c1", "server", secret))
	type peerKey struct{}
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Context().Value(peerKey{}))
		}),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, peerKey{}, c.(*Conn).Peer())
		},
	}
	go server.Serve(m.Listener(rpcProto))
	defer server.Close()
	caller := credentials(t, "c1", "caller", secret)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return caller.Dial(ctx, addr, "server", rpcProto)
	}}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: testTimeout}
	for range 2 {
		resp, err := client.Get("http://" + m.inner.Addr().String() + "/")
		check(t, err)
		b, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		check(t, err)
		diff(t, "answer", "caller", string(b))
	}
}
