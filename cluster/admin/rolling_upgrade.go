package admin

import (
	"maps"
	"net/http"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cluster/status"
)

// forOldestMember replaces the defaults that a member could not read yet by the earlier ones, so that a file which worked before
// a rolling upgrade can also be applied in the middle of it. next must be in normal form, and is modified.
func forOldestMember(in status.Input, next spec.Spec) (spec.Spec, warnings) {
	isOlder := func(p status.Peer) bool { return p.CommandVersion != 0 && p.CommandVersion < state.ComparisonVersion }
	if !slices.ContainsFunc(slices.Collect(maps.Values(in.Peers)), isOlder) {
		return next, nil
	}
	const remedy = "; apply the specification again when all nodes are upgraded"
	var postponed warnings
	for i, c := range next.Checks {
		if c.HTTP != nil && c.HTTP.Status == 0 {
			next.Checks[i].HTTP = new(*c.HTTP)
			next.Checks[i].HTTP.Status = http.StatusOK
			postponed.add("check %s accepts only status 200"+remedy, c.Name)
		}
	}
	for i, g := range next.Groups {
		if g.VRRP != nil && g.OnSharedFailure != "" {
			next.Groups[i].OnSharedFailure = ""
			postponed.add("`on_shared_failure` is left out of group %s"+remedy, g.Name)
		}
	}
	return next, postponed
}
