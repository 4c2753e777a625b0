package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"vipd/e2e/lab"
)

// syncDelay is how much longer each sync of a slow disk takes.
const syncDelay = 20 * time.Millisecond

// slowDisk is a system whose daemons' syncs are delayed by strace. Tracing also slows their other system calls slightly.
type slowDisk struct {
	system
	end     context.CancelFunc
	tracers sync.WaitGroup
}

// slowDiskVariant works only for faults that do not restart a daemon, because a new process would not be traced.
func slowDiskVariant(v variant) variant {
	return v.with("slow disk", func(ctx context.Context, sys system) (system, error) {
		life, end := context.WithCancel(ctx)
		d := &slowDisk{system: sys, end: end}
		for _, h := range sys.network().Hosts {
			for _, pid := range sys.pids(h) {
				if err := d.slowDown(ctx, life, pid); err != nil {
					return nil, errors.Join(err, d.close())
				}
			}
		}
		return d, nil
	})
}

// slowDown traces a process until the context life is done.
func (d *slowDisk) slowDown(ctx, life context.Context, pid int) error {
	syncs := "fsync,fdatasync"
	// A parent-death signal would fire when the starting thread exits, so none is set. strace exits with its tracee.
	cmd := exec.CommandContext(life, "strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace="+syncs,
		"-e", fmt.Sprintf("inject=%s:delay_enter=%d", syncs, syncDelay.Microseconds()), "-p", strconv.Itoa(pid))
	// On SIGTERM, strace detaches from the process.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("slow process %d down: %w", pid, err)
	}
	d.tracers.Go(func() { _ = cmd.Wait() }) // ended by a signal of ours, or with the process
	return until(ctx, fmt.Sprintf("strace has process %d", pid), func() (bool, error) { return traced(pid) })
}

// place makes sure that the disks are slow.
func (d *slowDisk) place(ctx context.Context, r role) (*lab.Host, error) {
	for _, h := range d.network().Hosts {
		for _, pid := range d.pids(h) {
			if slow, err := traced(pid); !slow {
				return nil, errors.Join(fmt.Errorf("the disk of %s is not slow any more", h), err)
			}
		}
	}
	return d.system.place(ctx, r)
}

// traced reports whether all threads of a process have a tracer.
func traced(pid int) (bool, error) {
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil || len(tasks) == 0 {
		return false, errors.Join(err, os.ErrNotExist)
	}
	for _, t := range tasks {
		text, err := os.ReadFile(t)
		if err != nil {
			return false, nil // the thread has just ended
		}
		if strings.Contains(string(text), "TracerPid:\t0\n") {
			return false, nil
		}
	}
	return true, nil
}

func (d *slowDisk) close() error {
	d.end()
	d.tracers.Wait()
	return d.system.close()
}
