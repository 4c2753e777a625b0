package main

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"

	"vipd/cmd/vipd/nodefile"
)

// stuckWriter blocks until it is released.
type stuckWriter struct {
	release chan struct{}
	mu      sync.Mutex
	got     strings.Builder
}

func (w *stuckWriter) Write(p []byte) (int, error) {
	<-w.release
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.got.Write(p)
}

func TestLoggingNeverBlocks(t *testing.T) {
	to := &stuckWriter{release: make(chan struct{})}
	w := startAsyncWriter(to)
	for i := range maxQueuedLines + 100 {
		fmt.Fprintf(w, "line %d\n", i) // A synchronous writer would block here.
	}
	close(to.release)
	for w.dropped.Load() > 0 || len(w.lines) == maxQueuedLines {
		fmt.Fprint(w, "later\n")
	}
	w.lines <- nil // This is close without its timeout, which a busy machine could exceed.
	<-w.done
	to.mu.Lock()
	defer to.mu.Unlock()
	text := to.got.String()
	for _, line := range []string{"line 0\n", "\nline 4000\n"} {
		if !strings.Contains(text, line) {
			t.Errorf("%q is missing, although it fitted into the queue", line)
		}
	}
	if !strings.Contains(text, "log messages were lost because they could not be written in time") {
		t.Error("the log does not report the lost messages")
	}
}

// Each line in the journal has the correct priority, and no time, which the journal adds.
func TestJournalLevels(t *testing.T) {
	var out bytes.Buffer
	log := newLogger(nodefile.Log{Format: "text"}, slog.LevelDebug, &out, true).With("node", "n1")
	log.Debug("a")
	log.Info("b")
	log.Warn("c")
	log.Error("d")
	var got []string
	for line := range bytes.Lines(out.Bytes()) {
		got = append(got, strings.TrimSpace(string(line)))
	}
	want := []string{
		"<7>level=DEBUG msg=a node=n1", "<6>level=INFO msg=b node=n1", "<4>level=WARN msg=c node=n1",
		"<3>level=ERROR msg=d node=n1",
	}
	for i := range want {
		if i >= len(got) || got[i] != want[i] {
			t.Fatalf("%q, want %q", got, want)
		}
	}
	out.Reset()
	newLogger(nodefile.Log{Format: "json"}, slog.LevelDebug, &out, true).Warn("level=INFO")
	if want := `<4>{"level":"WARN","msg":"level=INFO"}` + "\n"; out.String() != want {
		t.Errorf("%q, want %q", &out, want)
	}
	if isJournal(os.Stderr) && os.Getenv("JOURNAL_STREAM") == "" {
		t.Error("standard error was mistaken for the journal")
	}
}
