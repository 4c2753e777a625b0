package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/e2e/need"
)

// asHelper makes this test's program run as the helper process.
const asHelper = "VIPD_TEST_AS_HELPER"

func TestMain(m *testing.M) {
	if os.Getenv(asHelper) == "" {
		os.Exit(m.Run())
	}
	// SIGUSR1 ends the lease.
	ended, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	lease := NewLease(func() bool { return ended.Err() == nil })
	context.AfterFunc(ended, lease.End)
	if Serve(context.Background(), os.Stdin, os.Stdout, lease) != nil {
		os.Exit(1)
	}
}

// startHelper returns a running Helper, and the path of a script that evaluates its first argument.
func startHelper(t *testing.T) (h *Helper, shell string) {
	t.Helper()
	need.Root(t)
	dir, err := os.MkdirTemp("/var/lib", "vipd-scripts-test") // other users can write to /tmp
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	shell = filepath.Join(dir, "shell")
	must(t, os.WriteFile(shell, []byte("#!/bin/sh\neval \"$1\"\n"), 0o755))
	h = NewHelper(Policy{Dirs: []string{dir}}, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "/proc/self/exe")
		cmd.Env = []string{asHelper + "=1"}
		return cmd
	}, clustertest.Quiet())
	var running sync.WaitGroup
	running.Go(func() { h.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return h, shell
}

func TestHelperReportsResults(t *testing.T) {
	h, shell := startHelper(t)
	output, err := h.Exec(t.Context(), Command{Path: shell, Args: []string{"echo $WORD"}, Env: []string{"WORD=hello"}})
	if output != "hello\n" || err != nil {
		t.Errorf("Exec = %q, %v; want hello", output, err)
	}

	output, err = h.Exec(t.Context(), Command{Path: shell, Args: []string{"echo broken >&2; exit 3"}})
	var exit interface{ ExitCode() int }
	if output != "broken\n" || !errors.As(err, &exit) || exit.ExitCode() != 3 || errors.Is(err, ErrCannotRun) {
		t.Errorf("Exec = %q, %v; want exit status 3", output, err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = h.Exec(ctx, Command{Path: shell, Args: []string{"sleep 1000"}})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Exec returned %v, want the error of the context", err)
	}

	h.Allow(Policy{})
	_, err = h.Exec(t.Context(), Command{Path: shell, Args: []string{"true"}})
	if !errors.Is(err, ErrCannotRun) {
		t.Errorf("after the policy has changed, Exec returned %v, want ErrCannotRun", err)
	}
}

// A script does not delay other scripts, and ends when its context does.
func TestHelperCancelsScript(t *testing.T) {
	h, shell := startHelper(t)
	fifo := filepath.Join(t.TempDir(), "fifo")
	must(t, syscall.Mkfifo(fifo, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, err := h.Exec(ctx, Command{Path: shell, Args: []string{"sleep 1000 >" + fifo}})
		result <- err
	}()
	output, err := os.Open(fifo) // blocks until the script is running
	must(t, err)
	defer output.Close()

	_, err = h.Exec(t.Context(), Command{Path: shell, Args: []string{"true"}})
	must(t, err)
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("Exec returned %v, want the error of the context", err)
	}
	must(t, output.SetReadDeadline(time.Now().Add(time.Minute)))
	if _, err := io.ReadAll(output); err != nil {
		t.Errorf("the script is still running: %v", err)
	}
}

func TestHelperRestartsAfterCrash(t *testing.T) {
	h, shell := startHelper(t)
	_, err := h.Exec(t.Context(), Command{Path: shell, Args: []string{"kill -9 $PPID; exec sleep 1000"}})
	if err == nil || !strings.Contains(err.Error(), "signal: killed") {
		t.Errorf("Exec returned %v, want it to report the crash", err)
	}
	for errors.Is(err, ErrCannotRun) || strings.Contains(fmt.Sprint(err), "signal: killed") {
		_, err = h.Exec(t.Context(), Command{Path: shell, Args: []string{"true"}})
	}
	must(t, err)
}

// The shell around a leased script passes on its output and status, and leaves its background processes alone.
func TestLeasedScriptThatEndsInTime(t *testing.T) {
	h, shell := startHelper(t)
	fifo := filepath.Join(t.TempDir(), "fifo")
	must(t, syscall.Mkfifo(fifo, 0o600))
	text := "cat; echo server >" + fifo + " 2>&- & echo started; exit 3"
	output, err := h.Exec(t.Context(), Command{Path: shell, Args: []string{text}, Leased: true})
	var exit interface{ ExitCode() int }
	if output != "started\n" || !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("Exec = %q, %v; want exit status 3", output, err)
	}
	written, err := os.ReadFile(fifo)
	must(t, err)
	clustertest.Diff(t, "output of the server", "server\n", string(written))
}

// A leased script and its children are killed, even if they ignore SIGTERM and are starting more children.
func TestLeasedScriptIsKilled(t *testing.T) {
	for name, tt := range map[string]struct {
		signal syscall.Signal // for the helper process
		want   string
	}{
		"the lease ends":       {syscall.SIGUSR1, ErrLeaseEnded.Error()},
		"the helper is killed": {syscall.SIGKILL, "signal: killed"},
	} {
		t.Run(name, func(t *testing.T) {
			h, shell := startHelper(t)
			fifo := filepath.Join(t.TempDir(), "fifo")
			must(t, syscall.Mkfifo(fifo, 0o600))
			result := make(chan error, 1)
			go func() {
				// timeout(1) moves to a process group of its own before its child opens the pipe.
				children := "numbers=$(seq 200); exec >" + fifo + "; for n in $numbers; do sleep 100 & done; wait"
				text := "trap '' TERM; timeout 1000 sh -c '" + children + "'"
				_, err := h.Exec(t.Context(), Command{Path: shell, Args: []string{text}, Leased: true})
				result <- err
			}()
			output, err := os.Open(fifo) // blocks until the script is running
			must(t, err)
			defer output.Close()

			parent, err := h.Exec(t.Context(), Command{Path: shell, Args: []string{"printf $PPID"}})
			must(t, err)
			helper, err := strconv.Atoi(parent)
			must(t, err)
			must(t, syscall.Kill(helper, tt.signal))
			must(t, output.SetReadDeadline(time.Now().Add(time.Minute)))
			if _, err := io.ReadAll(output); err != nil {
				t.Errorf("the script is still running: %v", err)
			}
			if err := <-result; !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("Exec returned %v, want %s", err, tt.want)
			}
		})
	}
}

