// Package health defines the report that each node publishes about itself, and derives from the reports how fit each
// node is for each group.
//
// Data flows in one direction:
//
//	components -> Report -> Reporter -> peers -> Store -> Cluster -> placement.Health
//
// The [Reporter] puts this node's [Report] into the [Store] and sends it to all members. Every other component begins a
// step by taking a [Cluster] from the Store: one immutable value with the replicated state and all reports. Whatever is
// derived from it is a pure function, so all nodes draw the same conclusions from the same reports.
//
// Reports are advisory. They decide where a group should be, never whether a node may serve it. The core reads none.
package health
