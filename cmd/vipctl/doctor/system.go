package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/script"
	"vipd/storage"
)

// checkClock checks how much NTP corrects the speed of the host's clock. Leases ignore the correction, but one that lasts shows
// how wrong the hardware is. They tolerate 1 % between two hosts, so each may deviate by half of that.
func (h Host) checkClock(context.Context) []Finding {
	var now unix.Timex
	if _, err := unix.Adjtimex(&now); err != nil {
		return nil
	}
	return checkClockRate(float64(now.Tick), float64(now.Freq))
}

// nominalTick is the unadjusted length of a clock tick in microseconds, at 100 ticks per second; see adjtimex(2).
const nominalTick = 10_000

// checkClockRate checks the fields of adjtimex(2): tick in microseconds, and freq in units of 2^-16 ppm.
func checkClockRate(tick, freq float64) []Finding {
	percent := (tick-nominalTick)/nominalTick*100 + freq/65536/1e4
	if percent > -0.5 && percent < 0.5 {
		return nil
	}
	return []Finding{{
		Severity: Warning,
		About:    "clock",
		Text: fmt.Sprintf("NTP corrects the clock's speed by %+.2f %%: that is harmless while it catches up with the time, "+
			"but if it lasts, the hardware clock is too inexact for leases", percent),
	}}
}

// checkScriptDirs checks that the daemon will trust the script directories.
func (h Host) checkScriptDirs(context.Context) []Finding {
	var found []Finding
	for _, dir := range h.File.ScriptDirs {
		err := script.TrustedDir(dir)
		if err == nil || errors.Is(err, fs.ErrNotExist) { // A missing directory contains no scripts.
			continue
		}
		// The error names the directory to change, which may be one above. It would be unwise to change one like /tmp.
		found = append(found, Finding{
			Severity: Problem,
			About:    "scripts",
			Text:     fmt.Sprintf("scripts in %s do not run: %v", dir, err),
			Remedy:   "if other users need that directory, move the scripts, and change `script_dirs` in the node file",
		})
	}
	return found
}

const (
	slowSync = 50 * time.Millisecond
	syncs    = 9
)

// checkDisk checks the free space and fsync latency of the data directory.
func (h Host) checkDisk(context.Context) (found []Finding) {
	add := func(severity Severity, text, remedy string) {
		found = append(found, Finding{Severity: severity, About: "disk", Text: text, Remedy: remedy})
	}
	dir := h.File.DataDir
	if free, err := storage.FreeSpace(dir); err == nil && free < storage.MinFreeSpace {
		add(Problem, fmt.Sprintf("%s has only %d MiB left; a node with a full disk cannot vote", dir, free>>20),
			`free some space; this lists the largest directories: du -xh "$(stat -c %m `+dir+`)" | sort -h | tail`)
	}
	took, err := syncTime(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist): // vipd creates the directory later
	case errors.Is(err, fs.ErrPermission):
		found = append(found, needsRoot("disk", "measuring disk latency"))
	case err != nil:
		add(Problem, fmt.Sprintf("cannot write to %s: %v", dir, err), "check the disk; dmesg may show the reason")
	case took > slowSync:
		add(Warning, fmt.Sprintf("fsync takes %v in the data directory, which delays every commit", took),
			"while vipd is stopped, copy it to a faster disk with `cp -a`, and mount the copy at "+dir+", also in /etc/fstab")
	}
	return found
}

// syncTime returns the median duration of several small synced writes.
func syncTime(dir string) (time.Duration, error) {
	file, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	var took []time.Duration
	for range syncs {
		began := time.Now()
		if _, err := file.WriteString("sync\n"); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took[len(took)/2].Round(time.Millisecond / 10), nil
}
