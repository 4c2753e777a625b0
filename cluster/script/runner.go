// Package script runs the operator's scripts (health checks and hooks) without the daemon's privileges.
package script

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"os/user"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Policy says which scripts may run, and as which user. It comes from the node file, never from the cluster: any member
// can change the specification.
type Policy struct {
	Dirs []string // scripts must be in one of these directories
	// User is the user that scripts run as. If it is nil, they run as the daemon's user.
	User *syscall.Credential
}

// userOf returns the user who runs a command, or nil for the daemon's own.
func (p Policy) userOf(c Command) *syscall.Credential {
	if c.System {
		return &syscall.Credential{}
	}
	return p.User
}

func isRoot(user *syscall.Credential) bool { return user != nil && user.Uid == 0 }

// Executor runs scripts. [Runner] implements it with processes, and documents the methods. The daemon uses [Helper].
type Executor interface {
	Exec(ctx context.Context, c Command) (output string, err error)
	MayRun(path string) error
}

// Variable returns the value of a variable in Env, or "".
func (c Command) Variable(name string) string {
	for _, entry := range c.Env {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// Runner runs programs without the daemon's privileges, real-time scheduling, environment and file descriptors.
type Runner struct {
	requests chan spawn
	policy   atomic.Pointer[Policy]
}

// NewRunner returns a Runner that refuses leased scripts. Exec and Start block unless Run is running.
func NewRunner(policy Policy) *Runner {
	r := &Runner{requests: make(chan spawn)}
	r.Allow(policy)
	return r
}

// Allow replaces the policy.
func (r *Runner) Allow(policy Policy) { r.policy.Store(&policy) }

// MayRun returns an error if Exec would refuse to run a program.
func (r *Runner) MayRun(path string) error {
	_, err := trustedPath(path, r.policy.Load().Dirs)
	return err
}

// Command is a script with its arguments.
type Command struct {
	Path string // absolute path of an executable in one of Policy.Dirs
	Args []string
	Env  []string // in addition to PATH and LANG
	// System marks a program that vipd itself has chosen, such as systemctl. It is looked up in PATH, and runs as root whatever the
	// policy says.
	System bool
	// Background gives the script a lower CPU priority than the programs that serve clients. It is not for scripts that
	// a failover depends on.
	Background bool
	// Leased lets the script run only while this node has a lease; see [Lease].
	Leased bool
}

// ErrCannotRun wraps the reason why a script was not started.
var ErrCannotRun = errors.New("cannot run it")

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"}

// rootEnvironment is added for root, whose programs look for their settings and passwords in its home directory.
var rootEnvironment = sync.OnceValue(func() []string {
	home := "/root"
	if root, err := user.LookupId("0"); err == nil {
		home = root.HomeDir
	}
	return []string{"HOME=" + home, "USER=root", "LOGNAME=root", "SHELL=/bin/sh"}
})

// outputDelay is how long to wait for more output after a script has ended. A process that it started may keep the
// output open.
const outputDelay = 100 * time.Millisecond

// Exec runs a script and returns the first kilobyte of its standard output and standard error. If ctx ends first, Exec
// terminates the script and its children, and returns the error of ctx. Children of a script that exits by itself keep
// running. A leased script is killed at once when the lease ends, and Exec then returns [ErrLeaseEnded].
func (r *Runner) Exec(ctx context.Context, c Command) (output string, err error) {
	lease := context.WithoutCancel(ctx)
	if c.Leased {
		lease = noLease()
	}
	return r.exec(ctx, lease, *r.policy.Load(), c)
}

// exec is Exec with a policy, and with a context that ends with the script's lease.
func (r *Runner) exec(ctx, lease context.Context, policy Policy, c Command) (output string, err error) {
	cmd, err := policy.command(c)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrCannotRun, err)
	}
	var out firstBytes
	cmd.Stdout, cmd.Stderr = &out, &out
	if c.Leased {
		if lease.Err() != nil {
			return "", ErrLeaseEnded
		}
		untie, err := tether(lease, cmd)
		if err != nil {
			return "", fmt.Errorf("%w: %w", ErrCannotRun, err)
		}
		defer untie()
	}
	err = r.start(ctx, cmd, c.Background)
	if user := policy.userOf(c); errors.Is(err, syscall.EPERM) && user != nil {
		return "", fmt.Errorf("%w as user %d: %w; the daemon needs CAP_SETUID and CAP_SETGID for that, "+
			"or name its own user as `script_user`", ErrCannotRun, user.Uid, err)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrCannotRun, err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Wait()
	}()
	signal := func(s syscall.Signal) { signalSession(cmd.Process.Pid, s) }
	if err = await(ctx, ended, lease.Done(), signal); errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	return out.String(), err
}

