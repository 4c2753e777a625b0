package trust

import (
	"net/http"
	"net/http/httptest"
	"testing"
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
