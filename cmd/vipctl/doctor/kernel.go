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

// checkKernel checks the kernel's version, the drivers that the configuration needs, and nftables.
func (h Host) checkKernel(context.Context) []Finding {
	var found []Finding
	var name unix.Utsname
	if err := unix.Uname(&name); err == nil {
		release := unix.ByteSliceToString(name.Release[:])
		found = append(checkRelease(release), h.checkDrivers(release)...)
	}
	if h.File.Fence == nodefile.FenceNFTables { // The daemon itself warns about `fence: none`.
		found = append(found, checkNFTables()...)
	}
	return found
}

func checkRelease(release string) []Finding {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return nil
	}
	if major > 5 || (major == 5 && minor >= 14) {
		return nil
	}
	return []Finding{{
		Severity: Problem,
		About:    "kernel",
		Text:     "Linux " + release + " is not supported: vipd requires 5.14 or later",
		Remedy:   "install a newer kernel",
	}}
}

func (h Host) checkDrivers(release string) []Finding {
	var found []Finding
	require := func(driver, because string) {
		if !h.hasDriver(release, driver) {
			found = append(found, Finding{
				Severity: Problem,
				About:    "kernel",
				Text:     fmt.Sprintf("%s, but the kernel has no %s driver", because, driver),
				Remedy:   "install the kernel modules package, then: modprobe " + driver,
			})
		}
	}
	if len(h.File.Bonds) > 0 {
		require("bonding", "the node file contains bonds")
	}
	for _, u := range h.virtualIPs() {
		if u.virtualMAC {
			require("macvlan", "group "+u.group+" has a virtual MAC")
			break
		}
	}
	return found
}

func checkNFTables() []Finding {
	conn, err := nftables.New()
	if err == nil {
		_, err = conn.ListTables()
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EPERM):
		return []Finding{needsRoot("kernel", "checking nftables")}
	}
	return []Finding{{
		Severity: Problem,
		About:    "kernel",
		Text:     fmt.Sprintf("nftables, which enforces the lease, is unavailable: %v", err),
		Remedy:   "`modprobe nf_tables` says why the kernel cannot load it; if the kernel was upgraded, reboot",
	}}
}

// hasDriver reports whether the kernel has a driver or can load it. If the kernel's lists of modules are missing, it
// assumes that the driver is built in.
func (h Host) hasDriver(release, name string) bool {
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
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3, Pid: int32(h.Daemon)}
	if err := unix.Capget(&header, &sets[0]); err != nil {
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
			found = append(found, Finding{
				Severity: need.severity,
				About:    "privileges",
				Text:     "the daemon runs without " + need.name + ": " + need.consequence,
				Remedy: "add it to AmbientCapabilities and CapabilityBoundingSet with: systemctl edit vipd; " +
					"then restart vipd",
			})
		}
	}
	return found
}
