// Package placement decides which node should hold each group, and which nodes are next in line.
//
// Decisions are pure functions of the replicated state and the latest health reports: the package does no I/O and reads
// no clock, and every decision carries its reason. [Decide] is the only place where the rules are written. Whatever
// predicts placement runs it on an assumed state: [Successors], [Targets], [Preferred], [Simulate] and [Rehearse].
package placement
