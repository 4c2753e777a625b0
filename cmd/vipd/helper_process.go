package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
	"vipd/vip/clock"
	"vipd/vip/fence"
	"vipd/vip/realtime"
)

// alarmDescriptor is the helper process's file descriptor for the daemon's alarm: the first of [exec.Cmd.ExtraFiles].
const alarmDescriptor = 3

// logFormatVariable passes log.format to the helper process. The node file may have become invalid since the daemon
// read it.
const logFormatVariable = "VIPD_LOG_FORMAT"

// helperCommand returns the commands that start the helper process; see [script.Helper]. The process inherits the
// daemon's capabilities, because it has to change the user of each script and to remove addresses.
func helperCommand(alarm *clock.Alarm, file nodefile.File) func(context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "/proc/self/exe", "--helper", "--data", file.DataDir)
		cmd.Dir = "/"
		cmd.Env = []string{
			"GOMAXPROCS=2",
			"PATH=" + os.Getenv("PATH"),
			"INVOCATION_ID=" + os.Getenv("INVOCATION_ID"), // tells the process whether it runs under systemd
			"JOURNAL_STREAM=" + os.Getenv("JOURNAL_STREAM"),
			logFormatVariable + "=" + file.Log.Format,
		}
		cmd.Stderr = os.Stderr
		cmd.ExtraFiles = []*os.File{alarm.File()}
		// A signal to the daemon's process group must not stop or kill this process too.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		return cmd
	}
}

// serveHelper implements --helper. It runs the daemon's scripts. When the lease ends, it kills the prepare and release
// scripts and removes the virtual IPs, whether the daemon is running, hangs or has exited.
func serveHelper(ctx context.Context, dataDir string, stdout, stderr io.Writer) error {
	if err := realtime.Resign(); err != nil {
		return fmt.Errorf("give up real-time scheduling: %w", err)
	}
	// This process ends only after the daemon, which still runs scripts while it stops, and which may close this
	// process's output at any time. main already catches SIGINT and SIGTERM.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE)
	alarm, err := clock.InheritAlarm(alarmDescriptor)
	if err != nil {
		return err
	}
	log := newLogger(nodefile.Log{Format: os.Getenv(logFormatVariable)}, slog.LevelInfo, stderr, isJournal(stderr))
	addresses := sweeper{dataDir: dataDir, log: log}
	hasLease := func() bool { return alarm.Remaining() > 0 }
	lease := script.NewLease(hasLease)

	// Removing thousands of addresses takes a while, and must not delay the end of later scripts.
	rang := make(chan struct{}, 1)
	var watchers sync.WaitGroup
	watchers.Go(func() {
		defer close(rang)
		alarm.Wait(func() {
			lease.End()
			select {
			case rang <- struct{}{}:
			default:
			}
		})
	})
	watchers.Go(func() {
		for range rang {
			addresses.removeUnless(hasLease)
		}
	})

	err = script.Serve(context.WithoutCancel(ctx), os.Stdin, stdout, lease)
	addresses.removeAfter(func() (time.Duration, error) {
		if left := alarm.Remaining(); left > 0 {
			return left, nil
		}
		return fence.Remaining() // The daemon may have failed before it adopted a restart-hold.
	})
	err = errors.Join(err, alarm.Close())
	watchers.Wait()
	return err
}
