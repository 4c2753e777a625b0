package script

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// RunsUnderSystemd reports whether this process, or the daemon whose helper it is, was started by systemd.
func RunsUnderSystemd() bool {
	_, err := os.Stat("/run/systemd/system") // see sd_booted(3)
	return err == nil && os.Getenv("INVOCATION_ID") != ""
}

// rootHelper is the helper process's connection to a second helper, which runs everything that runs as root. A child of the daemon
// cannot leave the sandbox of the daemon's unit, and has only six of root's capabilities.
//
//	daemon --pipe--> helper --unix socket--> root helper, in a transient unit --> script
//
// The root helper is started when it is first needed, and exits when the connection ends. Starting it passes no file descriptor, so
// it needs no D-Bus daemon.
type rootHelper struct {
	runner *Runner

	mu      sync.Mutex
	process *helperProcess // nil before the first start
}

// RootHelperFlag makes this program call [ServeRoot] with the flag's value.
const RootHelperFlag = "root-helper"

// rootStartTimeout allows for a systemd that is busy with a reload.
const rootStartTimeout = 20 * time.Second

// relay has the root helper run a request. It cancels the request when ctx ends, and kills the script when lease ends.
func (h *rootHelper) relay(ctx, lease context.Context, r request) response {
	process, err := h.connect(ctx)
	switch {
	case err != nil:
		return response{Failure: failureOf(fmt.Errorf("%w as root: %w", ErrCannotRun, err))}
	case lease.Err() != nil:
		return response{Failure: failureOf(ErrLeaseEnded)}
	case ctx.Err() != nil:
		return response{Cancelled: true}
	}
	id, responses := process.send(r)
	defer context.AfterFunc(ctx, func() { process.cancel(id) })()
	defer context.AfterFunc(lease, func() { process.write(request{ID: id, EndLease: true}) })()
	return <-responses
}

// connect returns the root helper, and starts it if it is not running. Other requests may be waiting for that start, so it does not
// end with ctx.
func (h *rootHelper) connect(ctx context.Context) (*helperProcess, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil && !isClosed(h.process.exited) {
		return h.process, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rootStartTimeout)
	defer cancel()
	conn, err := h.start(ctx)
	if err != nil {
		return nil, err
	}
	h.process = newHelperProcess(conn, conn, func() string {
		conn.Close()
		return "it has closed its connection"
	})
	return h.process, nil
}

// start has systemd start the root helper, and waits for it to connect. Only root and this process's user can use the socket.
func (h *rootHelper) start(ctx context.Context) (net.Conn, error) {
	name := "vipd-root-" + strings.ToLower(rand.Text()[:8])
	socket := "/run/vipd/" + name + ".sock"
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	if err := os.Chmod(socket, 0o600); err != nil {
		return nil, err
	}

	var output firstBytes
	cmd := exec.CommandContext(ctx, "systemd-run", "--quiet", "--collect", "--unit="+name, "--description=Scripts that vipd runs as root",
		"--property=KillMode=process",       // A server that a script starts must outlive the daemon.
		"--property=DefaultDependencies=no", // A release script must run during a shutdown too.
		"--property=OOMScoreAdjust=-900", "--property=OOMPolicy=continue", "--property=TasksMax=infinity", "--setenv=GOMAXPROCS=2",
		// An upgrade may have replaced the file of this program. systemd-run may not look at the link, but the shell may.
		"/bin/sh", "-c", fmt.Sprintf("exec /proc/%d/exe --%s %s", os.Getpid(), RootHelperFlag, socket))
	cmd.Env = environment
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{}}
	if err := h.runner.Start(ctx, cmd); errors.Is(err, syscall.EPERM) {
		return nil, errors.New("the daemon needs CAP_SETUID and CAP_SETGID")
	} else if err != nil {
		return nil, err
	}
	if err := cmd.Wait(); err != nil {
		return nil, errors.New(Summary("systemd-run failed", output.String()))
	}
	conn, err := listener.Accept()
	if err != nil {
		return nil, fmt.Errorf("%s has not connected; `journalctl -u %[1]s` may show why", name)
	}
	return conn, nil
}

// Builtins stand in for programs with [Command.System], by name. They are for what happens too often to start a process each time.
type Builtins map[string]func(ctx context.Context, args []string) (output string, err error)

// ServeRoot is the main function of the root helper. It is like [Serve], except that the helper at the other end of the socket says
// when the lease ends.
func ServeRoot(ctx context.Context, socket string, builtins Builtins) error {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.CloseRead() })() // This ends the requests.
	s := newServer(conn, NewLease(func() bool { return true }))
	s.builtins = builtins
	return s.serve(ctx, conn)
}
