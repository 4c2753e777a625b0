package vrrp

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// OtherProgram reports whether another program has a VRRP socket in this network namespace. keepalived and FRR's vrrpd
// have one even while they are BACKUP and send nothing. The caller must not open or close a Conn concurrently.
func OtherProgram() (bool, error) {
	var sockets []string
	for _, file := range []string{"/proc/thread-self/net/raw", "/proc/thread-self/net/raw6"} {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // IPv6 may be off
			return false, fmt.Errorf("look for VRRP sockets: %w", err)
		}
		for line := range bytes.Lines(text) {
			// The second field has the local address and the IP protocol, and the tenth has the inode (see
			// raw_sock_seq_show in net/ipv4/raw.c).
			fields := strings.Fields(string(line))
			if len(fields) > 9 && strings.HasSuffix(fields[1], fmt.Sprintf(":%04X", Protocol)) {
				sockets = append(sockets, "socket:["+fields[9]+"]")
			}
		}
	}
	if len(sockets) == 0 {
		return false, nil
	}
	self, err := procfs.Self()
	if err != nil {
		return false, err
	}
	own, err := self.FileDescriptorTargets()
	return slices.ContainsFunc(sockets, func(s string) bool { return !slices.Contains(own, s) }), err
}
