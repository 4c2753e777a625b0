package leader

import (
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
)

// Renewals is the part of [lease.Renewals] that this package uses.
type Renewals interface {
	VoterLongerThan(time.Duration) bool
	SinceLastRenewal(node string) time.Duration
}

// Nodes judges the nodes by their health reports and by the lease renewals that this voter receives.
type Nodes struct {
	Self     state.Identity
	Lease    func() lease.Status
	Renewals Renewals
	// MayHaveExtendedLease reports whether the lease of a node's restart-hold may still be running. The core refuses to
	// declare such a node failed.
	MayHaveExtendedLease func(node string) bool
}

// Failed returns the running processes whose renewals no longer reach a quorum.
//
// After a loss of quorum, the other voters' reports count only once this node has had its lease for a full lease
// duration. After an outage of the whole network, their first reports still say that no peer is reachable.
//
// The reports do count before this process has had any lease. When all hosts have new addresses, no node can acquire
// one until the processes at the old addresses have been declared failed. The reports also count while this node is leaving:
// the voters then ignore its renewals, and its removal may have to wait until a failed voter has been replaced.
func (n Nodes) Failed(cluster health.Cluster) []state.Process {
	var udp health.Connectivity
	status := n.Lease()
	neverHadLease := status.Expiry == 0
	entry := n.Self.EntryIn(cluster.State)
	isLeaving := entry != nil && entry.Leaving
	if neverHadLease || isLeaving || cluster.Now.Sub(status.AcquiredAt) > cluster.State.Profile.Lease {
		udp = cluster.UDPUnreachable()
	}
	self := state.Process{Node: n.Self.Node, Incarnation: n.Self.Incarnation}
	failed := failedProcesses(cluster.State, self, n.Renewals.SinceLastRenewal, udp)
	return slices.DeleteFunc(failed, func(p state.Process) bool { return n.MayHaveExtendedLease(p.Node) })
}

// Health returns the health of all nodes.
func (n Nodes) Health(cluster health.Cluster) placement.Health {
	all := cluster.Health()
	overdue := 2 * cluster.State.Profile.Renew // a single lost renewal is retried sooner
	if !n.Renewals.VoterLongerThan(overdue) {
		return all
	}
	for node, fitness := range all {
		if n.Renewals.SinceLastRenewal(node) > overdue {
			fitness.Suspect = "it has missed lease renewals"
			all[node] = fitness
		}
	}
	return all
}
