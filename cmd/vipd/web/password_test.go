package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestOpenPageResistsDNSRebinding(t *testing.T) {
	handler := newGuard(Options{Open: true}, nil).protect(func(http.ResponseWriter, *http.Request) {})
	for host, want := range map[string]int{"127.0.0.1:7948": 200, "[::1]:7948": 200, "rebound.example:7948": 403} {
		w := httptest.NewRecorder()
		handler(w, httptest.NewRequest(http.MethodGet, "http://"+host+"/", nil))
		if w.Code != want {
			t.Errorf("Host %s: got status %d, want %d", host, w.Code, want)
		}
	}
}

func TestPassword(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name     string
		o        Options
		password string
		want     int
	}{
		{"open", Options{Open: true}, "", 200},
		{"no password is configured", Options{}, "", 403},
		{"a password is sent, but none is configured", Options{}, "sesame", 403},
		{"no password is sent", Options{Password: string(hash)}, "", 401},
		{"wrong password", Options{Password: string(hash)}, "simsim", 401},
		{"correct password", Options{Password: string(hash)}, "sesame", 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newGuard(c.o, nil).protect(func(http.ResponseWriter, *http.Request) {})
			for range 2 { // The second request finds the password in the cache.
				w := httptest.NewRecorder()
				r := httptest.NewRequest(http.MethodGet, "http://localhost:7948/", nil)
				if c.password != "" {
					r.SetBasicAuth("anybody", c.password)
				}
				h(w, r)
				if w.Code != c.want {
					t.Errorf("got status %d, want %d", w.Code, c.want)
				}
			}
		})
	}
}

func TestEveryPageNeedsThePassword(t *testing.T) {
	h := routes(nil, newGuard(Options{Password: "a hash"}, nil))
	for _, path := range []string{"/", "/content", "/event/1", "/metrics"} {
		if got := get(h, path); got != http.StatusUnauthorized {
			t.Errorf("%s without a password: got status %d", path, got)
		}
	}
}

// A client that sends a guess and disconnects leaves nothing behind in the queue for bcrypt.
func TestGuessOfClosedConnectionIsDropped(t *testing.T) {
	g := newGuard(Options{Password: "a hash"}, nil)
	g.hashing <- struct{}{} // Another guess is being checked.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	r.SetBasicAuth("", "guess")
	if g.hasPassword(r) {
		t.Error("the guess was accepted")
	}
}
