package hold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/storage"
)

// HostOptions are the parameters of OpenHost.
type HostOptions struct {
	Clock    machine.Clock
	Log      *slog.Logger
	Kernel   machine.Kernel
	Dir      *storage.Dir
	Enforced bool // the kernel enforces the lease
}

// Host has this host's fence and addresses, and passes them from one process of the daemon to the next. Under a restart-hold the next
// process adopts them, with their lease. Otherwise it removes them, because a node must hold nothing before it may ask for a lease.
type Host struct {
	machine.Addresses
	Fence      *Fence
	Adopted    *Adopted      // the previous process's lease, which this process adopted; nil: none
	NotAdopted *storage.Hold // the previous process's lease, if this process did not adopt it; nil: none
	options    HostOptions

	mu           sync.Mutex
	guard        storage.Guard // the addresses that the fence guards
	guardChanged chan struct{}
}

// OpenHost opens the fence and the addresses. After an error nothing stays open, and the fence stays shut.
func OpenHost(o HostOptions) (*Host, error) {
	h := &Host{options: o, guardChanged: make(chan struct{}, 1)}
	if err := h.open(); err != nil {
		return nil, errors.Join(err, h.Close(true))
	}
	return h, nil
}

func (h *Host) open() (err error) {
	if h.guard, err = h.options.Dir.Guard(); err != nil {
		h.options.Log.Warn("cannot read which addresses to guard; they are unknown until the cluster's state is known", "error", err)
	}
	mayAdopt, err := h.takeHold()
	if err != nil {
		return err
	}
	if h.NotAdopted != nil {
		h.guard.Addresses = sortedIPs(h.guard.Addresses, h.NotAdopted.Addresses)
	}
	fence := NoFence()
	if mayAdopt {
		if fence, err = h.options.Kernel.AdoptFence(); err != nil {
			h.options.Log.Warn("the previous process's fence cannot be adopted", "error", err)
			mayAdopt = false
		}
	}
	if h.options.Enforced && !mayAdopt {
		if fence, err = h.options.Kernel.OpenFence(h.guard.Addresses, h.guard.Shared); err != nil {
			return fmt.Errorf("make the fence: %w; with `fence: none` the node works without it, but answers for addresses that others have taken over if its daemon hangs", err)
		}
	}
	h.Fence = NewFence(h.options.Clock, fence, h.options.Log)
	if h.Addresses, err = h.options.Kernel.OpenAddresses(); err != nil {
		return err
	}
	if mayAdopt {
		if err = h.adopt(); err == nil {
			return nil
		}
		h.options.Log.Warn("the previous process's addresses cannot be adopted", "error", err)
		if err := h.Fence.Kernel.Restore(); err != nil {
			return err
		}
	}
	return h.clear()
}

// clear removes the addresses and virtual MACs of a previous process.
func (h *Host) clear() error {
	h.guard.Addresses = sortedIPs(h.guard.Addresses, h.Fence.Kernel.Guarded())
	removed, err := h.RemoveLeftovers(h.guard.Addresses)
	if err != nil {
		return fmt.Errorf("remove the previous process's addresses: %w", err)
	}
	if len(removed) > 0 {
		h.options.Log.Info("removed the previous process's addresses", "addresses", removed)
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

// Close closes the addresses and the fence. If the host still has virtual addresses that vipd did not add, the fence stays,
// shut. Otherwise it is removed unless keep is set, so that an address can be added by hand while the daemon is off.
func (h *Host) Close(keep bool) error {
	switch {
	case h.Fence == nil:
		return nil
	case h.Addresses == nil:
		return h.Fence.Close(keep)
	}
	here := h.Local(h.Guard().Addresses)
	if len(here) > 0 && !h.Fence.Kept() {
		h.options.Log.Warn("virtual addresses are still on this host, so the fence stays and drops their packets; to remove it while vipd is off: "+
			"`nft delete table inet vipd; nft delete table arp vipd`", "addresses", here)
	}
	return errors.Join(h.Fence.Close(keep || len(here) > 0), h.Addresses.Close())
}

// Guard returns the addresses that the fence guards. After a start these are the ones that the previous process guarded.
func (h *Host) Guard() storage.Guard {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.guard
}

// SetGuard records that the fence guards other addresses. It does not wait for the disk.
func (h *Host) SetGuard(g storage.Guard) {
	h.mu.Lock()
	h.guard = g
	h.mu.Unlock()
	loop.Wake(h.guardChanged)
}

// StoreGuard saves the guarded addresses for the next start after each change, until ctx ends.
func (h *Host) StoreGuard(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.guardChanged:
		}
		if err := h.options.Dir.SaveGuard(h.Guard()); err != nil {
			h.options.Log.Warn("after a restart, this node may not guard new addresses before it knows the cluster's state", "error", err)
		}
	}
}
