package health

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// A switch that reboots takes its ports down, and brings them back, a little apart. Moving a group to whichever host is connected at
// each moment is harmless for an address, but restarts a service or promotes a database. So the groups in [state.Catalog.Sticky] get
// a rule for each end of such a fault:
//
//   - The holder's link counts as failed only once the other hosts have had time to report theirs ([Report.JustFailed]).
//   - A host that has been cut off itself waits for the holder to return too ([Report.Defers]).

// HolderGrace is how long after its own return a host waits for the holder of a sticky group.
const HolderGrace = 5 * time.Second

// recheckInterval is how often the report is composed while one of the two rules applies.
const recheckInterval = 50 * time.Millisecond

// sharedFaults applies the two rules to the reports of one node.
type sharedFaults struct {
	failedAt map[string]uptime.Instant // by interface that has failed
	cutOffAt map[string]uptime.Instant // by group whose holder has not been seen since this node was last cut off
}

// update completes a report that is being composed. It reports whether that may change by itself soon.
func (s *sharedFaults) update(cluster Cluster, report *Report) (isTemporary bool) {
	view, now := cluster.State, cluster.Now
	previous := *s
	*s = sharedFaults{failedAt: map[string]uptime.Instant{}, cutOffAt: map[string]uptime.Instant{}}
	if len(view.Catalog().Sticky) == 0 {
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(report.Interfaces)) {
		if report.Interfaces[name] == "" && report.NoUplink[name] == "" {
			continue
		}
		s.failedAt[name] = now
		if at, isKnown := previous.failedAt[name]; isKnown {
			s.failedAt[name] = at
		}
		if now.Sub(s.failedAt[name]) < view.Profile.Lease*3/5 {
			report.JustFailed = append(report.JustFailed, name)
			isTemporary = true
		}
	}

	report.Defers = map[string]string{}
	for name, g := range view.Catalog().Sticky {
		holder := incumbentOf(view, g)
		if holder == "" || holder == cluster.Self || report.Holds[name] != 0 || !g.Allows(view.Nodes[cluster.Self]) {
			continue
		}
		at, wasCutOff := previous.cutOffAt[name]
		isCutOff := (report.NoLease && !g.FallsBack()) || report.IsCutOff(g) || isSilentForBoth(g, cluster, *report, holder)
		switch isAssigned := view.Assignments[name].Holder == holder; {
		case isCutOff:
			at = now
		case !wasCutOff || report.NoLease:
			continue
		case isBack(g, cluster, *report, holder, at):
			if isAssigned { // Until then, the leader may still take the holder for dead.
				continue
			}
		case now.Sub(at) > HolderGrace:
			continue
		}
		isTemporary = isTemporary || !isCutOff
		s.cutOffAt[name] = at
		report.Defers[name] = "it has been cut off, and waits a few seconds for " + holder + " to return too"
	}
	return isTemporary
}

// incumbentOf returns the node that has a group or has had it last, unless that one is not expected back.
func incumbentOf(view *state.State, g *state.Group) string {
	a := view.Assignments[g.Name]
	holder := a.Holder
	if holder == "" {
		holder = a.Last
	}
	if n := view.Nodes[holder]; !g.Allows(n) || n.Drained || n.Leaving || a.IsStale(holder) {
		return ""
	}
	return holder
}

// isSilentForBoth reports whether neither this node nor the holder gets anything through one of a group's networks, although the
// links are up.
func isSilentForBoth(g *state.Group, cluster Cluster, own Report, holder string) bool {
	isSilent := func(r Report, iface, peer string) bool {
		return slices.Contains(r.MissingHellos[iface], peer) && !r.NeighborTests[iface].Reached
	}
	theirs := cluster.Report(holder)
	return cluster.IsCurrent(holder) && slices.ContainsFunc(g.Addresses, func(a state.Address) bool {
		hasNeighbors := len(own.NeighborTests[a.Interface].Targets)+len(theirs.NeighborTests[a.Interface].Targets) > 0
		return hasNeighbors && isSilent(own, a.Interface, holder) && isSilent(theirs, a.Interface, cluster.Self)
	})
}

// isBack reports whether the holder has had a group, and its clients, since an instant.
func isBack(g *state.Group, cluster Cluster, own Report, holder string, since uptime.Instant) bool {
	report := cluster.Report(holder)
	isUnheard := func(a state.Address) bool { return slices.Contains(own.MissingHellos[a.Interface], holder) }
	isConnected := cluster.IsCurrent(holder) && !report.NoLease && !report.IsCutOff(g) && !slices.ContainsFunc(g.Addresses, isUnheard)
	return cluster.ReportedAt(holder).After(since) && isConnected && (report.Holds[g.Name] != 0 || report.Scripts[g.Name] != "")
}
