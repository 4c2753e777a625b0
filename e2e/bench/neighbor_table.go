package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
)

// neighborLimit is the sysctl that limits the ARP entries of all network namespaces together. Its default of 1024 is too
// low for 30 hosts, or for 20 labs at once.
const neighborLimit = "/proc/sys/net/ipv4/neigh/default/gc_thresh3"

const neededNeighbors = 16384

// enlargeNeighborTable raises neighborLimit if necessary, and returns a function that restores the previous value.
func enlargeNeighborTable() (restore func() error, err error) {
	unchanged := func() error { return nil }
	previous, err := os.ReadFile(neighborLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return unchanged, nil // Inside a container, the limit is not visible.
	}
	if err != nil {
		return nil, err
	}
	if leadingNumber(string(previous)) >= neededNeighbors {
		return unchanged, nil
	}
	if err := os.WriteFile(neighborLimit, []byte(strconv.Itoa(neededNeighbors)), 0); err != nil {
		return nil, fmt.Errorf("enlarge the ARP table: %w", err)
	}
	return func() error { return os.WriteFile(neighborLimit, previous, 0) }, nil
}
