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
	"sync"
	"syscall"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
	"vipd/cmd/vipd/web"
)

// httpRestartDelay is the delay before the HTTP process is restarted.
const httpRestartDelay = 2 * time.Second

// httpProcess runs the HTTP listener in a separate, unprivileged process without real-time priority, so that no
// request can delay a lease renewal.
type httpProcess struct {
	config nodefile.HTTP
	user   syscall.Credential
	daemon api.Handlers
	runner *script.Runner // starts a process without the daemon's capabilities
	log    *slog.Logger
}

// newHTTPProcess configures the process from the node file. It starts nothing.
func newHTTPProcess(file nodefile.File, daemon api.Handlers, log *slog.Logger) (*httpProcess, error) {
	user, err := nodefile.HTTPCredential()
	if err != nil {
		return nil, err
	}
	if user == nil { // The daemon already runs as that user.
		user = &syscall.Credential{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())}
	}
	runner := script.NewRunner(script.Policy{})
	return &httpProcess{config: file.HTTP, user: *user, daemon: daemon, runner: runner, log: log}, nil
}

// run keeps the process running until ctx ends.
func (p *httpProcess) run(ctx context.Context) {
	var runner sync.WaitGroup
	runner.Go(func() { p.runner.Run(ctx) })
	defer runner.Wait()
	lastError := ""
	for ctx.Err() == nil {
		err := p.runOnce(ctx)
		if err != nil && ctx.Err() == nil && err.Error() != lastError {
			lastError = err.Error()
			p.log.Warn("the HTTP listener failed; retrying", "error", err)
		}
		loop.Sleep(ctx, httpRestartDelay)
	}
}

// runOnce starts the process and serves its read-only API requests until it exits.
func (p *httpProcess) runOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	listener, err := net.Listen("tcp", p.config.Listen.String())
	if err != nil {
		return err
	}
	defer listener.Close()
	listenerFile, err := listener.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	defer listenerFile.Close()
	name := "@vipd-http-" + rand.Text() // An abstract socket leaves no file behind.
	socket, err := net.Listen("unix", name)
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- api.Serve(ctx, socket, p.daemon, api.Access{OnlyUser: &p.user.Uid}, p.log) }()
	err = p.runChild(ctx, listenerFile, name)
	cancel()
	return errors.Join(err, <-served)
}

// runChild runs the child until it exits. The child exits when its standard input is closed, and the kernel kills it if
// the daemon dies.
func (p *httpProcess) runChild(ctx context.Context, listener *os.File, socket string) error {
	options, err := p.options(socket)
	if err != nil {
		return err
	}
	output := &httpOutput{log: p.log}
	cmd := exec.Command("/proc/self/exe", "--http") // Closing its input ends it.
	cmd.Dir = "/"
	cmd.Env = []string{"GOMEMLIMIT=64MiB", "GOMAXPROCS=2"}
	cmd.ExtraFiles = []*os.File{listener}
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Credential: &p.user}
	if os.Geteuid() == int(p.user.Uid) {
		cmd.SysProcAttr.Credential = nil
	}
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := p.runner.Start(ctx, cmd); err != nil {
		return fmt.Errorf("start the process as user %d: %w; this requires CAP_SETUID and CAP_SETGID", p.user.Uid, err)
	}
	defer context.AfterFunc(ctx, func() { input.Close() })()
	if _, err = input.Write(append(options, '\n')); err == nil {
		p.log.Info("HTTP listener started", "address", p.config.Listen)
	}
	err = cmd.Wait()
	if output.last != "" {
		err = errors.Join(errors.New(script.Summary("the process exited", output.last)), err)
	}
	return err
}

// options returns the child's web.Options as JSON. The daemon reads the TLS key, because the child's user cannot.
func (p *httpProcess) options(socket string) ([]byte, error) {
	o := web.Options{
		Socket:   socket,
		Password: p.config.Password,
		Open:     p.config.Password == "" && p.config.Listen.Addr().IsLoopback(),
	}
	if p.config.Certificate != "" {
		var err, keyErr error
		o.Certificate, err = os.ReadFile(p.config.Certificate)
		o.Key, keyErr = os.ReadFile(p.config.Key)
		if err := errors.Join(err, keyErr); err != nil {
			return nil, fmt.Errorf("read the certificate of the HTTP listener: %w", err)
		}
	}
	return json.Marshal(o)
}

// httpOutput logs what the HTTP process writes to standard error. It keeps only the last write, which explains an exit.
type httpOutput struct {
	log  *slog.Logger
	last string
}

func (o *httpOutput) Write(text []byte) (int, error) {
	o.last = string(text)
	o.log.Info("HTTP listener output", "text", script.OneLine(o.last))
	return len(text), nil
}
