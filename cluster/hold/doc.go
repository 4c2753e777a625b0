// Package hold makes this host answer for the addresses that are assigned to it, as long as it may.
//
// The [Keeper] runs the rules of package promise: it has addresses promised to this node, and the [Fence] lets only those
// through. The [Reconciler] gives the host its addresses, and the [RouteReconciler] their routes and rules. The
// [RouterManager] runs virtual routers for groups that are shared with VRRP routers outside the cluster, and the
// [NotifyRunner] the groups' notify scripts. The [Attacher] has the network around the hosts, such as a cloud's, send the
// packets to the holder, and the [RoutedLease] has routers forget a host that may not answer.
//
// A [Host] passes fence and addresses from one process of the daemon to the next. The [ConflictProbe] finds out whether a
// host outside the cluster has an address that is new to the cluster. The [Fallback] lets a node that lost the majority hold
// groups by VRRP alone, if they ask for that.
package hold

import (
	"net/netip"
	"time"

	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/promise"
)

// Keeper is what this package uses of a [lease.Manager].
type Keeper interface {
	Status() lease.Status
	HasLease() bool
	SinceLeaseExpiry() time.Duration
	SinceLastRenewal(node string) time.Duration
	MaxDowntime(node string) time.Duration
	ExtensionOver() bool
	LongestGrant() time.Duration
	Claim([]promise.Want)
	MarkUsed([]netip.Addr)
	ConfirmRemoved([]netip.Addr)
	Changes() *loop.Topic
}
