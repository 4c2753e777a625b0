package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Spec describes a process for [Host.Start].
type Spec struct {
	// Name identifies the process in messages and names its log file.
	Name string
	// Path is the program; Args are its arguments without the program's name.
	Path string
	Args []string
	// Env is added to the environment of this process.
	Env []string
	// LogFile is the file to which standard output and standard error are appended. The default is
	// <Host.Dir>/<Name>.log.
	LogFile string
	// Init runs the program as PID 1 of a new PID namespace, so that all its descendants die with it.
	Init bool
}

// Process is a long-running program on a host. It dies with the process that created the lab.
type Process struct {
	// Pid is the ID of the program itself, not of a wrapper.
	Pid  int
	Spec Spec
	Host *Host

	cmd  *exec.Cmd
	done chan struct{}
	err  error // valid once done is closed
}

// Start runs a program in the host's network namespace and in a mount namespace
// where /sys describes that network.
func (h *Host) Start(spec Spec) (*Process, error) {
	if spec.LogFile == "" {
		spec.LogFile = filepath.Join(h.Dir, spec.Name+".log")
	}
	p := &Process{Spec: spec, Host: h, done: make(chan struct{})}
	h.lab.mu.Lock()
	defer h.lab.mu.Unlock()
	if h.lab.closed {
		return nil, fmt.Errorf("start %s on %s: the lab is closed", spec.Name, h)
	}
	started := make(chan error, 1)
	go func() {
		// The thread that starts the process must outlive it, because the kernel sends the parent-death signal when that
		// thread exits.
		_ = onFreshThread(func() error { p.run(started); return nil }) // run reports errors on started.
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s on %s: %w", spec.Name, h, err)
	}
	h.lab.processes = append(h.lab.processes, p)
	return p, nil
}

// run starts the process, sends the result on started, and waits for the process to exit.
func (p *Process) run(started chan<- error) {
	defer close(p.done)
	log, err := os.OpenFile(p.Spec.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		started <- err
		return
	}
	defer log.Close()
	if err := enterHost(p.Host.Namespace); err != nil {
		started <- err
		return
	}
	p.cmd = exec.Command(p.Spec.Path, p.Spec.Args...)
	p.cmd.Env = append(os.Environ(), p.Spec.Env...)
	p.cmd.Dir = p.Host.Dir
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if p.Spec.Init {
		p.cmd.SysProcAttr.Cloneflags = unix.CLONE_NEWPID
	}
	if err := p.cmd.Start(); err != nil {
		started <- err
		return
	}
	p.Pid = p.cmd.Process.Pid
	started <- nil
	p.err = p.cmd.Wait()
}

// enterHost moves the thread into the host's network namespace and mounts a matching /sys. Outside mounts and unmounts
// still propagate into the new mount namespace, so that it does not keep removed network namespaces alive.
func enterHost(ns *Namespace) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("unshare mounts: %w", err)
	}
	if err := netns.Set(ns.handle); err != nil {
		return fmt.Errorf("enter namespace %s: %w", ns.Name, err)
	}
	if err := unix.Mount("", "/", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("make mounts slaves: %w", err)
	}
	if err := unix.Mount(ns.Name, "/sys", "sysfs", 0, ""); err != nil {
		return fmt.Errorf("mount sysfs: %w", err)
	}
	return nil
}

// Kill sends SIGKILL and waits for the process to exit. The process's children keep running.
func (p *Process) Kill() error {
	if err := p.signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-p.done
	return nil
}

// Stop suspends the process (SIGSTOP).
func (p *Process) Stop() error { return p.signal(syscall.SIGSTOP) }

// Cont resumes a suspended process (SIGCONT).
func (p *Process) Cont() error { return p.signal(syscall.SIGCONT) }

// Terminate sends SIGTERM and then behaves like [Process.Wait].
func (p *Process) Terminate(ctx context.Context) error {
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	return p.Wait(ctx)
}

// Wait waits for the process to exit. It returns nil for status 0 and an *exec.ExitError otherwise. If ctx is done
// first, Wait returns the context's error and the process keeps running.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
		return fmt.Errorf("wait for %s on %s: %w", p.Spec.Name, p.Host, ctx.Err())
	}
}

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

func (p *Process) signal(s syscall.Signal) error {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("send %s to %s on %s: %w", s, p.Spec.Name, p.Host, err)
	}
	return nil
}

// kill kills the process's whole process group.
func (p *Process) kill() {
	select {
	case <-p.done:
	default:
		// The ID cannot be reused before Wait has reaped the process.
		_ = unix.Kill(-p.Pid, unix.SIGKILL)
	}
}

// Log returns the last n bytes of the process's log, which includes the output of earlier processes with the same name.
func (p *Process) Log(n int64) string {
	f, err := os.Open(p.Spec.LogFile)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if st, err := f.Stat(); err == nil && st.Size() > n {
		if _, err := f.Seek(-n, io.SeekEnd); err != nil {
			return err.Error()
		}
	}
	b, err := io.ReadAll(f)
	if err != nil {
		return string(b) + err.Error()
	}
	return string(b)
}
