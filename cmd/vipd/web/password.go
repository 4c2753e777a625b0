package web

import (
	"crypto/sha256"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"

	"golang.org/x/crypto/bcrypt"

	"vipd/cluster/platform"
)

// guard protects the page and the metrics with HTTP basic authentication. It accepts any user name.
type guard struct {
	open bool   // no password is required
	hash []byte // bcrypt; empty if no password is configured

	// verified is the SHA-256 of the correct password, once it has been presented. Clients that know the password
	// then neither pay for bcrypt nor queue behind wrong guesses.
	verified atomic.Pointer[[sha256.Size]byte]
	// hashing is a semaphore that limits guessing to one CPU.
	hashing    chan struct{}
	rejections *platform.RejectionLog
}

var errWrongPassword = errors.New("wrong password")

func newGuard(o Options, rejections *platform.RejectionLog) *guard {
	return &guard{open: o.Open, hash: []byte(o.Password), hashing: make(chan struct{}, 1), rejections: rejections}
}

// protect returns a handler that calls next only for authorized clients.
func (g *guard) protect(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case g.open && !isLocalName(r.Host):
			http.Error(w, "Without a password, this page is served only under an IP address or localhost. "+
				"Set `password` in the `http` section of the node file.", http.StatusForbidden)
		case g.open || g.hasPassword(r):
			next(w, r)
		case len(g.hash) == 0:
			http.Error(w, "Without a password, other hosts can see only /healthz and /holds/GROUP. "+
				"Set `password` and `certificate` in the `http` section of the node file.", http.StatusForbidden)
		default:
			w.Header().Set("WWW-Authenticate", `Basic realm="vipd", charset="UTF-8"`)
			http.Error(w, "This page requires the password from the node file's `http` section.", http.StatusUnauthorized)
		}
	}
}

// hasPassword reports whether a request carries the correct password.
func (g *guard) hasPassword(r *http.Request) bool {
	_, password, _ := r.BasicAuth()
	if password == "" || len(g.hash) == 0 {
		return false
	}
	sum := sha256.Sum256([]byte(password))
	if verified := g.verified.Load(); verified != nil && *verified == sum {
		return true
	}
	select {
	case g.hashing <- struct{}{}:
		defer func() { <-g.hashing }()
	case <-r.Context().Done():
		return false // Otherwise the guesses of closed connections would pile up without limit.
	}
	if bcrypt.CompareHashAndPassword(g.hash, []byte(password)) != nil {
		source, _, _ := net.SplitHostPort(r.RemoteAddr)
		g.rejections.Add(source, errWrongPassword)
		return false
	}
	g.verified.Store(&sum)
	return true
}

// isLocalName reports whether a Host header is safe from DNS rebinding, in which a web site points its own name at
// 127.0.0.1 to read local pages through the visitor's browser.
func isLocalName(hostHeader string) bool {
	host := (&url.URL{Host: hostHeader}).Hostname()
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || host == ""
}
