package main

import (
	"log/slog"
	"os"
	"path/filepath"

	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/cluster/unit"
	"vipd/cmd/vipd/nodefile"
	"vipd/storage"
	"vipd/vip"
	"vipd/vip/fence"
)

// willOf returns the path of the daemon's will; see lease.Will.
func willOf(file nodefile.File) string {
	path, _ := filepath.Abs(file.Socket + ".will") // The helper process has another working directory.
	return path
}

// openWill returns where the daemon leaves its will. The caller must have locked the data directory. There is no will inside
// that directory, because a script would then have to wait for the disk.
func openWill(file nodefile.File, log *slog.Logger) (will platform.Will, closeWill func()) {
	if file.Witness || hasSocketInDataDir(file) {
		return platform.NoWill{}, func() {}
	}
	_ = os.MkdirAll(filepath.Dir(file.Socket), 0o755) // CreateWill reports the error.
	created, err := platform.CreateWill(willOf(file))
	if err != nil {
		log.Warn("if this daemon crashes, the failover will take one lease", "error", err)
		return platform.NoWill{}, func() {}
	}
	return created, func() { created.Close() }
}

// executeWill hands over the groups of a daemon that has died. It tells the voters last, and only if everything else has succeeded.
// Each step can be repeated, so it does not matter how far another process has come.
func (s sweeper) executeWill(path string) {
	platform.ExecuteWill(path, func(datagrams []platform.Datagram) {
		host, err := vip.Open(s.log)
		if err == nil {
			defer host.Close()
			err = s.release(host, datagrams)
		}
		if err != nil {
			s.log.Error("cannot hand over the groups of the dead daemon; its lease has to run out", "error", err)
		}
	})
}

func (s sweeper) release(host *vip.Host, datagrams []platform.Datagram) error {
	guard, _ := storage.PeekGuard(s.dataDir) // Only kernels that cannot mark addresses need the list.
	leftovers, err := host.Leftovers(guard.Addresses)
	if err != nil {
		return err
	}
	if script.RunsUnderSystemd() {
		if err := unit.PermitDir.RevokeAll(); err != nil {
			return err
		}
	}
	return fence.ShutThen(func() error {
		removed, err := leftovers.Remove()
		if err != nil {
			return err
		}
		for _, d := range datagrams {
			_ = d.Send() // Any datagram may get lost.
		}
		if len(removed) > 0 {
			s.log.Warn("released the virtual IPs of the dead daemon", "addresses", removed)
		}
		return nil
	})
}
