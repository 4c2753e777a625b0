package script

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// commandLine returns how to run a script. One without a first line that names its interpreter is for the shell, as in keepalived.
func commandLine(path string, args []string) []string {
	line := append([]string{path}, args...)
	f, err := os.Open(path)
	if err != nil {
		return line // only its user may read it; the kernel says what is wrong
	}
	defer f.Close()
	begin := make([]byte, 4)
	if _, err := io.ReadFull(f, begin); err == nil && (strings.HasPrefix(string(begin), "#!") || string(begin) == "\x7fELF") {
		return line
	}
	return append([]string{"/bin/sh"}, line...)
}

// isUnit reports whether systemd runs this daemon.
func isUnit() bool {
	_, err := os.Stat("/run/systemd/system") // see sd_booted(3)
	return err == nil && os.Getenv("INVOCATION_ID") != ""
}

// unitOf returns how to run a command in a unit of its own, which systemd ends when ctx does. The restrictions of the daemon's unit
// cannot be taken back from a child: it could not mount a disk, for example.
func unitOf(ctx context.Context, line, env []string) []string {
	unit := []string{"systemd-run", "--quiet", "--wait", "--pipe", "--collect", "--description=script of vipd: " + line[0]}
	if end, limited := ctx.Deadline(); limited {
		unit = append(unit, "--property=RuntimeMaxSec="+strconv.Itoa(max(int(time.Until(end).Seconds()), 1)))
	}
	for _, variable := range env {
		unit = append(unit, "--setenv="+variable)
	}
	unit = append(unit, "--")
	for _, word := range line {
		unit = append(unit, strings.ReplaceAll(word, "$", "$$")) // systemd replaces variables
	}
	return unit
}
