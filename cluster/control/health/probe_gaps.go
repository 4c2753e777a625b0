package health

import (
	"maps"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// firstProbeTime is how long a node that has become a prober may take to send its first probe.
const firstProbeTime = 3 * loop.Tick

// probeGaps has the latest period in which no node could probe this node's addresses, by interface. If the first probes
// after such a gap fail, clients may have been cut off since it began.
type probeGaps map[string]probeGap

type probeGap struct {
	from  uptime.Instant
	until uptime.Instant // 0 while the gap lasts
}

// update starts and ends gaps according to the current reports.
func (g probeGaps) update(view *state.State, self string, reports map[string]Report, now uptime.Instant) {
	interfaces := view.Catalog().ByInterface
	maps.DeleteFunc(g, func(iface string, _ probeGap) bool { return interfaces[iface] == nil })
	for iface := range interfaces {
		gap, known := g[iface]
		inGap := known && gap.until == 0
		switch probed := len(Probers(view, reports, iface, self)) > 0; {
		case !probed && !inGap:
			g[iface] = probeGap{from: now.Add(-MaxReportAge)} // A dead prober counts until its last report expires.
		case probed && inGap:
			g[iface] = probeGap{from: gap.from, until: now}
		}
	}
}

// extend returns for how long a group may have been unreachable, given for how long its probes have been failing.
func (g probeGaps) extend(group *state.Group, failingFor time.Duration, now uptime.Instant) time.Duration {
	longest := failingFor
	for _, address := range group.Addresses {
		gap, known := g[address.Interface]
		if known && now.Add(-failingFor).Sub(gap.until) < firstProbeTime {
			longest = max(longest, now.Sub(gap.from))
		}
	}
	return longest
}
