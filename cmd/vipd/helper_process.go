package main

import (
	"context"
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

// alarms are the [platform.Alarms] that the daemon shares with its helper process.
type alarms struct{ scripts, addresses *clock.Alarm }

func newAlarms() (a alarms, err error) {
	a.scripts, err = clock.NewAlarm()
	if err == nil {
		a.addresses, err = clock.NewAlarm()
	}
	return a, err
}

// inheritAlarms returns the daemon's alarms in the helper process, which receives them as [exec.Cmd.ExtraFiles].
func inheritAlarms() (a alarms, err error) {
	const firstExtraFile = 3
	a.scripts, err = clock.InheritAlarm(firstExtraFile)
	if err == nil {
		a.addresses, err = clock.InheritAlarm(firstExtraFile + 1)
	}
	return a, err
}

func (a alarms) close() {
	a.scripts.Close()
	a.addresses.Close()
}

// These variables pass settings to the helper process. The node file may have become invalid since the daemon read it.
const (
	logFormatVariable = "VIPD_LOG_FORMAT"
	willVariable      = "VIPD_WILL"
)

// helperCommand returns the commands that start the helper process; see [script.Helper]. The process inherits the
// daemon's capabilities, because it has to change the user of each script and to remove addresses.
func helperCommand(alarms alarms, file nodefile.File) func(context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "/proc/self/exe", "--helper", "--data", file.DataDir)
		cmd.Dir = "/"
		cmd.Env = []string{
			"GOMAXPROCS=2",
			"PATH=" + os.Getenv("PATH"),
			"INVOCATION_ID=" + os.Getenv("INVOCATION_ID"), // tells the process whether it runs under systemd
			"JOURNAL_STREAM=" + os.Getenv("JOURNAL_STREAM"),
			logFormatVariable + "=" + file.Log.Format,
			willVariable + "=" + willOf(file),
		}
		cmd.Stderr = os.Stderr
		cmd.ExtraFiles = []*os.File{alarms.scripts.File(), alarms.addresses.File()}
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
	alarms, err := inheritAlarms()
	if err != nil {
		return err
	}
	log := newLogger(nodefile.Log{Format: os.Getenv(logFormatVariable)}, slog.LevelInfo, stderr, isJournal(stderr))
	addresses := sweeper{dataDir: dataDir, log: log}
	lease := script.NewLease(func() bool { return alarms.scripts.Remaining() > 0 })

	var watchers sync.WaitGroup
	watchers.Go(func() { alarms.scripts.Wait(lease.End) })
	watchers.Go(func() {
		alarms.addresses.Wait(func() {
			addresses.removeUnless(func() bool { return alarms.addresses.Remaining() > 0 })
		})
	})
	err = script.Serve(context.WithoutCancel(ctx), os.Stdin, stdout, lease)

	// The daemon has exited. Its alarm must not ring any more, because a new daemon may add addresses soon.
	leaseEnd := time.Now().Add(alarms.addresses.Remaining())
	alarms.close()
	watchers.Wait()
	addresses.executeWill(os.Getenv(willVariable))
	addresses.removeAfter(func() (time.Duration, error) {
		if left := time.Until(leaseEnd); left > 0 {
			return left, nil
		}
		return fence.Remaining() // The daemon may have failed before it adopted a restart-hold.
	})
	return err
}
