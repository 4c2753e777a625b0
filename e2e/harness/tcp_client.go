package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"vipd/e2e/lab"
)

const (
	// connectInterval is how often a TCPClient connects to each address.
	connectInterval = 20 * time.Millisecond
	// connectTimeout is shorter than TCP's first retransmission timeout, so every lost SYN counts as a failure.
	connectTimeout = 200 * time.Millisecond
)

// lastPort is the port of the latest TCPClient's servers. Each client has its own, so that several can run at once.
var lastPort atomic.Uint32

// TCPClient connects to addresses again and again from the lab's client. Unlike a probe, it uses that host's kernel, with
// an ordinary neighbour cache, as the clients of a real service do.
//
// Only the kernels take part in a handshake, so a busy machine cannot make a connection fail.
type TCPClient struct {
	stop      context.CancelFunc
	listeners []net.Listener
	running   sync.WaitGroup

	mu       sync.Mutex
	attempts map[netip.Addr][]connectAttempt // the finished ones, in the order in which they began
	err      error
}

type connectAttempt struct {
	addr      netip.Addr
	began     time.Time
	socket    int
	succeeded bool
}

// StartTCPClient starts a server on every current host, and a client that connects to addrs. The caller must stop it.
func (c *Cluster) StartTCPClient(addrs ...netip.Addr) (*TCPClient, error) {
	ctx, stop := context.WithCancel(context.Background())
	client := &TCPClient{stop: stop, attempts: map[netip.Addr][]connectAttempt{}}
	port := 20000 + int(lastPort.Add(1))
	for _, host := range c.Lab.Hosts {
		if err := client.serve(host, port); err != nil {
			return nil, errors.Join(fmt.Errorf("start a TCP server on %s: %w", host, err), client.Stop())
		}
	}
	client.running.Go(func() {
		err := c.Lab.Client.Do(func() error { return client.run(ctx, addrs, port) })
		client.mu.Lock()
		defer client.mu.Unlock()
		client.err = err
	})
	return client, nil
}

func (c *TCPClient) serve(host *lab.Host, port int) error {
	var listener net.Listener
	err := host.Do(func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprintf(":%d", port))
		return err
	})
	if err != nil {
		return err
	}
	c.listeners = append(c.listeners, listener)
	c.running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	})
	return nil
}

// Stop stops the client and the servers.
func (c *TCPClient) Stop() error {
	c.stop()
	for _, listener := range c.listeners {
		listener.Close()
	}
	c.running.Wait()
	return c.err
}

func (c *TCPClient) run(ctx context.Context, addrs []netip.Addr, port int) error {
	var pending []connectAttempt
	defer func() {
		for _, attempt := range pending {
			unix.Close(attempt.socket)
		}
	}()
	ticker := time.NewTicker(connectInterval)
	defer ticker.Stop()
	for {
		for _, addr := range addrs {
			attempt, err := connect(addr, port)
			if err != nil {
				return err
			}
			pending = append(pending, attempt)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		for len(pending) > 0 && c.finish(pending[0]) {
			pending = pending[1:]
		}
	}
}

// connect begins to connect, and does not wait for the result.
func connect(addr netip.Addr, port int) (connectAttempt, error) {
	family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: addr.As16(), Port: port})
	if addr.Is4() {
		family, to = unix.AF_INET, &unix.SockaddrInet4{Addr: addr.As4(), Port: port}
	}
	socket, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return connectAttempt{}, fmt.Errorf("create a socket: %w", err)
	}
	// Closing the socket sends a reset, so that no connection lingers on either side.
	_ = unix.SetsockoptLinger(socket, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	_ = unix.Connect(socket, to) // finish reads the result
	return connectAttempt{addr: addr, began: time.Now(), socket: socket}, nil
}

// finish records and closes an attempt that has succeeded or timed out. It returns false for any other.
func (c *TCPClient) finish(attempt connectAttempt) bool {
	timedOut := time.Since(attempt.began) > connectTimeout
	_, err := unix.Getpeername(attempt.socket)
	// A host that was added after the client had started has no server, and proves by its reset that it has the address.
	errno, _ := unix.GetsockoptInt(attempt.socket, unix.SOL_SOCKET, unix.SO_ERROR)
	attempt.succeeded = err == nil || unix.Errno(errno) == unix.ECONNREFUSED || unix.Errno(errno) == unix.ECONNRESET
	if !attempt.succeeded && !timedOut {
		return false
	}
	unix.Close(attempt.socket)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts[attempt.addr] = append(c.attempts[attempt.addr], attempt)
	return true
}

// Failures waits until all attempts so far have finished. It returns how many of those that connected to addr after since
// have failed, and the longest time from the first to the last failure in a row.
func (c *TCPClient) Failures(ctx context.Context, addr netip.Addr, since time.Time) (count int, longest time.Duration, err error) {
	var attempts []connectAttempt
	now := time.Now()
	err = Await(ctx, "the TCP client has finished its attempts", func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		attempts = c.attempts[addr]
		if !slices.ContainsFunc(attempts, func(a connectAttempt) bool { return a.began.After(now) }) {
			return errors.Join(errors.New("some are pending"), c.err)
		}
		return nil
	})
	var failingSince time.Time
	for _, attempt := range attempts {
		if attempt.succeeded || attempt.began.Before(since) || attempt.began.After(now) {
			failingSince = time.Time{}
			continue
		}
		if failingSince.IsZero() {
			failingSince = attempt.began
		}
		count++
		longest = max(longest, attempt.began.Sub(failingSince))
	}
	return count, longest, err
}
