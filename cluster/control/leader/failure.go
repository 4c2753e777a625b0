package leader

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
)

// failedProcesses returns the running processes whose renewals no longer reach a quorum.
//
// The leader, self, counts if it has received no renewal for longer than a lease lasts. The other voters count if their
// reports in udp say so. A node that is partitioned only from the leader therefore keeps its groups. A previous
// incarnation of the leader's own node is treated like any other process.
func failedProcesses(
	view *state.State, self state.Process, sinceLastRenewal func(node string) time.Duration, udp health.Connectivity,
) []state.Process {
	if !slices.Contains(view.Voters.Names, self.Node) {
		return nil
	}
	var failed []state.Process
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		node := view.Nodes[name]
		process := state.Process{Node: name, Incarnation: node.Incarnation}
		timeout := view.Profile.Lease + view.Profile.Margin
		if !node.Live() || process == self || sinceLastRenewal(name) < timeout {
			continue
		}
		votes := 1 // the leader's own
		for _, voter := range view.Voters.Names {
			if voter != self.Node && slices.Contains(udp[voter], name) {
				votes++
			}
		}
		// The other voters do not report a node that is leaving or restarting, so the leader decides alone.
		unreported := node.Leaving || node.ExtendedLease != 0
		if unreported || votes >= view.Voters.Quorum() {
			failed = append(failed, process)
		}
	}
	return failed
}
