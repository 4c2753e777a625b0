package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// fakeNode is a node whose lease loop last ran as long ago as the test specifies.
type fakeNode struct{ idle time.Duration }

func (p fakeNode) SinceLastTick() time.Duration { return p.idle }
func (p fakeNode) Describe() string             { return "here" }

// listen receives the messages to the service manager. The sender blocks when about ten of them are unread
// (net.unix.max_dgram_qlen).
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

// The watchdog is notified four times per timeout, and only while the lease loop runs.
func TestWatchdog(t *testing.T) {
	conn := listen(t)
	t.Setenv("WATCHDOG_USEC", "4000000")
	for idle, eachSecond := range map[time.Duration]string{0: "WATCHDOG=1" + "STATUS=here", time.Minute: "STATUS=here"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			(&notifier{log: slog.New(slog.DiscardHandler)}).run(ctx, fakeNode{idle})
		})
		if got, want := drain(conn), strings.Repeat(eachSecond, 3); got != want {
			t.Errorf("with a lease loop that last ran %v ago: got %q, want %q", idle, got, want)
		}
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
