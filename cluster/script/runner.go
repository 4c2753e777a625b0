// Package script runs the operator's scripts (health checks and hooks) without the daemon's privileges.
package script

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Policy are the rules for running scripts.
type Policy struct {
	Dirs []string // scripts must be in one of these directories
	// User is the user that scripts run as. nil: the daemon's user.
	User *syscall.Credential
}

// Runner runs scripts and other programs safely: without the daemon's rights, scheduling, environment and file
// descriptors. It ends each together with all processes that it started. Create it with NewRunner.
type Runner struct {
	requests chan spawn
	allowed  atomic.Pointer[Policy]
}

// NewRunner returns a Runner. It starts no goroutine. Runner can be executed while Run is running.
func NewRunner(allowed Policy) *Runner {
	r := &Runner{requests: make(chan spawn)}
	r.Allow(allowed)
	return r
}

// Allow replaces the rules.
func (r *Runner) Allow(allowed Policy) { r.allowed.Store(&allowed) }

// MayRun returns an error if Exec would refuse to run a program.
func (r *Runner) MayRun(path string) error {
	_, err := trustedPath(path, r.allowed.Load().Dirs)
	return err
}

// Command is a program to execute.
type Command struct {
	Path string // absolute path of an executable in one of the allowed directories
	Args []string
	Env  []string // in addition to PATH and LANG
	// Unconfined runs a program of root outside the daemon's own unit, whose restrictions its programs have, too.
	Unconfined bool
}

// ErrCannotRun means that a program was not started.
var ErrCannotRun = errors.New("cannot run it")

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"}

// outputDelay is how long to wait for more output after a script has ended. A process that it started may keep the
// output open.
const outputDelay = 100 * time.Millisecond

// Exec runs a program to its end and returns the beginning of its output. When ctx ends, it ends the program's process group,
// and returns ctx's error.
func (r *Runner) Exec(ctx context.Context, p Command) (output string, err error) {
	allowed := r.allowed.Load()
	path, err := trustedPath(p.Path, allowed.Dirs)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrCannotRun, err)
	}
	var out firstBytes
	env := slices.Concat(environment, p.Env)
	line := commandLine(path, p.Args)
	if p.Unconfined && allowed.User != nil && allowed.User.Uid == 0 && isUnit() {
		line = unitOf(ctx, line, env)
	}
	cmd := exec.Command(line[0], line[1:]...) //nolint:noctx // await ends the whole process group
	cmd.Dir, cmd.Env = "/", env
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.WaitDelay = outputDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Credential: allowed.User}
	if err := r.Start(ctx, cmd); errors.Is(err, syscall.EPERM) && allowed.User != nil {
		return "", fmt.Errorf("%w as user %d: %w; the daemon needs CAP_SETUID and CAP_SETGID for that, or name its own user as `script_user`", ErrCannotRun, allowed.User.Uid, err)
	} else if err != nil {
		return "", fmt.Errorf("%w: %w", ErrCannotRun, err)
	}
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		ended <- cmd.Wait()
	}()
	if err = await(ctx, cmd.Process.Pid, ended); errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	return out.String(), err
}

// await waits until a program has ended. When ctx ends, it asks the process group to end, and kills what is left of it.
func await(ctx context.Context, group int, ended <-chan error) error {
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	_ = syscall.Kill(-group, syscall.SIGTERM) // an error means that it has just ended
	kill := time.AfterFunc(killAfter, func() { _ = syscall.Kill(-group, syscall.SIGKILL) })
	for range ended { // until it has
	}
	kill.Stop()
	_ = syscall.Kill(-group, syscall.SIGKILL)
	return ctx.Err()
}

// killAfter is the time between SIGTERM and SIGKILL for a script that takes too long, as in keepalived.
const killAfter = 2 * time.Second

// niceness gives scripts a lower priority than programs that serve clients.
const niceness = 5

type spawn struct {
	cmd    *exec.Cmd
	result chan error
}

// Run starts the requested processes until ctx ends. Then the kernel kills them.
//
// It starts them from a separate thread, for two reasons. The daemon's threads have real-time priority, which children
// inherit; a script in a loop would block a processor. This thread has normal priority. And PR_SET_PDEATHSIG takes effect
// when the thread that started a process ends, not the whole daemon (prctl(2)). This thread runs as long as the daemon.
func (r *Runner) Run(ctx context.Context) {
	runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
	prepared := dropPrivileges()
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-r.requests:
			if prepared != nil {
				request.result <- prepared
				continue
			}
			request.result <- request.cmd.Start()
		}
	}
}

// dropPrivileges removes real-time scheduling from this thread, the ambient capabilities that a daemon without root passes to its
// children (capabilities(7)), and descriptors that the daemon inherited. Go's own are closed on exec. Giving up privileges needs none.
func dropPrivileges() error {
	attr := &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: niceness}
	if err := unix.SchedSetAttr(0, attr, 0); err != nil {
		return fmt.Errorf("give scripts ordinary scheduling: %w", err)
	}
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return fmt.Errorf("remove the daemon's capabilities from scripts: %w", err)
	}
	if err := unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("hide the daemon's file descriptors from scripts: %w", err)
	}
	return nil
}

// Start starts any program without the daemon's scheduling, capabilities and file descriptors. The caller waits for it.
func (r *Runner) Start(ctx context.Context, cmd *exec.Cmd) error {
	request := spawn{cmd, make(chan error, 1)}
	select {
	case r.requests <- request:
		return <-request.result
	case <-ctx.Done():
		return ctx.Err()
	}
}
