package lease

import (
	"net/netip"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
)

// FallbackDelay is [promise.FallbackDelay], for the control tier.
func FallbackDelay(lease time.Duration) time.Duration { return promise.FallbackDelay(lease) }

// Fallback lets addresses pass the fence without a lease. That gives up the guarantee of at most one holder, so Fallback
// permits it only for groups whose specification says `on_quorum_loss: vrrp`.
type Fallback struct {
	Clock  platform.Clock
	Gate   *Gate
	View   func() *state.State
	Status func() Status // of this node's lease
}

// AllowWithoutLease lets the addresses of the named groups pass, and no others. It ignores groups that do not permit
// that. The permission lasts for one lease, so the kernel still fences a daemon that hangs or is killed.
//
// A node with a quorum gets no permission, except while its lease is running out and just after it has acquired one.
func (f Fallback) AllowWithoutLease(groups []string) {
	view := f.View()
	now := f.Clock.Now()
	status := f.Status()
	lease := view.Profile.Lease
	if status.Expiry.Sub(now) > lease/2 && now.Sub(status.AcquiredAt) > 2*lease {
		f.Gate.EndWithoutLease()
		return
	}
	var ips []netip.Addr
	for _, name := range groups {
		if g := view.Groups[name]; g != nil && g.FallsBack() {
			ips = append(ips, g.IPs()...)
		}
	}
	f.Gate.AllowWithoutLease(ips, now.Add(lease))
}

// EndWithoutLease blocks every address that is not granted.
func (f Fallback) EndWithoutLease() { f.Gate.EndWithoutLease() }

// HoldsWithoutLease reports whether an address passes that is not granted.
func (f Fallback) HoldsWithoutLease() bool { return f.Gate.HoldsWithoutLease() }
