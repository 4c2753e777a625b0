package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
)

var update = flag.Bool("update", false, "rewrite the golden files in testdata")

// serve runs an API server for the daemon and returns its socket.
func serve(t *testing.T, d *daemon) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "vipd.sock")
	serveAt(t, socket, d)
	return socket
}

// serveAt runs an API server for the daemon on the given socket, until stop is called or the test ends.
func serveAt(t *testing.T, socket string, d *daemon) (stop func()) {
	t.Helper()
	listener, err := api.Listen(socket, api.Access{})
	if err != nil {
		t.Error(err)
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- api.Serve(ctx, listener, d.handlers(), api.Access{}, slog.New(slog.DiscardHandler)) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// invocation is one run of vipctl with its results.
type invocation struct {
	stdout, stderr bytes.Buffer
	code           int
}

func vipctl(ctx context.Context, stdin string, args ...string) *invocation {
	var i invocation
	i.code = run(ctx, args, strings.NewReader(stdin), &i.stdout, &i.stderr)
	return &i
}

// transcript returns the output, the exit code, and the requests to the daemon.
func transcript(args []string, i *invocation, d *daemon) string {
	var b strings.Builder
	fmt.Fprintf(&b, "$ vipctl %s\n%s", strings.Join(args, " "), i.stdout.String())
	for line := range strings.Lines(i.stderr.String()) {
		fmt.Fprintf(&b, "2> %s", line)
	}
	fmt.Fprintf(&b, "exit %d\n", i.code)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, call := range d.calls {
		fmt.Fprintln(&b, "request:", call)
	}
	return b.String()
}

// clock matches a time of day in the output, which differs from run to run.
var clock = regexp.MustCompile(`since (\d+ \w+ )?\d\d:\d\d(:\d\d)?`)

// golden compares text with a file in testdata.
func golden(t *testing.T, name, text string) {
	t.Helper()
	text = clock.ReplaceAllString(text, "since TIME")
	file := filepath.Join("testdata", strings.ReplaceAll(name, " ", "_")+".txt")
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), text); diff != "" {
		t.Errorf("%s (-want +got):\n%s", file, diff)
	}
}
