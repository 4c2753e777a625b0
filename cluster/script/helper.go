package script

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"sync/atomic"
	"time"
)

// Helper is an [Executor] that runs scripts from a helper process, so that starting one cannot stall the daemon.
//
// Go starts a process with vfork(2). Until the child has executed its program, the forking goroutine occupies one of
// the runtime's processors and blocks garbage collection. On a busy host or a slow disk, that takes longer than a lease.
//
// If the process dies, its scripts fail, and a new process is started.
type Helper struct {
	command     func(context.Context) *exec.Cmd
	policy      atomic.Pointer[Policy]
	log         *slog.Logger
	connections chan connectResult
	digests     digests
}

type connectResult struct {
	process *helperProcess
	err     error
}

// NewHelper returns a Helper. command returns a command for the given context that calls [Serve] with its standard
// input and output. Exec blocks unless Run is running.
func NewHelper(policy Policy, command func(context.Context) *exec.Cmd, log *slog.Logger) *Helper {
	h := &Helper{command: command, log: log, connections: make(chan connectResult), digests: digests{byPath: map[string]knownDigest{}}}
	h.Allow(policy)
	return h
}

// Allow replaces the policy.
func (h *Helper) Allow(policy Policy) { h.policy.Store(&policy) }

// MayRun returns an error if Exec would refuse to run a program.
func (h *Helper) MayRun(path string) error {
	_, err := trustedPath(path, h.policy.Load().Dirs)
	return err
}

// restartInterval is the shortest time between two starts of the helper process.
const restartInterval = time.Second

// Run keeps a helper process running until ctx ends. It then closes the process's input, and waits for it to exit.
func (h *Helper) Run(ctx context.Context) {
	for ctx.Err() == nil {
		nextStart := time.Now().Add(restartInterval)
		process, err := startHelperProcess(h.command(ctx))
		if err == nil {
			h.offer(process)
			err = errors.New(process.deathNotice().Failure.Message)
		}
		if ctx.Err() != nil {
			return
		}
		h.log.Error("the helper process is not running; starting it again", "error", err)
		h.awaitRestart(ctx, nextStart, err)
	}
}

// offer passes a process to the callers of Exec until it has exited.
func (h *Helper) offer(process *helperProcess) {
	for {
		select {
		case h.connections <- connectResult{process: process}:
		case <-process.exited:
			return
		}
	}
}

// awaitRestart passes the reason why there is no process to the callers of Exec, until the next start is due.
func (h *Helper) awaitRestart(ctx context.Context, due time.Time, reason error) {
	ctx, cancel := context.WithDeadline(ctx, due)
	defer cancel()
	for {
		select {
		case h.connections <- connectResult{err: reason}:
		case <-ctx.Done():
			return
		}
	}
}

// cancelTimeout is how long Exec waits for a cancelled script to end. It expires only if the script cannot be killed,
// for example because its disk hangs.
const cancelTimeout = 4 * killAfter

// Exec runs a script like [Runner.Exec]. If the script exits with a status other than 0, the error has the method
// ExitCode() int.
func (h *Helper) Exec(ctx context.Context, c Command) (output string, err error) {
	process, err := h.connect(ctx)
	if err != nil {
		return "", fmt.Errorf("%w without the helper process: %w", ErrCannotRun, err)
	}
	run := request{Command: c, Policy: *h.policy.Load()}
	if deadline, ok := ctx.Deadline(); ok {
		run.Timeout = new(time.Until(deadline))
	}
	id, responses := process.send(run)
	select {
	case r := <-responses:
		if r.Cancelled {
			<-ctx.Done() // The helper's copy of the deadline has passed, so ctx is about to end.
			return r.Output, ctx.Err()
		}
		return r.Output, r.Failure.asError()
	case <-ctx.Done():
	}
	process.cancel(id)
	select {
	case r := <-responses:
		return r.Output, ctx.Err()
	case <-time.After(cancelTimeout):
		return "", ctx.Err()
	}
}

func (h *Helper) connect(ctx context.Context) (*helperProcess, error) {
	select {
	case r := <-h.connections:
		return r.process, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
