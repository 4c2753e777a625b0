// Package doctor examines a host for anything that keeps vipd from working: kernel settings, competing network
// managers, missing privileges and unreachable peers. It changes nothing.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/spec"
	"vipd/cmd/vipd/nodefile"
)

// Severity ranks findings by urgency.
type Severity string

// The severities. A problem prevents vipd from working. A warning may become a problem, or delay a failover. A note is
// information, or a check that was not possible.
const (
	Problem Severity = "problem"
	Warning Severity = "warning"
	Note    Severity = "note"
)

// Finding is one result of a check.
type Finding struct {
	Severity Severity `json:"severity"`
	About    string   `json:"about"` // the subject, such as "sysctl" or "peer"
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy,omitempty"` // a command or an instruction; empty if none is needed
}

// needsRoot returns the note that a check was skipped for lack of privileges.
func needsRoot(about, activity string) Finding {
	return Finding{Severity: Note, About: about, Text: activity + " requires root", Remedy: "sudo vipctl doctor"}
}

// Host describes the host to examine.
type Host struct {
	// Root is the directory that contains /etc, /run, /sys and /lib/modules; "/" except in tests.
	Root string
	// File is the node file, resolved as far as possible. FileErr is its error.
	File    nodefile.File
	FileErr error
	// Status and Spec come from the daemon. If it does not respond, they are nil and DaemonErr holds the reason.
	Status    *api.Status
	Spec      *spec.Spec
	DaemonErr error
	// Daemon is the daemon's process ID, or 0 if unknown.
	Daemon int

	listensByDefault bool // the node file has no `listen`, so File.Listen has the address of the default route
}

// virtualIP is one virtual IP of the specification.
type virtualIP struct {
	group, link string
	prefix      netip.Prefix
	holder      string // empty if the group has none, or if the daemon cannot tell
	isUnknown   bool   // the daemon cannot tell
	probe       bool
	deprecated  bool // the address is IPv6, and the kernel marks it as deprecated
	virtualMAC  bool
	fallsBack   bool // the group is served without a quorum too
}

// Examine returns all findings, the most severe first.
func Examine(ctx context.Context, h Host) []Finding {
	if len(h.File.Listen) == 0 {
		h.findListenAddress()
	}
	checks := []func(context.Context) []Finding{
		h.checkNode,
		h.checkSysctls,
		h.checkBondMembers,
		h.checkNetworkManagers,
		h.checkWaitOnline,
		h.checkKernel,
		h.checkPrivileges,
		h.checkClock,
		h.checkScriptDirs,
		h.checkDisk,
		h.checkListen,
		h.checkDefaultListen,
		h.checkPorts,
		h.checkPeers,
		h.checkFirewall,
		h.checkResets,
		h.checkUnfenced,
		h.checkClasses,
		h.checkDuplicates,
		h.checkSourceAddress,
		h.checkSubnets,
		h.checkClusterNetwork,
		h.checkDeprecatedPrefixes,
	}
	if h.File.Witness {
		checks = []func(context.Context) []Finding{
			h.checkNode, h.checkClock, h.checkDisk, h.checkListen, h.checkDefaultListen, h.checkPorts, h.checkPeers,
			h.checkFirewall, h.checkWitnessAddresses,
		}
	}
	var found []Finding
	for _, check := range checks {
		found = append(found, check(ctx)...)
	}
	order := []Severity{Problem, Warning, Note}
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Compare(slices.Index(order, a.Severity), slices.Index(order, b.Severity))
	})
	return slices.Compact(found)
}

// checkNode reports an invalid node file, an unreachable daemon, and the daemon's own conditions.
func (h Host) checkNode(context.Context) []Finding {
	var found []Finding
	if h.FileErr != nil {
		found = append(found, Finding{
			Severity: Problem,
			About:    "node file",
			Text:     h.FileErr.Error(),
			Remedy:   "correct the file, and check it with: vipd --check",
		})
	}
	if h.Status == nil {
		return append(found, Finding{
			Severity: Problem,
			About:    "daemon",
			Text:     fmt.Sprintf("vipd is not responding, so peers and groups were not checked: %v", h.DaemonErr),
			Remedy:   "systemctl start vipd && systemctl status vipd",
		})
	}
	for _, c := range h.Status.Conditions {
		severity := Warning
		switch {
		case c.Code == condition.NotInCluster, c.Code == condition.NoGroups, c.Severity == condition.Info:
			severity = Note
		case c.Severity == condition.Critical:
			severity = Problem
		}
		found = append(found, Finding{Severity: severity, About: "cluster", Text: c.Message(), Remedy: c.Remedy()})
	}
	return found
}

// virtualIPs returns the virtual IPs of all groups. It returns nil if the daemon is unreachable.
func (h Host) virtualIPs() []virtualIP {
	if h.Spec == nil || h.Status == nil {
		return nil
	}
	statuses := map[string]api.GroupStatus{}
	for _, g := range h.Status.Groups {
		statuses[g.Name] = g
	}
	var all []virtualIP
	for _, g := range h.Spec.Groups {
		for _, a := range g.Addresses {
			all = append(all, virtualIP{
				group:      g.Name,
				link:       a.Interface,
				prefix:     a.Prefix,
				holder:     statuses[g.Name].Holder,
				isUnknown:  !h.Status.Quorum || statuses[g.Name].State == api.GroupUnknown,
				probe:      g.Probe,
				fallsBack:  g.FallsBack(),
				deprecated: a.Prefix.Addr().Is6() && a.PreferredLft != "forever",
				virtualMAC: g.VRRP != nil && g.VRRP.VirtualMAC,
			})
		}
	}
	return all
}
