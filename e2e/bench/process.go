package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// process is a process in a machine.
type process struct {
	handle *os.Process
	name   string
	// innerPID is the ID within the machine. Those IDs start at 1 with each boot, so they give the order of creation.
	innerPID int
}

// processesBeside returns the other processes in the PID namespace of init, oldest first.
func processesBeside(init int) (processes, error) {
	namespace, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", init))
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var found processes
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == init {
			continue
		}
		if link, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid)); link != namespace {
			continue
		}
		// On Linux, FindProcess never fails. Its handle is a pidfd, so a later signal cannot hit a reused ID.
		handle, _ := os.FindProcess(pid)
		p := process{handle: handle}
		status := p.read("status")
		p.name = valueOf(status, "Name:")
		ids := strings.Fields(valueOf(status, "NSpid:"))
		if len(ids) == 0 {
			continue // The process has just exited.
		}
		p.innerPID = leadingNumber(ids[len(ids)-1])
		found = append(found, p)
	}
	slices.SortFunc(found, func(a, b process) int { return cmp.Compare(a.innerPID, b.innerPID) })
	return found, nil
}

// read returns a file from the process's directory in /proc, or "" if the process has exited.
func (p process) read(name string) string {
	return readText(fmt.Sprintf("/proc/%d/%s", p.handle.Pid, name))
}

// cpuTime returns the CPU time of the process's threads and of the children that it has waited for.
func (p process) cpuTime() time.Duration {
	// schedstat counts nanoseconds. The times in stat are sampled at clock ticks, which is too coarse for idle daemons.
	var total time.Duration
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.handle.Pid)) // The pattern is valid.
	for _, path := range threads {
		total += time.Duration(leadingNumber(readText(path)))
	}
	// In proc(5), cutime and cstime are fields 16 and 17, in units of 10 ms. The name in field 2 may contain spaces.
	_, afterName, _ := strings.Cut(p.read("stat"), ") ")
	if fields := strings.Fields(afterName); len(fields) > 14 {
		total += time.Duration(leadingNumber(fields[13])+leadingNumber(fields[14])) * 10 * time.Millisecond
	}
	return total
}

// processes is a set of processes in one machine.
type processes []process

// signal sends a signal to each process that still exists.
func (all processes) signal(signal syscall.Signal) error {
	for _, p := range all {
		if err := p.handle.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return fmt.Errorf("send %v to %s: %w", signal, p.name, err)
		}
	}
	return nil
}

// memory returns the resident memory in KiB. The processes map mostly the same files, so only the largest amount of
// file-backed memory counts.
func (all processes) memory() int {
	var anonymous, fileBacked int
	for _, p := range all {
		rollup := p.read("smaps_rollup")
		field := func(name string) int { return leadingNumber(valueOf(rollup, name)) }
		anonymous += field("Pss_Anon:")
		fileBacked = max(fileBacked, field("Rss:")-field("Anonymous:"))
	}
	return anonymous + fileBacked
}

// readText returns the content of a file, or "" if it cannot be read.
func readText(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// valueOf returns the rest of the first line that begins with key, without surrounding spaces, or "" if there is none.
func valueOf(text, key string) string {
	for line := range strings.Lines(text) {
		if value, found := strings.CutPrefix(strings.TrimSpace(line), key); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// leadingNumber returns the integer with which text begins, or 0.
func leadingNumber(text string) int {
	var n int
	_, _ = fmt.Sscan(text, &n)
	return n
}
