package check

import (
	"context"
	"net"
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
