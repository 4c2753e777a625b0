// Package consensus runs hashicorp/raft on one node and applies the log to the replicated state.
//
// A [Node] exposes the committed state, the leader and the voter configuration. Its [VoteGuard] keeps a node whose disk
// was rolled back from voting. [Bootstrap], [ReplayStores] and [InstallState] work on the stores while Raft is stopped.
//
// Every place where this package interferes with the library is listed in README.md, with its reason.
package consensus
