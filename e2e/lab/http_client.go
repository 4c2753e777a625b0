package lab

import (
	"context"
	"net"
	"net/http"
	"time"
)

// HTTPClient returns a client that runs on the host and always connects to address, regardless of the URL.
func (h *Host) HTTPClient(address string, timeout time.Duration) *http.Client {
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		err = h.Do(func() error {
			conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DialContext: dial}}
}
