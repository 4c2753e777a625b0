// Package membership implements how a node gets into a cluster, and how it finds out whether it still belongs.
//
//   - Hosts with the same `cluster` section in their node files find each other through [Discovery], and
//     [DecideBootstrap] says which of them creates the cluster.
//   - A [Joiner] asks a member to record this node, and that member's [Admitter] decides.
//   - After each start, a [Verifier] asks the other members whether this node was removed or its disk rolled back.
//   - After a permanent loss of quorum, [DecideRecovery] says whether the cluster may continue from one node.
package membership
