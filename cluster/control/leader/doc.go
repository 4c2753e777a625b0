// Package leader carries out placement on the Raft leader, and decides which voter should lead.
//
//   - The [Scheduler] declares nodes failed, and assigns groups and their successors.
//   - [Transfer] hands leadership to a better connected voter, or to any voter when the leader stops.
package leader
