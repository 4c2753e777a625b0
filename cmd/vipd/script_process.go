package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"vipd/cluster/script"
	"vipd/vip/realtime"
)

// scriptProcess returns the command for the process that starts the daemon's scripts; see [script.Helper]. The process
// inherits the daemon's capabilities, because it has to change the user of each script.
func scriptProcess(ctx context.Context) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "--scripts")
	cmd.Dir = "/"
	cmd.Env = []string{
		"GOMAXPROCS=2",
		"PATH=" + os.Getenv("PATH"),
		"INVOCATION_ID=" + os.Getenv("INVOCATION_ID"), // tells the process whether it runs under systemd
	}
	cmd.Stderr = os.Stderr
	return cmd
}

// serveScripts implements --scripts.
func serveScripts(ctx context.Context, stdout io.Writer) error {
	if err := realtime.Resign(); err != nil {
		return fmt.Errorf("give up real-time scheduling: %w", err)
	}
	// A signal for the daemon may reach its whole process group. This process has to survive that, because a stopping
	// daemon still runs scripts. main already catches SIGINT and SIGTERM.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	return script.Serve(context.WithoutCancel(ctx), os.Stdin, stdout)
}
