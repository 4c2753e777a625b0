package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// paint colours text for a terminal. It leaves the text unchanged in a pipe or if NO_COLOR is set.
type paint bool

func paintFor(w io.Writer) paint {
	return paint(isTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb")
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

func (p paint) bold(s string) string   { return p.with("1", s) }
func (p paint) faint(s string) string  { return p.with("2", s) }
func (p paint) red(s string) string    { return p.with("31", s) }
func (p paint) green(s string) string  { return p.with("32", s) }
func (p paint) yellow(s string) string { return p.with("33", s) }

func (p paint) with(code, s string) string {
	if !p {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// readingTime is how long a chapter stays on the screen before the next one begins.
const readingTime = 3 * time.Second

// pauseForReading gives the viewer time to read. It returns at once if the output is not a terminal.
func (d *demo) pauseForReading(ctx context.Context) {
	if !isTerminal(d.out) {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(readingTime):
	}
}

// chapter prints a heading.
func (d *demo) chapter(format string, args ...any) {
	fmt.Fprintf(d.out, "\n%s\n", d.paint.bold("== "+fmt.Sprintf(format, args...)))
}

// say prints a line of narration.
func (d *demo) say(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }
