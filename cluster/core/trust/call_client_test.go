package trust

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A witness answers calls, and can forge the addresses of nodes. Neither may let it choose what a host requests.
func TestPeerCannotChooseTheURL(t *testing.T) {
	local := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the client has followed a redirect")
	}))
	defer local.Close()
	secret := NewSecret()
	mux := startMux(t, credentials(t, "cluster", "a", secret))
	server := &http.Server{ReadTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		diff(t, "path", "/echo", r.URL.Path)
		http.Redirect(w, r, local.URL, http.StatusTemporaryRedirect)
	})}
	go server.Serve(mux.Listener(CallProtocol))
	defer server.Close()

	calls := NewCallClient(credentials(t, "cluster", "b", secret), "a")
	defer calls.Close()
	address := mux.inner.Addr().String()
	for _, forged := range []string{address, address + "/rotate#"} {
		if calls.Call(deadline(t), forged, "echo", struct{}{}, nil) == nil {
			t.Errorf("the call to %s has succeeded", forged)
		}
	}
}

// The kernel of a hung peer accepts connections, but no handshake ever ends. Repeated calls must not pile up sockets.
func TestCallsToAHungPeerLeaveNoConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int32
		calls := newCallClient(func(ctx context.Context, _ string) (*Conn, error) {
			open.Add(1)
			defer open.Add(-1)
			<-ctx.Done()
			return nil, ctx.Err()
		})
		defer calls.Close()

		for range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if calls.Call(ctx, "192.0.2.1:7957", "echo", struct{}{}, nil) == nil {
				t.Error("the call has succeeded")
			}
			cancel()
		}
		time.Sleep(handshakeTimeout) // in virtual time
		diff(t, "open connections", int32(0), open.Load())
	})
}
