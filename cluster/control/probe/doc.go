// Package probe tests the network paths that a cluster depends on. Each path can fail on its own:
//
//   - [UDP] notices peers whose datagrams do not arrive. Leases and health reports use this path.
//   - [TCP] notices peers that accept no connection. Raft uses this path.
//   - [Segment] notices that this node is isolated from the network of a group, which need not be the cluster's.
//   - [VIP] notices that a virtual IP of another node does not reply, as a client would.
//
// The probes only measure. Their results go into the node's health report, and package health draws the conclusions.
package probe
