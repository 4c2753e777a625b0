// Package serving claims the addresses that are assigned to this node, and asks the core to serve those that are granted.
//
// The [Reconciler] works in steps. Each step observes the Raft state, the lease's grants and the node's fitness,
// computes what should happen without any I/O, and then executes the result:
//
//   - plan.go decides which addresses to claim, and which of the granted ones the node may hold.
//   - handover.go orders the prepare script, serving and the release script.
//   - unit.go starts and stops a group's service.
//   - takeover.go works out what has to be written to the Raft log and the history.
//
// service_failures.go, script_runs.go and refusals.go remember what has failed here, and standby.go tests a service without its group.
//
// The [ConflictProbe] checks that no host outside the cluster is using an address before its first use.
//
// Whatever this package does, or fails to do in time, the [lease.Server] serves only addresses that are granted.
package serving
