package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// fakeNode is a node whose lease loop last ran as long ago as the test specifies.
type fakeNode struct{ idle atomic.Int64 }

func (p *fakeNode) SinceLastTick() time.Duration { return time.Duration(p.idle.Load()) }
func (p *fakeNode) Describe() string             { return "here" }

// listen receives the messages to the service manager.
func listen(t *testing.T) *net.UnixConn {
	t.Helper()
	name := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", name)
	return conn
}

// While the daemon is stopped, `systemctl status` shows its last status.
func TestLastStatus(t *testing.T) {
	conn := listen(t)
	s := &notifier{log: slog.New(slog.DiscardHandler)}
	s.update("member of a cluster", false)
	s.stopping()
	s.update("waiting for `vipctl init` or `vipctl join`", true) // A stopping node has no cluster.
	s.stopped(nil)
	s.stopped(errors.New("no space left"))
	want := "STATUS=member of a cluster" + "STOPPING=1\nSTATUS=handing over addresses" + "WATCHDOG=1" +
		"STATUS=stopped" + "STATUS=failed: no space left"
	if got := drain(conn); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The watchdog is notified only while the lease loop runs.
func TestWatchdog(t *testing.T) {
	conn := listen(t)
	t.Setenv("WATCHDOG_USEC", "40000")
	var p fakeNode
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&notifier{log: slog.New(slog.DiscardHandler)}).run(ctx, &p)
	}()
	receive := func() string {
		b := make([]byte, 1024)
		_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		n, err := conn.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
	if got := receive(); got != "WATCHDOG=1" {
		t.Errorf("first message: got %q", got)
	}
	if got := receive(); got != "STATUS=here" {
		t.Errorf("second message: got %q", got)
	}
	p.idle.Store(int64(time.Minute))
	cancel()
	<-done
	drain(conn)
	ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond) // ten watchdog intervals
	defer cancel()
	(&notifier{log: slog.New(slog.DiscardHandler)}).run(ctx, &p)
	if got := drain(conn); strings.Contains(got, "WATCHDOG") {
		t.Errorf("a daemon whose lease loop hangs sent %q", got)
	}
}

// drain returns all waiting messages.
func drain(conn *net.UnixConn) string {
	var all strings.Builder
	b := make([]byte, 1024)
	raw, err := conn.SyscallConn()
	for err == nil {
		var n int
		if controlErr := raw.Control(func(fd uintptr) { n, err = unix.Read(int(fd), b) }); controlErr != nil {
			err = controlErr
		}
		all.Write(b[:max(n, 0)])
	}
	return all.String()
}
