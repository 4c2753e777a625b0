package check

import (
	"context"
	"net"
)

// tcpRunner checks that address accepts a TCP connection.
func tcpRunner(address string) runFunc {
	return func(ctx context.Context) outcome {
		var d net.Dialer
		conn, err := d.DialContext(ctx, "tcp", address)
		if err != nil {
			return failed(err)
		}
		conn.Close()
		return outcome{OK: true}
	}
}
