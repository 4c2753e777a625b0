package script

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// Serve is the main function of the process behind a [Helper]. It runs the scripts that the daemon requests on input,
// and writes their results to output. It returns when input ends, which means that the daemon has exited. The scripts
// that are still running are then killed.
func Serve(ctx context.Context, input io.Reader, output io.Writer, lease *Lease) error {
	s := newServer(output, lease)
	if RunsUnderSystemd() {
		s.root = &rootHelper{runner: s.runner}
	}
	return s.serve(ctx, input)
}

type server struct {
	runner   *Runner
	lease    *Lease
	root     *rootHelper // nil if this process runs all scripts itself
	builtins Builtins

	mu        sync.Mutex
	responses *json.Encoder
	running   map[uint64]runningScript
	workers   sync.WaitGroup
}

// runningScript has the two ways to end the script of a request.
type runningScript struct{ cancel, endLease context.CancelFunc }

func newServer(output io.Writer, lease *Lease) *server {
	return &server{runner: NewRunner(Policy{}), lease: lease, responses: json.NewEncoder(output), running: map[uint64]runningScript{}}
}

func (s *server) serve(ctx context.Context, input io.Reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.killAll()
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
		case r.Cancel, r.EndLease:
			s.interrupt(r)
		default:
			s.start(ctx, r)
		}
	}
}

// start runs the script of a request in the background, and responds when the script has ended.
func (s *server) start(ctx context.Context, r request) {
	lease := context.WithoutCancel(ctx)
	if r.Command.Leased {
		lease = s.lease.current()
	}
	lease, endLease := context.WithCancel(lease)
	ctx, cancel := requestContext(ctx, r)
	s.mu.Lock()
	s.running[r.ID] = runningScript{cancel: cancel, endLease: endLease}
	s.mu.Unlock()
	s.workers.Go(func() {
		defer cancel()
		defer endLease()
		result := s.run(ctx, lease, r)
		result.ID = r.ID
		s.respond(result)
	})
}

func (s *server) run(ctx, lease context.Context, r request) response {
	if s.root != nil && isRoot(r.Policy.userOf(r.Command)) {
		return s.root.relay(ctx, lease, r)
	}
	var output string
	var err error
	if builtin := s.builtins[r.Command.Path]; builtin != nil && r.Command.System {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(lease, cancel)() // That is how killAll ends it.
		output, err = builtin(ctx, r.Command.Args)
	} else {
		output, err = s.runner.exec(ctx, lease, r.Policy, r.Command)
	}
	return response{Output: output, Cancelled: err != nil && ctx.Err() != nil, Failure: failureOf(err)}
}

func requestContext(ctx context.Context, r request) (context.Context, context.CancelFunc) {
	if r.Timeout == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, *r.Timeout)
}

func (s *server) interrupt(r request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch script, isRunning := s.running[r.ID]; {
	case !isRunning:
	case r.EndLease:
		script.endLease()
	default:
		script.cancel()
	}
}

// killTimeout limits the wait for scripts that have got SIGKILL, because the helper still has to remove the addresses.
const killTimeout = 100 * time.Millisecond

// killAll kills the running scripts with their children, which could otherwise run beside those of the next daemon.
func (s *server) killAll() {
	s.mu.Lock()
	for _, script := range s.running {
		script.endLease()
	}
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		s.workers.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(killTimeout):
	}
}

func (s *server) respond(r response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, r.ID)
	_ = s.responses.Encode(r) // A write fails only if the daemon has exited, which ends Serve.
}
