package unit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// cgroupRoot is where systemd mounts the unified hierarchy.
const cgroupRoot = "/sys/fs/cgroup"

// keeperOf returns the name of the unit that runs [Permits.Keep] for a unit.
func keeperOf(unit string) string { return "vipd-lease@" + unit + ".service" }

// Keep is the main function of a keeper. It calls ready if the unit has a permit, and kills the unit when that expires or ctx ends.
func (dir Permits) Keep(ctx context.Context, unit string, ready func()) error {
	return dir.keep(ctx, unit, ready, func() error { return kill(cgroupRoot, unit) })
}

func (dir Permits) keep(ctx context.Context, unit string, ready func(), kill func() error) error {
	noLease := fmt.Errorf("%s must not run here, because this host does not hold its group", unit)
	p, err := dir.open(unit, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return noLease
	} else if err != nil {
		return err
	}
	defer p.Close()
	// The lock comes first. A daemon that does not see it has made the permit expire before the test below.
	if unix.Flock(int(p.file.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil || p.Remaining() == 0 {
		return noLease
	}
	ready()
	expired := make(chan struct{})
	go func() {
		defer close(expired)
		p.Wait()
	}()
	select {
	case <-expired:
	case <-ctx.Done():
	}
	p.Expire() // The daemon learns from this that the unit is gone.
	<-expired
	return kill()
}

// kill sends SIGKILL to all processes of a unit.
func kill(slice, unit string) error {
	return inCgroupOf(slice, unit, func(path string) error { return os.WriteFile(filepath.Join(path, "cgroup.kill"), []byte("1"), 0) })
}

// processesOf returns the PIDs of a unit's processes.
func processesOf(slice, unit string) (pids []string, err error) {
	err = inCgroupOf(slice, unit, func(cgroup string) error {
		return filepath.WalkDir(cgroup, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "cgroup.procs" {
				var text []byte
				text, err = os.ReadFile(path)
				pids = append(pids, strings.Fields(string(text))...)
			}
			return ignoreVanished(err)
		})
	})
	return pids, err
}

// inCgroupOf calls do with the directory of a unit's cgroup, if it has one. It searches the slices, because asking systemd could take
// too long.
func inCgroupOf(slice, unit string, do func(path string) error) error {
	entries, err := os.ReadDir(slice)
	for _, entry := range entries {
		path := filepath.Join(slice, entry.Name())
		switch name := entry.Name(); {
		case name == unit, name == "_"+unit: // systemd escapes names that the kernel might use, such as cpu.service.
			err = errors.Join(err, ignoreVanished(do(path)))
		case strings.HasSuffix(name, ".slice"):
			err = errors.Join(err, ignoreVanished(inCgroupOf(path, unit, do)))
		}
	}
	return err
}

func ignoreVanished(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}
