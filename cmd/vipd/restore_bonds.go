package main

import (
	"context"
	"io"
	"log/slog"

	"vipd/bond"
	"vipd/cmd/vipd/nodefile"
)

// restoreBonds creates the missing bonds of the last configuration that worked. It runs at boot and whenever the daemon
// fails, so that the host stays reachable. dataDir overrides the node file's data_dir unless it is empty.
func restoreBonds(ctx context.Context, config, dataDir string, stderr io.Writer) error {
	if dataDir == "" {
		dataDir = nodefile.GuessDataDir(config)
	}
	monitor := bond.NewMonitor(slog.New(slog.NewTextHandler(stderr, nil)), bond.HostLinks)
	monitor.UseStore(bond.Store{Dir: dataDir})
	return monitor.Restore(ctx)
}
