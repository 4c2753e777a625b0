package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/storage"
)

// HostOptions configure [OpenHost].
type HostOptions struct {
	Clock    platform.Clock
	Log      *slog.Logger
	Kernel   platform.Kernel
	Alarm    platform.Alarm // see [FenceOptions]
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

	options      HostOptions
	guardChanged chan struct{}

	mu    sync.Mutex
	guard storage.Guard
}

// OpenHost opens the fence and the host's addresses. After an error it leaves the fence shut and nothing open.
func OpenHost(o HostOptions) (*Host, error) {
	h := &Host{options: o, guardChanged: make(chan struct{}, 1)}
	if err := h.open(); err != nil {
		return nil, errors.Join(err, h.Close(true))
	}
	return h, nil
}

func (h *Host) open() error {
	log := h.options.Log
	guard, err := h.options.Dir.Guard()
	if err != nil {
		log.Warn("cannot read the guarded addresses; they are unknown until the cluster state is", "error", err)
	}
	h.guard = guard

	hold, mayAdopt, err := h.takeHold()
	if err != nil {
		return err
	}
	h.addGuarded(hold.Addresses)

	fence := NoFence()
	if mayAdopt {
		fence, err = h.options.Kernel.AdoptFence()
		if err != nil {
			log.Warn("cannot adopt the previous process's fence", "error", err)
			mayAdopt = false
		}
	}
	if h.options.Enforced && !mayAdopt {
		fence, err = h.options.Kernel.OpenFence(h.guard.Addresses, h.guard.Shared)
		if err != nil {
			return fmt.Errorf("create the fence: %w; `fence: none` runs without it, "+
				"at the risk of split brain if the daemon hangs", err)
		}
	}
	h.Gate = NewGate(FenceOptions{Kernel: fence, Alarm: h.options.Alarm, Clock: h.options.Clock, Log: log, Observer: h.options.Observer})
	h.addGuarded(fence.Guarded())
	if !slices.Equal(h.guard.Addresses, guard.Addresses) {
		loop.Wake(h.guardChanged) // The file was lost or is outdated, and the next boot depends on it.
	}

	addresses, err := h.options.Kernel.OpenAddresses()
	if err != nil {
		return err
	}
	h.Addresses = addresses

	if mayAdopt {
		err := h.adopt(hold, fence)
		if err == nil {
			return nil
		}
		log.Warn("cannot adopt the previous process's addresses", "error", err)
		if err := h.Gate.Fence.Restore(); err != nil {
			return err
		}
	}
	return h.removeLeftovers()
}

// addGuarded adds ips to the guarded addresses while the Host is being opened.
func (h *Host) addGuarded(ips []netip.Addr) {
	h.guard.Addresses = sortedIPs(h.guard.Addresses, ips)
}

// removeLeftovers removes the addresses and virtual MACs of the previous process.
func (h *Host) removeLeftovers() error {
	addresses, err := h.RemoveLeftovers(h.guard.Addresses)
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
	remaining := h.Local(h.Guard().Addresses)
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

// Guard returns the addresses that the fence guards. At first these are the ones that the previous process guarded.
func (h *Host) Guard() storage.Guard {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.guard
}

// SetGuard records the addresses that the fence guards now. It does not wait for the disk.
func (h *Host) SetGuard(guard storage.Guard) {
	h.mu.Lock()
	h.guard = guard
	h.mu.Unlock()
	loop.Wake(h.guardChanged)
}

// StoreGuard saves the guarded addresses after each call of SetGuard, until ctx ends. The next process guards them
// before it knows the cluster state.
func (h *Host) StoreGuard(ctx context.Context) error {
	save := func() error { return h.options.Dir.SaveGuard(h.Guard()) }
	onEach(ctx, h.guardChanged, func() {
		err := save()
		if err != nil {
			h.options.Log.Warn("cannot save the guarded addresses; until that works, new ones are unguarded for a moment "+
				"after a restart", "error", err)
		}
		for err != nil && loop.Sleep(ctx, writeRetry) {
			err = save()
		}
	})
	return nil
}