func TestLeasedScriptDoesNotStartWithoutALease(t *testing.T) {
	_, shell := startHelper(t)
	runner := NewRunner(Policy{Dirs: []string{filepath.Dir(shell)}})
	if _, err := runner.Exec(t.Context(), Command{Path: shell, Leased: true}); !errors.Is(err, ErrLeaseEnded) {
		t.Errorf("Exec returned %v, want ErrLeaseEnded", err)
	}
}

func TestDigestFollowsTheText(t *testing.T) {
	h, shell := startHelper(t)
	twin := filepath.Join(filepath.Dir(shell), "twin")
	must(t, os.WriteFile(twin, []byte("#!/bin/sh\neval \"$1\"\n"), 0o755))
	if a, b := h.Digest(t.Context(), shell), h.Digest(t.Context(), twin); a == "" || a != b {
		t.Errorf("equal scripts have the digests %q and %q", a, b)
	}
	for text, hasDigest := range map[string]bool{"#!/bin/sh\neval \"$2\"\n": true, elfMagic: false} {
		must(t, os.WriteFile(twin+".new", []byte(text), 0o755))
		must(t, os.Rename(twin+".new", twin))
		if got := h.Digest(t.Context(), twin); got == h.Digest(t.Context(), shell) || (got != "") != hasDigest {
			t.Errorf("%q has the digest %q", text, got)
		}
	}
	clustertest.Diff(t, "digest of a file outside script_dirs", "", h.Digest(t.Context(), "/etc/passwd"))
}