// command returns the process for a script, or an error if the script may not run.
func (p Policy) command(c Command) (*exec.Cmd, error) {
	line := append([]string{c.Path}, c.Args...)
	if !c.System {
		path, err := trustedPath(c.Path, p.Dirs)
		if err != nil {
			return nil, err
		}
		line = commandLine(path, c.Args)
	}
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = "/"
	cmd.Env = slices.Concat(environment, c.Env)
	if isRoot(p.userOf(c)) {
		cmd.Env = append(cmd.Env, rootEnvironment()...)
	}
	cmd.WaitDelay = outputDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL, Credential: p.userOf(c)}
	return cmd, nil
}

// await waits until a script has exited. If ctx ends first, it sends SIGTERM and later SIGKILL to all its processes. If
// leaseEnded is closed first, it sends SIGKILL at once.
func await(ctx context.Context, ended <-chan error, leaseEnded <-chan struct{}, signal func(syscall.Signal)) error {
	select {
	case err := <-ended:
		if err == nil || !isClosed(leaseEnded) {
			return err
		}
		signal(syscall.SIGKILL) // The tether has not killed the orphans in the session.
		return ErrLeaseEnded
	case <-leaseEnded:
		signal(syscall.SIGKILL)
		<-ended //nolint:errcheck // The exit status of a killed script says nothing.
		return ErrLeaseEnded
	case <-ctx.Done():
	}
	signal(syscall.SIGTERM)
	select {
	case <-ended: //nolint:errcheck // The exit status of a terminated script says nothing.
	case <-time.After(killAfter):
		signal(syscall.SIGKILL)
		<-ended //nolint:errcheck // The exit status of a killed script says nothing.
	}
	signal(syscall.SIGKILL) // for children that have ignored SIGTERM
	return ctx.Err()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// killAfter is the time between SIGTERM and SIGKILL for a script that takes too long, as in keepalived.
const killAfter = 2 * time.Second

// backgroundNice is the nice value of a script with Command.Background.
const backgroundNice = 5

type spawn struct {
	cmd        *exec.Cmd
	background bool
	result     chan error
}

// Run starts the requested processes until ctx ends. The kernel then kills those that are still running.
//
// All processes are forked from one dedicated thread, for two reasons. Children inherit the scheduling policy of the
// forking thread, and a script that spins at real-time priority would block a CPU. And PR_SET_PDEATHSIG fires when the
// forking thread exits, not the process (prctl(2)), so that thread has to live as long as the daemon.
func (r *Runner) Run(ctx context.Context) {
	runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
	setupErr := dropPrivileges()
	protection := openOOMProtection("/proc/self/oom_score_adj")
	defer protection.close()
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-r.requests:
			if setupErr != nil {
				request.result <- setupErr
				continue
			}
			setThreadNice(request.background)
			request.result <- protection.without(request.cmd.Start)
		}
	}
}

// dropPrivileges prepares the current thread for forking scripts. It gives up real-time scheduling and the ambient
// capabilities that children would inherit (capabilities(7)), and marks inherited file descriptors close-on-exec. None
// of this requires privileges.
func dropPrivileges() error {
	attr := &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: backgroundNice}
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

// setThreadNice sets the nice value that the next child of the current thread inherits. Without CAP_SYS_NICE the value
// cannot be lowered, so all scripts then run in the background.
func setThreadNice(background bool) {
	nice := 0
	if background {
		nice = backgroundNice
	}
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), nice)
}

// Start starts cmd like cmd.Start, but from the thread of Run. It does not apply the policy. The caller waits for cmd.
func (r *Runner) Start(ctx context.Context, cmd *exec.Cmd) error {
	return r.start(ctx, cmd, false)
}

func (r *Runner) start(ctx context.Context, cmd *exec.Cmd, background bool) error {
	request := spawn{cmd: cmd, background: background, result: make(chan error, 1)}
	select {
	case r.requests <- request:
		return <-request.result
	case <-ctx.Done():
		return ctx.Err()
	}
}
