package script

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
)

// Serve is the main function of the process behind a [Helper]. It runs the scripts that the daemon requests on input,
// and writes their results to output. It returns when input ends, which means that the daemon has exited. The scripts
// that are still running are then killed.
func Serve(ctx context.Context, input io.Reader, output io.Writer, lease *Lease) error {
	s := &server{runner: newRunner(Policy{}, lease), responses: json.NewEncoder(output), running: map[uint64]func(){}}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer lease.End()
	go s.runner.Run(ctx)
	requests := json.NewDecoder(input)
	for {
		var r request
		err := requests.Decode(&r)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read a request from the daemon: %w", err)
		case r.Cancel:
			s.cancel(r.ID)
		default:
			s.start(ctx, r)
		}
	}
}

type server struct {
	runner *Runner

	mu        sync.Mutex
	responses *json.Encoder
	running   map[uint64]func() // cancels the script of each request
}

// start runs the script of a request in the background, and responds when the script has ended.
func (s *server) start(ctx context.Context, r request) {
	ctx, cancel := requestContext(ctx, r)
	s.runner.Allow(r.Policy)
	s.mu.Lock()
	s.running[r.ID] = cancel
	s.mu.Unlock()
	go func() {
		defer cancel()
		output, err := s.runner.Exec(ctx, r.Command)
		cancelled := err != nil && ctx.Err() != nil
		s.respond(response{ID: r.ID, Output: output, Cancelled: cancelled, Failure: failureOf(err)})
	}()
}

func requestContext(ctx context.Context, r request) (context.Context, context.CancelFunc) {
	if r.Timeout == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, *r.Timeout)
}

func (s *server) cancel(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel, ok := s.running[id]; ok {
		cancel()
	}
}

func (s *server) respond(r response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, r.ID)
	_ = s.responses.Encode(r) // A write fails only if the daemon has exited, which ends Serve.
}
