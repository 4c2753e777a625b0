package script

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/need"
)

// When its context ends, a script is terminated together with its children, whether or not they ignore SIGTERM.
func TestExecKillsChildren(t *testing.T) {
	need.Root(t)
	for name, text := range map[string]string{
		"SIGTERM ends both":         `sleep 1000 >"$1" & wait`,
		"the child ignores SIGTERM": `(trap '' TERM; exec sleep 1000 >"$1") & wait`,
		"both ignore SIGTERM":       `trap '' TERM; sleep 1000 >"$1" & wait`,
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp("/var/lib", "vipd-scripts-test") // other users can write to /tmp
			must(t, err)
			t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
			path := filepath.Join(dir, "script")
			must(t, os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755))
			fifo := filepath.Join(dir, "fifo")
			must(t, syscall.Mkfifo(fifo, 0o600))

			runner := NewRunner(Policy{Dirs: []string{dir}})
			go runner.Run(t.Context())
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			result := make(chan error, 1)
			go func() {
				_, err := runner.Exec(ctx, Command{Path: path, Args: []string{fifo}})
				result <- err
			}()

			output, err := os.Open(fifo) // blocks until the child is running
			must(t, err)
			defer output.Close()
			cancel()
			if err := <-result; !errors.Is(err, context.Canceled) {
				t.Errorf("Exec returned %v, want the error of the context", err)
			}
			must(t, output.SetReadDeadline(time.Now().Add(time.Minute)))
			if _, err := io.ReadAll(output); err != nil {
				t.Errorf("the child is still running: %v", err)
			}
		})
	}
}

// A failover waits for hooks, so they keep the normal priority even after a background script has run.
func TestOnlyBackgroundScriptsAreNice(t *testing.T) {
	need.Root(t)
	runner := NewRunner(Policy{Dirs: []string{"/usr/bin"}})
	go runner.Run(t.Context())
	for _, tt := range []struct {
		background bool
		want       string
	}{{true, "5\n"}, {false, "0\n"}} {
		got, err := runner.Exec(t.Context(), Command{Path: "/usr/bin/nice", Background: tt.background})
		if err != nil || got != tt.want {
			t.Errorf("with Background %t, the nice value is %q (%v), want %q", tt.background, got, err, tt.want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
