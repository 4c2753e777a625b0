package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/spec"
)

// shutdownTimeout is how long Serve lets active requests run after its context is done.
const shutdownTimeout = time.Second

// Serve handles requests on a unix socket until ctx is done. It logs the users whose connections or requests it
// rejects, at a limited rate.
func Serve(ctx context.Context, l net.Listener, h Handlers, access Access, log *slog.Logger) error {
	rejections := platform.NewRejectionLog(log, "socket")
	httpServer := &http.Server{
		Handler:           newServer(ctx, h, access, rejections).routes(),
		ReadHeaderTimeout: requestTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			// net/http does not notice a closed connection while a request's body is unread. The handlers of displaced
			// connections would pile up in the queue for large requests.
			user := conn.(limitedConn)
			ctx, cancel := context.WithCancel(ctx)
			context.AfterFunc(user.open, cancel)
			return context.WithValue(ctx, callerKey{}, user.caller)
		},
	}
	var shutdown sync.WaitGroup
	shutdown.Go(func() {
		<-ctx.Done()
		shutdownCtx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		if httpServer.Shutdown(shutdownCtx) != nil {
			httpServer.Close()
		}
	})
	err := httpServer.Serve(newUserListener(l, access, rejections))
	if errors.Is(err, http.ErrServerClosed) {
		err = nil
	}
	shutdown.Wait()
	return err
}

// server authorizes requests and passes them to their handlers.
type server struct {
	handlers   Handlers
	stopping   context.Context // Event streams end when it is done.
	access     Access
	rejections *platform.RejectionLog

	// The semaphores limit concurrent requests, so that no user can delay lease renewals or exhaust memory.
	queries       semaphore // of read-only callers
	healthQueries semaphore // separate, because a load balancer must not wait for other queries
	largeRequests semaphore // of read-only callers; acquired before the body is read
	simulations   semaphore // of all callers, because a simulation can take seconds

	largeRequestRate *rate.Limiter // of read-only callers, because decoding one can take tens of megabytes
}

// maxQueries is how many requests of read-only callers are handled concurrently. Most take less than a millisecond.
const maxQueries = 2

func newServer(stopping context.Context, h Handlers, access Access, rejections *platform.RejectionLog) *server {
	return &server{
		handlers:      h,
		stopping:      stopping,
		access:        access,
		rejections:    rejections,
		queries:       make(semaphore, maxQueries),
		healthQueries: make(semaphore, 1),
		largeRequests: make(semaphore, 1),
		simulations:   make(semaphore, 1),

		largeRequestRate: rate.NewLimiter(rate.Every(time.Second), 1),
	}
}

func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/{verb}", s.serveRequest)
	return mux
}

func (s *server) serveRequest(w http.ResponseWriter, r *http.Request) {
	verb := r.PathValue("verb")
	if _, known := s.handlers[verb]; !known {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	resp := &response{w: w}
	result, err := s.handle(resp, r, verb)
	if err == nil {
		err = resp.writeLine(line{Result: result})
	}
	// A write error below means that the client has disconnected.
	if err != nil {
		last := line{Error: err.Error()}
		errors.As(err, &last.Problems)
		errors.As(err, &last.Removal)
		_ = resp.writeLine(last)
		return
	}
	if metrics, ok := result.(Metrics); ok {
		_ = resp.write(metrics.Text)
	}
}

// handle reads a request within the caller's limits, authorizes it, and executes it.
func (s *server) handle(resp *response, r *http.Request, verb string) (any, error) {
	ctx := r.Context()
	caller, _ := CallerOf(ctx)
	readOnly := !s.access.mayCommand(caller)
	reject := func(err error) (any, error) {
		s.rejections.Add(caller.source(), err)
		return nil, err
	}

	mayBeLarge := r.ContentLength < 0 || r.ContentLength > maxSmallRequest
	if readOnly && mayBeLarge {
		if err := s.largeRequests.acquire(ctx); err != nil {
			return nil, err
		}
		defer s.largeRequests.release()
		if err := s.largeRequestRate.Wait(ctx); err != nil {
			return nil, err
		}
	}
	body, err := readBody(resp.w, r, readOnly)
	if err != nil {
		return reject(fmt.Errorf("read request: %w", err))
	}
	if slots := s.semaphoreFor(verb, readOnly); slots != nil {
		if err := slots.acquire(ctx); err != nil {
			return nil, err
		}
		began := time.Now()
		defer func() { slots.releaseAfter(restAfter(time.Since(began), readOnly)) }()
	}
	request, err := s.handlers[verb].decode(body)
	if err != nil {
		return reject(fmt.Errorf("read request: %w", err))
	}
	if readOnly && IsCommand(request) {
		return reject(s.access.permissionError(caller))
	}
	return s.execute(ctx, resp, verb, request, readOnly)
}

// restAfter returns how long a semaphore stays taken after a request. The daemon runs at real-time priority, so each
// slot gives read-only callers only a tenth of a CPU.
func restAfter(took time.Duration, readOnly bool) time.Duration {
	if !readOnly {
		return 0
	}
	return min(9*took, time.Second)
}

// semaphoreFor returns the semaphore that a request has to acquire, or nil if the request is not limited.
func (s *server) semaphoreFor(verb string, readOnly bool) semaphore {
	switch {
	case verb == "simulate":
		return s.simulations
	case !readOnly, verb == "events":
		return nil
	case verb == "health":
		return s.healthQueries
	}
	return s.queries
}

// execute calls the handler of an authorized request. It hides passwords from read-only callers.
func (s *server) execute(ctx context.Context, resp *response, verb string, request any, readOnly bool) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	switch r := request.(type) {
	case ApplyRequest:
		r.ReadOnly = readOnly
		request = r
	case EventsRequest:
		defer context.AfterFunc(s.stopping, cancel)()
		r.Each = func(e *state.Event, missed bool) error { return resp.writeLine(line{Event: e, Missed: missed}) }
		request = r
		_ = http.NewResponseController(resp.w).Flush() // The client gets the header even if no event follows.
	}
	progress := func(text string) { _ = resp.writeLine(line{Progress: text}) }
	result, err := s.handlers[verb].do(ctx, request, progress)
	if specification, ok := result.(spec.Spec); ok && readOnly {
		result, _ = specification.WithoutSecrets()
	}
	return result, err
}

// readBody limits the size of a request and the time for receiving each MiB of it, but not the time for handling it.
func readBody(w http.ResponseWriter, r *http.Request, readOnly bool) ([]byte, error) {
	limit := int64(maxRequest)
	if readOnly {
		limit = maxReadOnlyRequest
	}
	body := http.MaxBytesReader(w, r.Body, limit)
	controller := http.NewResponseController(w)
	var data bytes.Buffer
	for {
		_ = controller.SetReadDeadline(time.Now().Add(requestTimeout))
		_, err := io.CopyN(&data, body, 1<<20)
		if errors.Is(err, io.EOF) {
			_ = controller.SetReadDeadline(time.Time{})
			if readOnly && bytes.Count(data.Bytes(), []byte("{")) > maxReadOnlyObjects {
				return nil, errTooManyObjects
			}
			return data.Bytes(), nil
		}
		if err != nil {
			return nil, err // The deadline stays set, because net/http reads the rest of the body before it responds.
		}
	}
}

// semaphore admits as many holders as its capacity.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

func (s semaphore) releaseAfter(d time.Duration) { time.AfterFunc(d, s.release) }
