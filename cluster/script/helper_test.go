package script

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/need"
)

// asHelper makes this test's program run as the helper process.
const asHelper = "VIPD_TEST_AS_HELPER"

func TestMain(m *testing.M) {
	if os.Getenv(asHelper) == "" {
		os.Exit(m.Run())
	}
	if Serve(context.Background(), os.Stdin, os.Stdout) != nil {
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
	})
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
	_, err = h.Exec(t.Context(), Command{Path: shell, Args: []string{"true"}})
	must(t, err)
}
