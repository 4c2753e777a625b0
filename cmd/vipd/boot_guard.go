package main

import (
	"errors"
	"log/slog"

	"vipd/cmd/vipd/nodefile"
	"vipd/storage"
	"vipd/vip/fence"
)

// guard implements --guard. It fences the cluster's virtual IPs at boot, so that this host cannot serve one before the
// daemon has a lease.
func guard(file nodefile.File, log *slog.Logger) (err error) {
	if file.Fence != nodefile.FenceNFTables {
		return nil
	}
	dir, err := storage.Open(file.DataDir) // fails if a daemon is running
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	g, err := dir.Guard()
	if err != nil || len(g.Addresses) == 0 {
		return err
	}
	f, err := fence.Create(fence.Options{Guard: g.Addresses, Shared: g.Shared})
	if err != nil {
		return err
	}
	f.Detach()
	log.Info("virtual IPs are blocked until vipd runs", "addresses", len(g.Addresses))
	return nil
}
