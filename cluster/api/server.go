package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// line is one line of a response. A response ends with the line that has a Result or an Error.
type line struct {
	Progress string       `json:"progress,omitempty"`
	Error    string       `json:"error,omitempty"`
	Problems spec.Errors  `json:"problems,omitempty"` // of a specification, if they are the error
	Event    *state.Event `json:"event,omitempty"`
	Missed   bool         `json:"missed,omitempty"` // older events were deleted before they could be sent
	Result   any          `json:"result,omitempty"`
}

// Serve handles requests until ctx is done, and then gives active requests a second to finish.
func Serve(ctx context.Context, l net.Listener, h Handlers, access Access) error {
	web := &http.Server{
		Handler: newServer(ctx, h, access).routes(), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, callerKey{}, conn.(limitedConn).caller)
		},
	}
	var stopping sync.WaitGroup
	stopping.Go(func() {
		<-ctx.Done()
		limited, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if web.Shutdown(limited) != nil {
			web.Close()
		}
	})
	err := web.Serve(userListener{l, access.OnlyUser, machine.NewConnectionLimiter(maxConnections, nil)})
	if errors.Is(err, http.ErrServerClosed) {
		err = nil
	}
	stopping.Wait()
	return err
}

type server struct {
	handlers Handlers
	ending   context.Context //nolint:containedctx // When it is done, event streams end.
	access   Access
	// These semaphores limit concurrent requests, so that no user can delay lease renewals. Health requests have their
	// own, because a load balancer must not wait for other readers. Simulations can take seconds.
	reading, probing, simulating chan struct{}
}

func newServer(ending context.Context, h Handlers, access Access) *server {
	return &server{
		handlers: h, ending: ending, access: access,
		reading: make(chan struct{}, maxReading), probing: make(chan struct{}, 1), simulating: make(chan struct{}, 1),
	}
}

// maxReading is how many requests from read-only callers are handled concurrently. Most take less than a millisecond.
const maxReading = 2

// semaphore returns the semaphore that a request has to acquire, or nil if it is not limited.
func (s *server) semaphore(verb string, trusted bool) chan struct{} {
	switch {
	case verb == "simulate":
		return s.simulating
	case trusted, verb == "events":
		return nil
	case verb == "health":
		return s.probing
	}
	return s.reading
}

func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/{verb}", s.answer)
	return mux
}

func (s *server) answer(w http.ResponseWriter, r *http.Request) {
	verb := r.PathValue("verb")
	if _, known := s.handlers[verb]; !known {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	a := &response{w: w}
	out, err := s.handle(a, r, verb)
	if err == nil {
		err = a.put(line{Result: out})
	}
	if err != nil {
		l := line{Error: err.Error()}
		errors.As(err, &l.Problems)
		_ = a.put(l) // An error means that the client has gone.
	} else if m, is := out.(Metrics); is {
		_ = a.send(m.Text)
	}
}

// handle reads a request, waits for its turn, and carries it out.
func (s *server) handle(a *response, r *http.Request, verb string) (any, error) {
	caller, _ := CallerOf(r.Context())
	trusted := s.access.trusts(caller)
	text, err := readRequest(a.w, r, trusted)
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	if semaphore := s.semaphore(verb, trusted); semaphore != nil {
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	in, err := s.handlers[verb].decode(text)
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	if IsCommand(in) && !trusted {
		return nil, errors.New(s.access.refusal(caller))
	}
	if apply, is := in.(ApplyRequest); is && !trusted {
		apply.ReadOnly = true
		in = apply
	}
	ctx := r.Context()
	if events, ok := in.(EventsRequest); ok { // Events are streamed until the server stops.
		following, end := context.WithCancel(ctx)
		defer end()
		defer context.AfterFunc(s.ending, end)()
		events.Each = func(e *state.Event, missed bool) error { return a.put(line{Event: e, Missed: missed}) }
		ctx, in = following, events
		_ = http.NewResponseController(a.w).Flush() // tells the client that there is no event yet
	}
	out, err := s.handlers[verb].do(ctx, in, func(text string) { _ = a.put(line{Progress: text}) })
	if served, ok := out.(spec.Spec); ok && !trusted {
		out, _ = served.WithoutSecrets()
	}
	return out, err
}

// readRequest limits the size of a request and the time for receiving each MiB of it, but not the time for handling it.
func readRequest(w http.ResponseWriter, r *http.Request, trusted bool) ([]byte, error) {
	controller := http.NewResponseController(w)
	limit := int64(maxReadOnlyRequest)
	if trusted {
		limit = maxRequest
	}
	var text bytes.Buffer
	var err error
	for body := http.MaxBytesReader(w, r.Body, limit); err == nil; _, err = io.CopyN(&text, body, 1<<20) {
		_ = controller.SetReadDeadline(time.Now().Add(requestTimeout))
	}
	if !errors.Is(err, io.EOF) { // net/http reads the rest of the request before it answers
		return nil, err
	}
	_ = controller.SetReadDeadline(time.Time{})
	return text.Bytes(), nil
}

type response struct {
	w  http.ResponseWriter
	mu sync.Mutex // progress may be reported concurrently
}

// put sends one line. It returns an error if the client is gone or does not read.
func (a *response) put(l line) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return a.send(append(text, '\n'))
}

func (a *response) send(text []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	controller := http.NewResponseController(a.w)
	_ = controller.SetWriteDeadline(time.Now().Add(writeTimeout))
	defer func() { _ = controller.SetWriteDeadline(time.Time{}) }()
	if _, err := a.w.Write(text); err != nil {
		return err
	}
	return controller.Flush()
}
