// Package web is the HTTP listener for monitoring: health checks for load balancers, metrics, and a status page. It runs
// in a separate, unprivileged process and queries the daemon over a read-only socket, so that no request can delay a
// lease renewal.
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
	"vipd/cluster/machine"
)

// Options configure the listener. The daemon sends them to the process as JSON.
type Options struct {
	Socket string `json:"socket"` // the daemon's
	// Open says that everybody who reaches the listener may see everything; else they need the password.
	Open        bool   `json:"open,omitempty"`
	Password    string `json:"password,omitempty"` // bcrypt hash; empty: nobody has it
	Certificate []byte `json:"certificate,omitempty"`
	Key         []byte `json:"key,omitempty"` // both PEM; empty: no TLS
}

// Limits of the listener.
const (
	maxConnections = 256
	headerLimit    = 5 * time.Second // to receive a request
	writeLimit     = 10 * time.Second
	idleLimit      = time.Minute
	maxHeader      = 8 << 10 // bytes
)

// Run runs the process that the daemon starts. The listener is file descriptor 3, and input begins with the Options. Run
// returns when input ends.
func Run(input io.Reader, stderr io.Writer) error {
	var o Options
	if err := json.NewDecoder(input).Decode(&o); err != nil {
		return fmt.Errorf("read the options: %w; vipd starts this process itself, see `http` in the node file", err)
	}
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return fmt.Errorf("take over the listener: %w", err)
	}
	ctx, end := context.WithCancel(context.Background())
	defer end()
	// A service manager may signal all processes of the service. This one continues until the daemon has handed over its groups.
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		_, _ = io.Copy(io.Discard, input)
		end()
	}()
	return serve(ctx, listener, o, slog.New(slog.NewTextHandler(stderr, nil)))
}

// serve answers requests until ctx ends.
func serve(ctx context.Context, l net.Listener, o Options, log *slog.Logger) error {
	l = machine.NewConnectionLimiter(maxConnections, machine.NewRejectionLog(log, "http")).Wrap(l)
	if len(o.Certificate) > 0 {
		pair, err := tls.X509KeyPair(o.Certificate, o.Key)
		if err != nil {
			return fmt.Errorf("read the certificate of the HTTP listener: %w", err)
		}
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}})
	}
	daemon := api.NewClient(o.Socket, func(string) {})
	server := &http.Server{
		Handler: routes(daemon, o), ReadTimeout: headerLimit, WriteTimeout: writeLimit, IdleTimeout: idleLimit, MaxHeaderBytes: maxHeader,
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug), // errors caused by clients
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func routes(daemon *api.Client, o Options) http.Handler {
	mux := http.NewServeMux()
	health := newHealth(func(ctx context.Context) (api.Health, error) { return api.Call(ctx, daemon, api.HealthRequest{}) })
	mux.HandleFunc("GET /healthz", health.node)
	mux.HandleFunc("GET /holds/{group}", health.group)
	g, p := newGuard(o), &pages{shared[snapshot]{ask: askStatus(daemon)}}
	mux.HandleFunc("GET /metrics", g.protect(metrics(daemon)))
	mux.HandleFunc("GET /{$}", g.protect(p.overview(view.page)))
	mux.HandleFunc("GET /content", g.protect(p.overview(view.content)))
	mux.HandleFunc("GET /event/{seq}", g.protect(p.event))
	for _, name := range []string{"style.css", "page.js"} {
		mux.HandleFunc("GET /"+name, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, assets, "assets/"+name) })
	}
	return secure(mux)
}

func metrics(daemon *api.Client) http.HandlerFunc {
	type answer struct {
		api.Metrics
		err error
	}
	all := shared[answer]{ask: func(ctx context.Context, _ answer) answer {
		said, err := api.Call(ctx, daemon, api.MetricsRequest{})
		return answer{said, err}
	}}
	return func(w http.ResponseWriter, r *http.Request) {
		said := all.get(r.Context())
		if said.err != nil {
			http.Error(w, "vipd does not answer: "+said.err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		_, _ = w.Write(said.Text)
	}
}

// secure makes browsers load nothing from other hosts, and not show the page inside another one.
func secure(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self' 'unsafe-inline'; script-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		next.ServeHTTP(w, r)
	})
}
