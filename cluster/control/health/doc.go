// Package health defines the report that each node publishes about itself, and derives from the reports how fit each
// node is for each group.
//
// Data flows in one direction:
//
//	components -> Report -> Reporter -> peers -> Reports -> placement.Health
//
// The [Reporter] puts this node's [Report] into [Reports] and sends it to all members. Other components only read
// [Reports]. [Report.Health], [Probers] and [ProbeVerdicts] are pure functions of the
// replicated state and the reports, so all nodes draw the same conclusions from the same reports.
//
// Reports are advisory. They decide where a group should be, never whether a node may serve it; only the lease does.
package health
