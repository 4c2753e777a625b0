// Package web is the HTTP listener for monitoring: health checks for load balancers, metrics, and a status page. It
// runs in a separate, unprivileged process and queries the daemon over a read-only socket, so that no request can delay
// a lease renewal.
package web

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/platform"
)

// Options configure the listener. The daemon sends them to the process as JSON.
type Options struct {
	// Socket is the address of the daemon's read-only API socket.
	Socket string `json:"socket"`
	// Open serves the page and the metrics without a password.
	Open bool `json:"open,omitempty"`
	// Password is a bcrypt hash. If it is empty and Open is false, only the health checks are served.
	Password string `json:"password,omitempty"`
	// Certificate and Key are in PEM format. If they are empty, the listener serves plain HTTP.
	Certificate []byte `json:"certificate,omitempty"`
	Key         []byte `json:"key,omitempty"`
}

// Limits that keep one client from blocking the others.
const (
	maxConnections = 256
	maxHeaderBytes = 8 << 10
	readTimeout    = 5 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = time.Minute
)

// listenerFD is the file descriptor of the listening socket, which the process inherits from the daemon.
const listenerFD = 3

// Run is the main function of the listener's process. It reads the Options from input, and serves requests until input
// is closed.
func Run(input io.Reader, stderr io.Writer) error {
	var o Options
	if err := json.NewDecoder(input).Decode(&o); err != nil {
		return fmt.Errorf("read the options: %w; vipd starts this process itself, see `http` in the node file", err)
	}
	listener, err := net.FileListener(os.NewFile(listenerFD, "listener"))
	if err != nil {
		return fmt.Errorf("use the inherited socket: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// A service manager may signal all processes of the service. Load balancers need responses until the daemon has
	// handed over its groups.
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		_, _ = io.Copy(io.Discard, input)
		cancel()
	}()
	return serve(ctx, listener, o, slog.New(slog.NewTextHandler(stderr, nil)))
}

// serve handles requests until ctx is done.
func serve(ctx context.Context, l net.Listener, o Options, log *slog.Logger) error {
	rejections := platform.NewRejectionLog(log, "http")
	l = platform.NewConnectionLimiter(maxConnections, rejections).Wrap(l)
	if len(o.Certificate) > 0 {
		pair, err := tls.X509KeyPair(o.Certificate, o.Key)
		if err != nil {
			return fmt.Errorf("read the certificate of the HTTP listener: %w", err)
		}
		l = tls.NewListener(l, &tls.Config{
			Certificates: []tls.Certificate{pair},
			MinVersion:   tls.VersionTLS12,
			NextProtos:   []string{"http/1.1"},
		})
	}
	daemon := api.NewClient(o.Socket, func(string) {})
	server := &http.Server{
		Handler:        routes(daemon, newGuard(o, rejections)),
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug), // Any client can cause these errors.
		BaseContext:    func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func routes(daemon *api.Client, guard *guard) http.Handler {
	health := newHealthHandler(func(ctx context.Context) (api.Health, error) {
		return api.Call(ctx, daemon, api.HealthRequest{})
	})
	pages := newPageHandler(daemon)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", health.serveNode)
	mux.HandleFunc("GET /holds/{group}", health.serveGroup)
	mux.HandleFunc("GET /metrics", guard.protect(metrics(daemon)))
	mux.HandleFunc("GET /{$}", guard.protect(pages.serveStatus))
	mux.HandleFunc("GET /content", guard.protect(pages.serveContent))
	mux.HandleFunc("GET /event/{seq}", guard.protect(pages.serveEvent))
	mux.HandleFunc("GET /style.css", serveAsset)
	mux.HandleFunc("GET /page.js", serveAsset)
	return withSecurityHeaders(mux)
}

// metrics returns the handler for Prometheus.
func metrics(daemon *api.Client) http.HandlerFunc {
	type scrape struct {
		api.Metrics
		err error
	}
	scrapes := cache[scrape]{fetch: func(ctx context.Context, _ scrape) scrape {
		result, err := api.Call(ctx, daemon, api.MetricsRequest{})
		return scrape{result, err}
	}}
	return func(w http.ResponseWriter, r *http.Request) {
		latest := scrapes.get(r.Context())
		if latest.err != nil {
			http.Error(w, "cannot get the metrics: "+latest.err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		_, _ = w.Write(latest.Text)
	}
}

// contentSecurityPolicy keeps browsers from loading anything from other hosts, and from showing the page in a frame.
const contentSecurityPolicy = "default-src 'none'; style-src 'self' 'unsafe-inline'; script-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentSecurityPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		next.ServeHTTP(w, r)
	})
}
