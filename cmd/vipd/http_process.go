package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
	"vipd/cmd/vipd/web"
)

// webRetry is the delay before the HTTP process is restarted.
const webRetry = 2 * time.Second

// webProcess runs the HTTP listener in a separate, unprivileged process without real-time priority, so that no
// request can delay a lease renewal.
type webProcess struct {
	http   nodefile.HTTP
	user   syscall.Credential
	daemon api.Handlers
	start  func(context.Context, *exec.Cmd) error // starts a process without the daemon's capabilities
	log    *slog.Logger
}

// newWebProcess configures the process from the node file. It starts nothing.
func newWebProcess(file nodefile.File, daemon api.Handlers, programs *script.Runner, log *slog.Logger) (*webProcess, error) {
	user, err := nodefile.HTTPCredential()
	if user == nil {
		user = &syscall.Credential{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())} //nolint:gosec // they have 32 bits
	}
	return &webProcess{http: file.HTTP, user: *user, daemon: daemon, start: programs.Start, log: log}, err
}

// run keeps the process running until ctx ends.
func (w *webProcess) run(ctx context.Context) {
	told := ""
	for ctx.Err() == nil {
		if err := w.runOnce(ctx); err != nil && ctx.Err() == nil && err.Error() != told {
			told = err.Error()
			w.log.Warn("the HTTP listener does not run; trying again", "error", err)
		}
		loop.Sleep(ctx, webRetry)
	}
}

// runOnce starts the process and serves its read-only API requests until it exits.
func (w *webProcess) runOnce(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	listener, err := net.Listen("tcp", w.http.Listen.String())
	if err != nil {
		return err
	}
	defer listener.Close()
	passed, err := listener.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	defer passed.Close()
	name := "@vipd-http-" + rand.Text() // An abstract socket leaves no file behind.
	socket, err := net.Listen("unix", name)
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- api.Serve(ctx, socket, w.daemon, api.Access{OnlyUser: &w.user.Uid}, w.log) }()
	err = w.process(ctx, passed, name)
	end()
	return errors.Join(err, <-served)
}

// process runs the child until it exits. The child exits when its standard input is closed, and the kernel kills it if
// the daemon dies.
func (w *webProcess) process(ctx context.Context, listener *os.File, socket string) error {
	options, err := w.options(socket)
	if err != nil {
		return err
	}
	output := &webOutput{log: w.log}
	cmd := exec.Command("/proc/self/exe", "--http") //nolint:noctx // ended below
	cmd.Dir = "/"
	cmd.Env = []string{"GOMEMLIMIT=64MiB", "GOMAXPROCS=2"}
	cmd.ExtraFiles = []*os.File{listener}
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Credential: &w.user}
	if os.Geteuid() == int(w.user.Uid) {
		cmd.SysProcAttr.Credential = nil
	}
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := w.start(ctx, cmd); err != nil {
		return fmt.Errorf("start it as user %d: %w; that takes CAP_SETUID and CAP_SETGID", w.user.Uid, err)
	}
	defer context.AfterFunc(ctx, func() { input.Close() })()
	if _, err = input.Write(append(options, '\n')); err == nil {
		w.log.Info("HTTP listener", "at", w.http.Listen)
	}
	err = cmd.Wait()
	if output.last != "" {
		err = errors.Join(errors.New(script.Summary("it ended", output.last)), err)
	}
	return err
}

// webOutput logs what the HTTP process writes to standard error. It keeps only the last write, which explains an exit.
type webOutput struct {
	log  *slog.Logger
	last string
}

func (o *webOutput) Write(text []byte) (int, error) {
	o.last = string(text)
	o.log.Info("HTTP listener output", "text", script.OneLine(o.last))
	return len(text), nil
}

func (w *webProcess) options(socket string) ([]byte, error) {
	o := web.Options{Socket: socket, Password: w.http.Password, Open: w.http.Password == "" && w.http.Listen.Addr().IsLoopback()}
	if w.http.Certificate != "" {
		var err, keyErr error
		o.Certificate, err = os.ReadFile(w.http.Certificate)
		o.Key, keyErr = os.ReadFile(w.http.Key)
		if err := errors.Join(err, keyErr); err != nil {
			return nil, fmt.Errorf("read the certificate of the HTTP listener: %w", err)
		}
	}
	return json.Marshal(o)
}
