package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"vipd/cmd/vipd/nodefile"
)

// newLogger returns a logger that writes to w in the configured format. If forJournal is set, each line has a priority
// prefix and no timestamp.
func newLogger(config nodefile.Log, level slog.Leveler, w io.Writer, forJournal bool) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if forJournal {
		w = journalWriter{w}
		options.ReplaceAttr = withoutTime
	}
	if config.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// isJournal reports whether w is connected to systemd's journal.
func isJournal(w io.Writer) bool {
	connected, err := journal.StderrIsJournalStream()
	return connected && err == nil && w == io.Writer(os.Stderr)
}

// withoutTime removes the timestamp from a record, because the journal adds its own.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// journalWriter prefixes each record with its syslog priority (sd-daemon(3)), so that `journalctl -p warning` works. It
// relies on slog writing each record with one call, and on the level coming first when there is no timestamp.
type journalWriter struct{ io.Writer }

var (
	levelPattern     = regexp.MustCompile(`^(?:level=|{"level":")([A-Z]+)`)
	priorityPrefixes = map[string]string{"DEBUG": "<7>", "INFO": "<6>", "WARN": "<4>", "ERROR": "<3>"}
)

// Write implements io.Writer.
func (j journalWriter) Write(line []byte) (int, error) {
	prefix := ""
	if match := levelPattern.FindSubmatch(line); match != nil {
		prefix = priorityPrefixes[string(match[1])]
	}
	if _, err := j.Writer.Write(append([]byte(prefix), line...)); err != nil {
		return 0, err
	}
	return len(line), nil
}

const (
	maxQueuedLines = 4096
	flushTimeout   = time.Second
)

// asyncWriter writes log lines in a separate goroutine, so that a full disk or a hanging journal cannot block the
// daemon. It drops the lines that do not fit into its queue, and logs their number later.
type asyncWriter struct {
	out     io.Writer
	lines   chan []byte // nil ends the goroutine; the channel is never closed, because loggers may still write
	done    chan struct{}
	dropped atomic.Uint64
}

// startAsyncWriter starts a writer. The caller must close it.
func startAsyncWriter(out io.Writer) *asyncWriter {
	w := &asyncWriter{out: out, lines: make(chan []byte, maxQueuedLines), done: make(chan struct{})}
	go w.run()
	return w
}

// Write implements io.Writer. It never blocks and never fails.
func (w *asyncWriter) Write(line []byte) (int, error) {
	select {
	case w.lines <- slices.Clone(line):
	default:
		w.dropped.Add(1)
	}
	return len(line), nil
}

func (w *asyncWriter) run() {
	defer close(w.done)
	for line := range w.lines {
		if line == nil {
			return
		}
		if n := w.dropped.Swap(0); n > 0 {
			fmt.Fprintf(w.out, "%d log messages were lost because they could not be written in time\n", n)
		}
		_, _ = w.out.Write(line) // There is nowhere to report an error.
	}
}

// close waits up to flushTimeout for the queued lines to be written.
func (w *asyncWriter) close() {
	timeout := time.After(flushTimeout)
	select {
	case w.lines <- nil:
	case <-timeout:
		return
	}
	select {
	case <-w.done:
	case <-timeout:
	}
}
