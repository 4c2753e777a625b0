package script

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// runsUnderSystemd reports whether the daemon was started by systemd.
func runsUnderSystemd() bool {
	_, err := os.Stat("/run/systemd/system") // see sd_booted(3)
	return err == nil && os.Getenv("INVOCATION_ID") != ""
}

// transientUnit is a systemd service that runs one script. A child of the daemon cannot leave the sandbox of the
// daemon's unit; for example, it could not mount a disk.
type transientUnit struct {
	name   string
	runner *Runner
	root   *syscall.Credential
}

func newTransientUnit(runner *Runner, root *syscall.Credential) *transientUnit {
	return &transientUnit{name: "vipd-script-" + rand.Text() + ".service", runner: runner, root: root}
}

// wrap returns a command line that runs line in the unit, and exits when it does. path names the script.
func (u *transientUnit) wrap(ctx context.Context, path string, line, env []string) []string {
	command := []string{
		"systemd-run", "--quiet", "--wait", "--pipe", "--collect",
		"--unit=" + u.name,
		"--description=vipd script " + path,
		"--property=KillMode=process",       // a server that the script starts must outlive the script
		"--property=DefaultDependencies=no", // systemd would otherwise refuse to start the unit during a shutdown
	}
	if deadline, ok := ctx.Deadline(); ok {
		// The daemon enforces the deadline. This limit applies only if the daemon dies first.
		limit := time.Until(deadline) + killAfter
		command = append(command, fmt.Sprintf("--property=RuntimeMaxSec=%dms", limit.Milliseconds()))
	}
	for _, variable := range env {
		command = append(command, "--setenv="+variable)
	}
	command = append(command, "--")
	for _, word := range line {
		command = append(command, strings.ReplaceAll(word, "$", "$$")) // systemd would expand variables
	}
	return command
}

// signal sends a signal to all processes of the unit, even if ctx has ended. Those are children of systemd, so they are
// not in the process group of systemd-run.
func (u *transientUnit) signal(ctx context.Context, s syscall.Signal) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), killAfter)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemctl", "kill", fmt.Sprintf("--signal=%d", s), u.name)
	cmd.Env = environment
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: u.root}
	if u.runner.Start(ctx, cmd) == nil {
		_ = cmd.Wait() // systemctl fails if the unit has already ended
	}
}
