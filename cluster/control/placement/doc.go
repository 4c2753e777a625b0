// Package placement decides which node should hold each group, which nodes are next in line, and which members vote.
//
// Decisions are pure functions of the replicated state and the latest health reports: the package does no I/O and reads
// no clock, and every decision carries its reason. The entry points are [Decide], [Successors] and [NextVoterChange].
package placement
