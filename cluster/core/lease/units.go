package lease

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// Units is the only source of the permits without which systemd does not run a group's service. A unit is treated like a prepare
// script that runs for long: no grant of its group is given back while it has a permit, and the permit ends before a grant does.
//
// Units is safe for concurrent use.
type Units struct {
	Permits platform.Permits
	Lease   *Lease
	View    func() *state.State

	mu loop.Mutex // is held while a permit is opened or revoked, which the lease must not wait for
}

// Permit lets a unit run, or makes its permit follow a change of its group's addresses. It returns [script.ErrLeaseEnded] unless all
// of those are granted to this node.
func (u *Units) Permit(unit string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	g := u.View().Catalog().ByService[unit]
	if g == nil {
		return script.ErrLeaseEnded
	}
	permit, _ := u.Lease.holds.unit(unit)
	isNew := permit == nil
	if isNew {
		var err error
		if permit, err = u.Permits.Open(unit); err != nil {
			return fmt.Errorf("permit %s to run: %w", unit, err)
		}
	}
	err := permit.SetAddresses(g.IPs())
	if err == nil && !u.Lease.holds.beginUnit(unit, permit, g.IPs()) {
		err = script.ErrLeaseEnded
	}
	if err != nil && isNew {
		return errors.Join(err, permit.Revoke(), permit.Close())
	}
	u.Lease.holdEnded() // The group may have lost an address.
	return err
}

// Revoke kills a unit if it is still running, and then lets its addresses go.
func (u *Units) Revoke(unit string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	permit, _ := u.Lease.holds.unit(unit)
	if permit == nil {
		return nil
	}
	err := permit.Revoke()
	u.Lease.holds.endUnit(unit)
	u.Lease.holdEnded()
	return errors.Join(err, permit.Close())
}

// UnitPermit describes the permit of a unit.
type UnitPermit struct {
	Addresses []netip.Addr // on whose grants it relies
	// HasExpired is set if the unit has been killed. It needs a new permit, even if the lease was renewed just in time.
	HasExpired bool
}

// Permitted returns the permits that have not been revoked, by unit. That includes those which were adopted under a restart-hold.
func (u *Units) Permitted() map[string]UnitPermit {
	h := u.Lease.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	permits := make(map[string]UnitPermit, len(h.units))
	for name, unit := range h.units {
		permits[name] = UnitPermit{Addresses: unit.ips, HasExpired: unit.permit.Remaining() == 0}
	}
	return permits
}

// settleUnits adopts the previous process's permits for which it has adopted all addresses, and revokes the others. This node may
// soon tell the voters that its predecessor is dead, or give up an address that it has not adopted.
func (h *Host) settleUnits() {
	adopted := h.RestartHold.Adopted
	for _, unit := range h.options.Permits.Existing() {
		permit, err := h.options.Permits.Open(unit)
		if err != nil {
			h.options.Log.Error("cannot open the permit of a unit", "unit", unit, "error", err)
			continue
		}
		ips := permit.Addresses()
		if adopted != nil && len(ips) > 0 && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !adopted.has(ip) }) {
			adopted.permits[unit] = permit
		} else if err := errors.Join(permit.Revoke(), permit.Close()); err != nil {
			h.options.Log.Error("cannot revoke the permit of a unit", "unit", unit, "error", err)
		}
	}
}

// adoptUnits holds the addresses of the units that the previous process has left running.
func (l *Lease) adoptUnits(adopted *Adopted) {
	for unit, permit := range adopted.permits {
		if !l.holds.beginUnit(unit, permit, permit.Addresses()) {
			_ = errors.Join(permit.Revoke(), permit.Close()) // The restart-hold has just ended, and so has the permit.
		}
	}
}
