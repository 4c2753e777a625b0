package main

import (
	"context"
	"io"
	"log/slog"

	"vipd/cluster/unit"
	"vipd/cmd/vipd/nodefile"
	"vipd/vip/realtime"
)

// keep implements --keep. It reads no node file, because a mistake in that must not keep a service from starting.
func keep(ctx context.Context, service string, stderr io.Writer) error {
	systemd := notifier{log: newLogger(nodefile.Log{}, slog.LevelInfo, stderr, isJournal(stderr))}
	return unit.PermitDir.Keep(ctx, service, func() {
		systemd.ready(service + " may run")
		// These fail only where they have failed for the daemon too, which has logged the remedy.
		_ = realtime.Become()
		_ = lockExecutable()
	})
}
