package lease

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// Hooks is the only way in which the other tiers run scripts. It runs a group's prepare and release scripts under the
// lease: no grant of the group is given back while such a script runs, and the script is killed before a grant expires. The
// scripts of a group that this host may serve without a lease need no grant, and neither does a late release script,
// which has VIPD_LATE=1.
type Hooks struct {
	script.Executor
	Lease *Lease
	Will  *Will
	View  func() *state.State
}

// Exec runs a script, like [script.Runner.Exec]. It recognizes prepare and release scripts by their documented variables
// VIPD_HOOK and VIPD_GROUP. For those it returns [script.ErrLeaseEnded] unless all addresses of the group are granted to this
// node, so no other node can be serving the group or running one of its scripts. It refuses to run such a script
// without VIPD_HOOK, unless the specification has another use for the same program.
func (h Hooks) Exec(ctx context.Context, c script.Command) (output string, err error) {
	view := h.View()
	if c.System {
		return "", fmt.Errorf("%s is not a script of the operator", c.Path)
	}
	if c.Variable("VIPD_HOOK") == "" {
		if isOnlyAHook(view, c.Path) {
			return "", fmt.Errorf("%s is a prepare or release script, and runs only under its group's lease", c.Path)
		}
		return h.Executor.Exec(ctx, c)
	}
	g := view.Groups[c.Variable("VIPD_GROUP")]
	if c.Variable("VIPD_LATE") == "1" {
		if !mayRunLate(g, c) {
			return "", fmt.Errorf("%s may run only under its group's lease", c.Path)
		}
		return h.Executor.Exec(ctx, c)
	}
	if g == nil {
		return "", script.ErrLeaseEnded
	}
	ips := g.IPs()
	c.Leased = slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !h.Lease.gate.permitsWithoutLease(ip) })
	if c.Leased {
		resume, err := h.Will.Suspend()
		if err != nil {
			return "", fmt.Errorf("%w: %w", script.ErrCannotRun, err)
		}
		defer resume()
		if !h.Lease.holds.scripts.begin(ips) {
			return "", script.ErrLeaseEnded
		}
		defer h.Lease.holdEnded()
		defer h.Lease.holds.scripts.end(ips)
	}
	return h.Executor.Exec(ctx, c)
}

// mayRunLate reports whether c is a release script that may run without a lease. g is nil if the group has been deleted.
func mayRunLate(g *state.Group, c script.Command) bool {
	isItsRelease := g != nil && g.Release != nil && g.Release.Path == c.Path && slices.Equal(g.Release.Args, c.Args)
	return c.Variable("VIPD_HOOK") == "release" && (g == nil || (isItsRelease && !g.SkipLateRelease))
}

// isOnlyAHook reports whether the specification uses a program as a prepare or release script, and for nothing else.
func isOnlyAHook(view *state.State, path string) bool {
	for _, check := range view.Checks {
		if check.Script != nil && check.Script.Path == path {
			return false
		}
	}
	isHook := false
	for _, g := range view.Groups {
		for key, use := range g.Scripts() {
			if use.Path != path {
				continue
			}
			if key != "prepare" && key != "release" {
				return false
			}
			isHook = true
		}
	}
	return isHook
}
