package lease

import (
	"errors"
	"fmt"
	"log/slog"

	"vipd/cluster/platform"
	"vipd/storage"
)

// HostOptions configure [OpenHost].
type HostOptions struct {
	Clock    platform.Clock
	Log      *slog.Logger
	Kernel   platform.Kernel
	Alarm    platform.Alarm // see [FenceOptions]
	Permits  platform.Permits
	Observer Observer
	Dir      *storage.Dir
	// Enforced is false on a node with `fence: none`.
	Enforced bool
}

// Host owns this host's fence and virtual IPs for the lifetime of one process. Under a restart-hold it adopts them from
// the previous process, together with the lease. Otherwise it removes what that process left behind, because a node
// must serve nothing before it tells the voters that its predecessor is dead.
type Host struct {
	platform.Addresses
	Gate        *Gate
	RestartHold RestartHold

	// GuardFile has the addresses that the fence guards.
	GuardFile GuardFile

	options HostOptions
}

// OpenHost opens the fence and the host's addresses. After an error it leaves the fence shut and nothing open.
func OpenHost(o HostOptions) (*Host, error) {
	h := &Host{options: o}
	if err := h.open(); err != nil {
		return nil, errors.Join(err, h.Close(true))
	}
	h.settleUnits()
	return h, nil
}

// open takes control of the fence first, so that the previous process's addresses are either adopted or blocked from then on.
func (h *Host) open() error {
	o := h.options
	h.GuardFile.load(o.Dir, o.Log)
	hold, mayAdopt, err := h.takeHold()
	if err != nil {
		return err
	}
	h.GuardFile.include(hold.Addresses)

	fence, isAdopted, err := h.openFence(mayAdopt)
	if err != nil {
		return err
	}
	h.Gate = NewGate(FenceOptions{Kernel: fence, Alarm: o.Alarm, Clock: o.Clock, Log: o.Log, Observer: o.Observer})
	h.GuardFile.include(fence.Guarded())

	addresses, err := o.Kernel.OpenAddresses()
	if err != nil {
		return err
	}
	h.Addresses = addresses
	if isAdopted {
		return h.adoptOrRemove(hold, fence)
	}
	return h.removeLeftovers()
}

// openFence returns the previous process's fence as it is, if that is permitted and possible. Otherwise it returns a shut one.
func (h *Host) openFence(mayAdopt bool) (fence platform.Fence, isAdopted bool, err error) {
	if !h.options.Enforced {
		return NoFence(), false, nil
	}
	if mayAdopt {
		if fence, err = h.options.Kernel.AdoptFence(); err == nil {
			return fence, true, nil
		}
		h.options.Log.Warn("cannot adopt the previous process's fence", "error", err)
	}
	guard := h.GuardFile.Get()
	if fence, err = h.options.Kernel.OpenFence(guard.Addresses, guard.Shared); err != nil {
		return nil, false, fmt.Errorf("create the fence: %w; `fence: none` runs without it, "+
			"at the risk of split brain if the daemon hangs", err)
	}
	return fence, false, nil
}

// adoptOrRemove takes over the addresses behind an adopted fence. If that fails, it shuts the fence and removes them.
func (h *Host) adoptOrRemove(hold storage.RestartHold, fence platform.Fence) error {
	err := h.adopt(hold, fence)
	if err == nil {
		return nil
	}
	h.options.Log.Warn("cannot adopt the previous process's addresses", "error", err)
	if err := h.Gate.Fence.Restore(); err != nil {
		return err
	}
	return h.removeLeftovers()
}

// removeLeftovers removes the addresses and virtual MACs of the previous process.
func (h *Host) removeLeftovers() error {
	addresses, err := h.RemoveLeftovers(h.GuardFile.Get().Addresses)
	if err != nil {
		return fmt.Errorf("remove the previous process's addresses: %w", err)
	}
	if len(addresses) > 0 {
		h.options.Log.Info("removed the previous process's addresses", "addresses", addresses)
	}
	links, err := h.options.Kernel.RemoveVirtualMACs()
	if err != nil {
		return fmt.Errorf("remove the previous process's virtual MACs: %w", err)
	}
	if len(links) > 0 {
		h.options.Log.Info("removed the previous process's virtual MACs", "interfaces", links)
	}
	return nil
}

// Close closes the addresses and the fence. The fence stays in place, shut, if leaveShut is true or if a virtual IP is
// still on the host. Otherwise it passes any address that an operator adds by hand while vipd is stopped.
func (h *Host) Close(leaveShut bool) error {
	switch {
	case h.Gate == nil:
		return nil
	case h.Addresses == nil:
		return h.closeFence(leaveShut)
	}
	remaining := h.Local(h.GuardFile.Get().Addresses)
	if len(remaining) > 0 && !h.RestartHold.Kept() {
		h.options.Log.Warn("virtual addresses are still on this host, so the fence stays and drops their packets; "+
			"to remove it while vipd is off: `nft delete table inet vipd; nft delete table arp vipd`",
			"addresses", remaining)
	}
	return errors.Join(h.closeFence(leaveShut || len(remaining) > 0), h.Addresses.Close())
}

func (h *Host) closeFence(leaveShut bool) error {
	switch {
	case h.RestartHold.Kept():
		return h.Gate.Fence.close(leftAsItIs)
	case leaveShut:
		return h.Gate.Fence.close(leftShut)
	}
	return h.Gate.Fence.close(leftPassing)
}
