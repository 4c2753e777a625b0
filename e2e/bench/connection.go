package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"vipd/e2e/lab"
)

const (
	echoPort = 7000
	// crowdPort takes the additional connections of a fault with a crowd.
	crowdPort = 7001
)

// A fate is what happened to a TCP connection that was open and idle during a trial.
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

// serveEcho echoes on all connections until ctx is done. It accepts new ones until then, or until the listener is closed.
func serveEcho(ctx context.Context, listener net.Listener) {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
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

// waitingClients are TCP connections to the VIP that only wait for data, without keepalives.
type waitingClients struct {
	conns   []net.Conn // The first leads to the echo server.
	crowd   net.Listener
	readers sync.WaitGroup

	mu       sync.Mutex
	told     int
	lastTold time.Time
}

// connectClients opens a connection to the holder's echo server, and crowd further connections to the holder. The caller
// must close the result.
func connectClients(ctx context.Context, client *lab.Host, holder *machine, crowd int) (*waitingClients, error) {
	// An earlier trial may have left a wrong ARP entry behind.
	if err := describeFailure(client.Command(ctx, "ip", "neigh", "flush", "all").CombinedOutput()); err != nil {
		return nil, err
	}
	w := &waitingClients{}
	err := w.dial(ctx, client, echoPort, 1)
	if err == nil && crowd > 0 {
		w.crowd, err = listenForCrowd(ctx, holder.Host, crowd)
	}
	if err == nil {
		err = w.dial(ctx, client, crowdPort, crowd)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

// listenForCrowd opens a socket whose backlog holds all connections, so that their server ends need no file descriptors.
func listenForCrowd(ctx context.Context, h *lab.Host, crowd int) (listener net.Listener, err error) {
	err = h.Do(func() error {
		if err := os.WriteFile("/proc/sys/net/core/somaxconn", []byte(strconv.Itoa(2*crowd)), 0); err != nil {
			return err
		}
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp4", fmt.Sprintf(":%d", crowdPort))
		if err != nil {
			return err
		}
		// Go has chosen the backlog by the limit of another namespace.
		raw, err := listener.(*net.TCPListener).SyscallConn()
		if err != nil {
			return err
		}
		var listenErr error
		return errors.Join(raw.Control(func(fd uintptr) { listenErr = syscall.Listen(int(fd), 2*crowd) }), listenErr)
	})
	return listener, err
}

func (w *waitingClients) dial(ctx context.Context, client *lab.Host, port uint16, count int) error {
	dialer := net.Dialer{Timeout: 5 * time.Second, KeepAlive: -1}
	return client.Do(func() error {
		for range count {
			conn, err := dialer.DialContext(ctx, "tcp4", netip.AddrPortFrom(vip, port).String())
			if err != nil {
				return err
			}
			w.conns = append(w.conns, conn)
			w.readers.Go(func() { w.wait(conn) })
		}
		return nil
	})
}

// wait reads until the connection ends or its deadline passes.
func (w *waitingClients) wait(conn net.Conn) {
	if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told++
	w.lastTold = now
}

// fate ends the wait, and finds out what happened to the connections. If all were reset, it also returns when the last
// one was. It writes only after it has read, because a write provokes a reset that a waiting client would never receive.
func (w *waitingClients) fate() (fate, time.Time) {
	deadline := time.Now().Add(50*time.Millisecond + time.Duration(len(w.conns))*200*time.Microsecond)
	for _, conn := range w.conns {
		_ = conn.SetReadDeadline(deadline) // fails only for a closed connection
	}
	w.readers.Wait()
	if w.told == len(w.conns) {
		return reset, w.lastTold
	}
	echo := w.conns[0]
	_ = echo.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := echo.Write([]byte{0}); err != nil {
		return hung, time.Time{}
	}
	if _, err := echo.Read(make([]byte, 1)); err != nil {
		return hung, time.Time{}
	}
	return survived, time.Time{}
}

func (w *waitingClients) close() {
	for _, conn := range w.conns {
		_ = conn.(*net.TCPConn).SetLinger(0) // A reset leaves nothing behind for the next trial.
		conn.Close()
	}
	w.readers.Wait()
	if w.crowd != nil {
		w.crowd.Close()
	}
}
