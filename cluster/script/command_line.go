package script

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// commandLine returns the arguments for execve. A script without a #! line is run by /bin/sh, as in keepalived.
func commandLine(path string, args []string) []string {
	line := append([]string{path}, args...)
	f, err := os.Open(path)
	if err != nil {
		return line // it may be readable only by the script user; otherwise execve reports the error
	}
	defer f.Close()
	magic := make([]byte, 4)
	if _, err := io.ReadFull(f, magic); err == nil && (strings.HasPrefix(string(magic), "#!") || string(magic) == "\x7fELF") {
		return line
	}
	return append([]string{"/bin/sh"}, line...)
}

// runsUnderSystemd reports whether the daemon was started by systemd.
func runsUnderSystemd() bool {
	_, err := os.Stat("/run/systemd/system") // see sd_booted(3)
	return err == nil && os.Getenv("INVOCATION_ID") != ""
}

// inTransientUnit wraps a command line in systemd-run, with the deadline of ctx as its time limit. A child of the daemon
// cannot leave the sandbox of the daemon's unit; for example, it could not mount a disk.
func inTransientUnit(ctx context.Context, line, env []string) []string {
	unit := []string{"systemd-run", "--quiet", "--wait", "--pipe", "--collect", "--description=script of vipd: " + line[0]}
	if deadline, ok := ctx.Deadline(); ok {
		unit = append(unit, "--property=RuntimeMaxSec="+strconv.Itoa(max(int(time.Until(deadline).Seconds()), 1)))
	}
	for _, variable := range env {
		unit = append(unit, "--setenv="+variable)
	}
	unit = append(unit, "--")
	for _, word := range line {
		unit = append(unit, strings.ReplaceAll(word, "$", "$$")) // systemd would expand variables
	}
	return unit
}
