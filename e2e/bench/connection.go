package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"vipd/e2e/lab"
)

const echoPort = 7000

// fate is what happened to a TCP connection that was open and idle during a trial.
type fate string

const (
	// survived means that the connection still carries data.
	survived fate = "survives"
	// reset means that the waiting client was told that the connection is gone, and can reconnect.
	reset fate = "reset"
	// hung means that the connection is dead, but a client that only waits for data does not know.
	hung fate = "hangs"
)

// listenEcho opens the echo server's socket on a host. The server is not one of the machine's processes, so faults
// that hit the product leave it running, like the service behind a real VIP.
func listenEcho(h *lab.Host) (listener net.Listener, err error) {
	err = h.Do(func() error {
		config := net.ListenConfig{KeepAlive: -1}
		listener, err = config.Listen(context.Background(), "tcp4", fmt.Sprintf(":%d", echoPort))
		return err
	})
	return listener, err
}

// serveEcho echoes on all connections until ctx is done, and then closes the listener.
func serveEcho(ctx context.Context, listener net.Listener) {
	context.AfterFunc(ctx, func() { listener.Close() })
	var handlers sync.WaitGroup
	defer handlers.Wait()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		handlers.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			_, _ = io.Copy(conn, conn) // Broken connections are the subject of the measurement.
		})
	}
}

// dialVIP connects from the client to the holder's echo server, without TCP keepalives.
func dialVIP(ctx context.Context, client *lab.Host) (conn net.Conn, err error) {
	// An earlier trial may have left a wrong ARP entry behind.
	if err := describeFailure(client.Command(ctx, "ip", "neigh", "flush", "all").CombinedOutput()); err != nil {
		return nil, err
	}
	err = client.Do(func() error {
		dialer := net.Dialer{Timeout: 5 * time.Second, KeepAlive: -1}
		conn, err = dialer.DialContext(ctx, "tcp4", netip.AddrPortFrom(vip, echoPort).String())
		return err
	})
	return conn, err
}

// fateOf finds out what happened to a connection. It reads before it writes, because a write provokes a reset that a
// waiting client would never have received.
func fateOf(conn net.Conn) fate {
	read := func(timeout time.Duration) error {
		if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		_, err := conn.Read(make([]byte, 1))
		return err
	}
	if err := read(50 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		return reset
	}
	if _, err := conn.Write([]byte{0}); err != nil || read(2*time.Second) != nil {
		return hung
	}
	return survived
}
