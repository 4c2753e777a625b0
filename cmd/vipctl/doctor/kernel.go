package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"vipd/cmd/vipd/nodefile"
)

// kernel checks the kernel's version, the drivers that the configuration needs, and nftables.
func (h Host) kernel(context.Context) []Finding {
	var found []Finding
	var name unix.Utsname
	if err := unix.Uname(&name); err == nil {
		release := unix.ByteSliceToString(name.Release[:])
		var major, minor int
		n, _ := fmt.Sscanf(release, "%d.%d", &major, &minor)
		tooOld := major < 5 || major == 5 && minor < 14
		if n == 2 && tooOld {
			found = append(found,
				Finding{Problem, "kernel", "Linux " + release + " is not supported: vipd requires 5.14 or later",
					"install a newer kernel"})
		}
		if len(h.File.Bonds) > 0 && !h.driver(release, "bonding") {
			found = append(found,
				Finding{Problem, "kernel", "the node file contains bonds, but the kernel has no bonding driver",
					"install the kernel modules package, then: modprobe bonding"})
		}
		for _, u := range h.virtualIPs() {
			if u.virtualMAC && !h.driver(release, "macvlan") {
				found = append(found,
					Finding{Problem, "kernel",
						"group " + u.group + " has a virtual MAC, but the kernel has no macvlan driver",
						"install the kernel modules package, then: modprobe macvlan"})
				break
			}
		}
	}
	if h.File.Fence != nodefile.FenceNFTables {
		return found // The daemon warns about this itself.
	}
	conn, err := nftables.New()
	if err == nil {
		_, err = conn.ListTables()
	}
	switch {
	case err == nil:
	case errors.Is(err, unix.EPERM):
		found = append(found, Finding{Note, "kernel", "checking nftables requires root",
			"sudo vipctl doctor"})
	default:
		found = append(found, Finding{Problem, "kernel",
			fmt.Sprintf("nftables, which enforces the lease, is unavailable: %v", err), "modprobe nf_tables"})
	}
	return found
}

// driver reports whether the kernel has a driver or can load it. It returns true for a built-in driver that cannot be
// detected.
func (h Host) driver(release, name string) bool {
	if _, err := os.Stat(filepath.Join(h.Root, "sys/module", name)); err == nil {
		return true
	}
	known := false
	for _, list := range []string{"modules.dep", "modules.builtin"} {
		text, err := os.ReadFile(filepath.Join(h.Root, "lib/modules", release, list))
		known = known || err == nil
		if strings.Contains(string(text), "/"+name+".ko") {
			return true
		}
	}
	return !known
}

// checkPrivileges checks the capabilities of the running daemon.
func (h Host) checkPrivileges(context.Context) []Finding {
	if h.Daemon == 0 {
		return nil
	}
	var sets [2]unix.CapUserData // The first word holds all relevant capabilities.
	if unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3, Pid: int32(h.Daemon)}, &sets[0]) != nil {
		return nil
	}
	return missingCapabilities(uint64(sets[0].Effective), h.File)
}

// missingCapabilities returns findings for capabilities that a daemon with this node file should have.
func missingCapabilities(effective uint64, file nodefile.File) []Finding {
	var found []Finding
	scripts := "scripts cannot run as " + cmp.Or(file.ScriptUser, "an unprivileged user") + ", so they do not run"
	for _, need := range []struct {
		name        string
		bit         uint
		wanted      bool
		severity    Severity
		consequence string
	}{
		{"CAP_NET_ADMIN", unix.CAP_NET_ADMIN, true, Problem, "it can neither add nor fence addresses"},
		{"CAP_NET_RAW", unix.CAP_NET_RAW, true, Problem, "it cannot announce addresses"},
		{"CAP_SYS_NICE", unix.CAP_SYS_NICE, file.Realtime, Warning, "it may lose its lease while the host is busy"},
		{"CAP_SETUID", unix.CAP_SETUID, true, Warning, scripts},
		{"CAP_SETGID", unix.CAP_SETGID, true, Warning, scripts},
		{"CAP_KILL", unix.CAP_KILL, true, Warning, "it cannot kill scripts that hang"},
	} {
		if need.wanted && effective&(1<<need.bit) == 0 {
			found = append(found,
				Finding{need.severity, "privileges", "the daemon runs without " + need.name + ": " + need.consequence,
					"add it to AmbientCapabilities and CapabilityBoundingSet with: systemctl edit vipd; then restart vipd"})
		}
	}
	return found
}
