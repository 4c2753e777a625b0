package script

import (
	"context"
	"fmt"
	"os/exec"
	"sync/atomic"
	"time"
)

// Helper is an [Executor] that runs scripts from a helper process, so that starting one cannot stall the daemon.
//
// Go starts a process with vfork(2). Until the child has executed its program, the forking goroutine occupies one of
// the runtime's processors and blocks garbage collection. On a busy host or a slow disk, that takes longer than a lease.
//
// The process starts with the first script. If it dies, its scripts fail, and the next script starts a new process.
type Helper struct {
	command     func(context.Context) *exec.Cmd
	policy      atomic.Pointer[Policy]
	connections chan chan connectResult
}

type connectResult struct {
	process *helperProcess
	err     error
}

// NewHelper returns a Helper. command returns a command that calls [Serve] with its standard input and output, and that
// is killed when the context ends. Exec blocks unless Run is running.
func NewHelper(policy Policy, command func(context.Context) *exec.Cmd) *Helper {
	h := &Helper{command: command, connections: make(chan chan connectResult)}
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

// Run starts the helper process whenever Exec needs one, until ctx ends. The process and its scripts end with Run.
func (h *Helper) Run(ctx context.Context) {
	var process *helperProcess
	for {
		select {
		case <-ctx.Done():
			if process != nil {
				<-process.exited
			}
			return
		case result := <-h.connections:
			var err error
			if process == nil || process.hasExited() {
				process, err = startHelperProcess(h.command(ctx))
			}
			result <- connectResult{process, err}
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
		return "", fmt.Errorf("%w: start the helper process: %w", ErrCannotRun, err)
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
	result := make(chan connectResult, 1)
	select {
	case h.connections <- result:
		r := <-result
		return r.process, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
