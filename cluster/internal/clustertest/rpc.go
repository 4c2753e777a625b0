package clustertest

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"

	"vipd/cluster/core/trust"
)

// Callee serves calls over TLS as node b until the test ends, and returns its address.
func Callee(t testing.TB, secret trust.Secret, handler http.Handler) (address string) {
	t.Helper()
	credentials, err := trust.NewCredentials(dial, "test", "b", secret)
	Check(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	Check(t, err)
	mux := trust.NewMux(l, credentials, Quiet(), trust.RaftProtocol, trust.CallProtocol)
	server := &http.Server{Handler: handler, ConnContext: trust.WithPeer}
	Runs(t, mux.Run)
	served := make(chan error, 1)
	go func() { served <- server.Serve(mux.Listener(trust.CallProtocol)) }()
	t.Cleanup(func() {
		Check(t, server.Close())
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			t.Errorf("serve calls: %v", err)
		}
	})
	return l.Addr().String()
}

// CallerOf returns a client that makes calls as node a.
func CallerOf(t testing.TB, secret trust.Secret) *trust.CallClient {
	t.Helper()
	credentials, err := trust.NewCredentials(dial, "test", "a", secret)
	Check(t, err)
	c := trust.NewCallClient(credentials, "")
	t.Cleanup(c.Close)
	return c
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
