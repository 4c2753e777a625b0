package check

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
)

// ConnectFunc opens a TCP connection to host:port.
type ConnectFunc func(ctx context.Context, address string) (net.Conn, error)

// tcpRunner checks that address accepts a TCP connection.
func tcpRunner(connect ConnectFunc, address string) runFunc {
	return func(ctx context.Context) outcome {
		conn, err := connect(ctx, address)
		if err != nil {
			return failed(err)
		}
		conn.Close()
		return outcome{OK: true}
	}
}

// lastDialed is the address to which a check last tried to connect. It is safe for concurrent use.
type lastDialed struct{ address atomic.Pointer[netip.Addr] }

// follow returns a ConnectFunc that updates the address.
func (l *lastDialed) follow(connect ConnectFunc) ConnectFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := connect(ctx, address)
		var remote net.Addr
		if failure, ok := errors.AsType[*net.OpError](err); ok {
			remote = failure.Addr
		} else if err == nil {
			remote = conn.RemoteAddr()
		}
		if tcp, ok := remote.(*net.TCPAddr); ok {
			l.address.Store(new(tcp.AddrPort().Addr().Unmap().WithZone("")))
		}
		return conn, err
	}
}

func (l *lastDialed) get() netip.Addr { return *cmp.Or(l.address.Load(), new(netip.Addr)) }
