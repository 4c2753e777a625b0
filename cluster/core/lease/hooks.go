package lease

import (
	"context"
	"net/netip"
	"slices"

	"vipd/cluster/script"
)

// Hooks runs prepare and release scripts under the lease. No grant on which a script relies is given back while it runs,
// and the script is killed before such a grant expires. The scripts of a group that this host may serve without a lease
// need no grant either.
type Hooks struct {
	Lease    *Manager
	Programs script.Executor
}

// Prepare runs a group's prepare script, like [script.Runner.Exec]. It returns [script.ErrLeaseEnded] unless all addresses
// of the group are granted to this node, so no other node can be serving the group or running one of its scripts.
func (h Hooks) Prepare(ctx context.Context, group string, c script.Command) (output string, err error) {
	ips := h.addressesOf(group)
	return h.exec(ctx, c, ips, len(ips))
}

// Release is like Prepare, but one granted address suffices, because a node gives back those on a dead link at once.
func (h Hooks) Release(ctx context.Context, group string, c script.Command) (output string, err error) {
	return h.exec(ctx, c, h.addressesOf(group), 1)
}

func (h Hooks) addressesOf(group string) []netip.Addr {
	if g := h.Lease.options.Replica.View().Groups[group]; g != nil {
		return g.IPs()
	}
	return nil
}

// exec runs a script if at least needed of ips are granted.
func (h Hooks) exec(ctx context.Context, c script.Command, ips []netip.Addr, needed int) (string, error) {
	if len(ips) == 0 {
		return "", script.ErrLeaseEnded
	}
	gate := h.Lease.options.Gate
	c.Leased = slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !gate.Permits(ip, true) })
	if c.Leased {
		pinned := gate.pin(ips)
		defer h.Lease.unpin(pinned)
		if len(pinned) < needed {
			return "", script.ErrLeaseEnded
		}
	}
	return h.Programs.Exec(ctx, c)
}
