package main

import (
	"io"
	"log/slog"
	"net"
	"time"

	"vipd/cmd/vipd/nodefile"
	"vipd/storage"
	"vipd/vip"
	"vipd/vip/fence"
	"vipd/vip/realtime"
)

// A sweeper removes the virtual IPs of a daemon whose lease has ended. The fence blocks them anyway, but a firewall
// reload removes the fence, and a daemon that hangs or is dead does not create it again.
type sweeper struct {
	dataDir string
	log     *slog.Logger
}

// cleanUp implements --clean-up. It does the helper process's last jobs after systemd has killed that process.
func cleanUp(f flags, stderr io.Writer) error {
	file, err := f.loadNodeFile()
	if err != nil { // The daemon may have been started before the mistake was made.
		file = nodefile.Defaults()
		file.DataDir = nodefile.GuessDataDir(f.config)
	}
	if file.Witness {
		return nil
	}
	if conn, err := net.Dial("unix", file.Socket); err == nil {
		return conn.Close() // The addresses belong to another daemon, which is why the unit's own has exited.
	}
	log := newLogger(file.Log, slog.LevelInfo, stderr, isJournal(stderr))
	if file.Realtime {
		_ = realtime.Become() // If this fails, it has failed for the daemon too, which has logged the remedy.
	}
	s := sweeper{dataDir: file.DataDir, log: log}
	s.executeWill(willOf(file))
	s.removeAfter(fence.Remaining)
	return nil
}

// removeUnless removes the addresses now, unless the daemon has a lease again. A daemon sets the alarm before it adds
// an address, so asking after the addresses have been listed spares those of a new lease.
func (s sweeper) removeUnless(hasLease func() bool) {
	s.withLeftovers(func(leftovers vip.Leftovers) error {
		if hasLease() {
			return nil
		}
		return s.remove(leftovers)
	})
}

// removeAfter removes the addresses of a daemon that has exited when the rest of its lease has passed. Until then they
// are served, which shortens the downtime and makes a restart-hold possible.
//
// The kernel can do that by itself, but only in whole seconds. removeAfter therefore waits if less than a second remains.
func (s sweeper) removeAfter(remaining func() (time.Duration, error)) {
	s.withLeftovers(func(leftovers vip.Leftovers) error {
		left, err := remaining()
		if err != nil {
			s.log.Warn("cannot read when the lease ends", "error", err)
		}
		if left >= time.Second {
			return leftovers.ExpireAfter(left)
		}
		time.Sleep(left)
		return s.remove(leftovers)
	})
}

func (s sweeper) remove(leftovers vip.Leftovers) error {
	removed, err := leftovers.Remove()
	if len(removed) > 0 {
		s.log.Warn("removed virtual IPs because the daemon did not renew their lease", "addresses", removed)
	}
	return err
}

// withLeftovers calls do with the daemon's addresses, if it has any, and logs an error.
func (s sweeper) withLeftovers(do func(vip.Leftovers) error) {
	host, err := vip.Open(s.log)
	if err != nil {
		s.log.Error("cannot list the virtual IPs", "error", err)
		return
	}
	defer host.Close()
	guard, _ := storage.PeekGuard(s.dataDir) // Only kernels that cannot mark addresses need the list.
	leftovers, err := host.Leftovers(guard.Addresses)
	if err == nil && leftovers.Len() > 0 {
		err = do(leftovers)
	}
	if err != nil {
		s.log.Error("cannot remove the virtual IPs at the end of their lease", "error", err)
	}
}
