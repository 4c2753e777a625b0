// Package vrrprouter runs VRRP for the groups that have a vrrp section.
//
// Two elections decide who serves such a group. The lease selects one node of the cluster, and only that node runs
// the group's virtual router. VRRP then decides between this router and the routers outside the cluster, which see
// the whole cluster as a single router. The [Manager] runs the routers, using the protocol in package vrrp. On the other
// hosts it only listens, so that a successor knows whether it has to wait for an outside master.
//
// The [Fallback] implements `on_quorum_loss: vrrp`: while a node has no quorum, it runs the routers of those groups
// without a lease, and VRRP alone elects the holder.
package vrrprouter
