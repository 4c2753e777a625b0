// Package leader implements the Raft leader's duties, and the forwarding of commands to the leader.
//
// [Leadership] runs the duties for as long as this node leads:
//
//   - [Scheduler] declares nodes failed, and assigns groups and their successors.
//   - [VoterSelection] makes Raft's configuration follow the cluster's members.
//   - [Transfer] hands leadership to a better connected voter.
//   - [Rotator] drives the rotation of the cluster secret.
//
// On every node, a [Proposer] gets commands into the log.
package leader
