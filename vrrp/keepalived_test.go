package vrrp_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/need"
)

// keepalived is a real keepalived in a namespace. It is killed when the test ends.
type keepalived struct {
	cmd    *exec.Cmd
	dir    string
	log    syncBuffer
	done   chan error
	killed bool
}

// syncBuffer collects what a process prints.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// startKeepalived runs keepalived's VRRP part with a configuration, in the foreground, with its own files.
func startKeepalived(t testing.TB, n *namespace, config string) *keepalived {
	t.Helper()
	need.Tools(t, "keepalived")
	k := &keepalived{dir: t.TempDir(), done: make(chan error, 1)}
	file := filepath.Join(k.dir, "keepalived.conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	k.cmd = n.Command("keepalived", "-n", "-l", "-D", "-P", "-f", file, "-p", k.path("pid"), "-r", k.path("vrrp.pid"))
	k.cmd.Stdout = &k.log
	k.cmd.Stderr = &k.log
	if err := k.cmd.Start(); err != nil {
		t.Fatalf("start keepalived: %v", err)
	}
	go func() { k.done <- k.cmd.Wait() }()
	t.Cleanup(func() {
		k.Kill(t)
		if t.Failed() {
			t.Logf("keepalived's log:\n%s", k.Log())
		}
	})
	return k
}

func (k *keepalived) path(name string) string { return filepath.Join(k.dir, name) }

// Log returns keepalived's output so far.
func (k *keepalived) Log() string { return k.log.String() }

// Count returns how often a text occurs in the log.
func (k *keepalived) Count(text string) int { return strings.Count(k.Log(), text) }

// Kill ends keepalived without a priority 0 advert. The parent is stopped first, so that it neither restarts its child
// nor sends it SIGTERM.
func (k *keepalived) Kill(t testing.TB) {
	t.Helper()
	if k.killed {
		return
	}
	k.killed = true
	parent := k.cmd.Process
	if err := parent.Signal(syscall.SIGSTOP); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("stop keepalived: %v", err)
	}
	k.killChild(t)
	if err := parent.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("kill keepalived: %v", err)
	}
	select {
	case err := <-k.done:
		t.Log("keepalived exited:", err)
	case <-time.After(10 * time.Second):
		t.Error("keepalived did not exit")
	}
}

// killChild kills the process that runs VRRP, if it has started.
func (k *keepalived) killChild(t testing.TB) {
	t.Helper()
	text, err := os.ReadFile(k.path("vrrp.pid"))
	if err != nil {
		return
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Errorf("keepalived's pid file: %v", err)
		return
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		t.Errorf("kill keepalived's child %d: %v", pid, err)
	}
}
