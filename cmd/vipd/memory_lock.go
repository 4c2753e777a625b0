package main

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// lockExecutable locks the pages of the daemon's executable in memory. A host under memory pressure evicts them first,
// and lease renewals would then wait for the disk. It needs an RLIMIT_MEMLOCK of the executable's size.
//
// The heap is not locked, so that the Go runtime can return it. MemorySwapMax=0 in the unit keeps it out of swap.
func lockExecutable() error {
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	mappings, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mappings)) {
		if !strings.HasSuffix(line, " "+executable+"\n") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return fmt.Errorf("parse /proc/self/maps: %w", err)
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, start, end-start, 0); errno != 0 {
			return os.NewSyscallError("mlock", errno)
		}
	}
	return nil
}
