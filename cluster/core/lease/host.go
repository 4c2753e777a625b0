package lease

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
	hostclock "vipd/vip/clock"
)

const (
	// minSuspension is more than two readings of the suspended time can differ, and less than any real suspension.
	minSuspension = time.Millisecond
	// minAdoptedLease is how much of a lease must be left for adoption. The daemon needs that long to renew it.
	minAdoptedLease = time.Second
)

// HostOptions configure [OpenHost].
type HostOptions struct {
	Clock  platform.Clock
	Log    *slog.Logger
	Kernel platform.Kernel
	Alarms platform.Alarms
	Dir    *storage.Dir
	// Enforced is false on a node with `fence: none`.
	Enforced bool
}

// Host owns this host's fence and virtual IPs for the lifetime of one process. Under a restart-hold it adopts them from
// the previous process, together with the lease. Otherwise it removes what that process left behind, because a node
// must serve nothing before it tells the voters that its predecessor is dead.
type Host struct {
	platform.Addresses
	Gate *Gate
	// Adopted is what this process took over under a restart-hold, or nil.
	Adopted *Adopted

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
	h.Gate = NewGate(h.options.Clock, fence, h.options.Alarms, log)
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
		err := h.adopt(hold)
		if err == nil {
			return nil
		}
		log.Warn("cannot adopt the previous process's addresses", "error", err)
		if err := h.Gate.Restore(); err != nil {
			return err
		}
	}
	return h.removeLeftovers()
}

// addGuarded adds ips to the guarded addresses while the Host is being opened.
func (h *Host) addGuarded(ips []netip.Addr) {
	all := slices.Concat(h.guard.Addresses, ips)
	slices.SortFunc(all, netip.Addr.Compare)
	h.guard.Addresses = slices.Compact(all)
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
		return h.Gate.Close(leaveShut)
	}
	remaining := h.Local(h.Guard().Addresses)
	if len(remaining) > 0 && !h.Gate.Kept() {
		h.options.Log.Warn("virtual addresses are still on this host, so the fence stays and drops their packets; "+
			"to remove it while vipd is off: `nft delete table inet vipd; nft delete table arp vipd`",
			"addresses", remaining)
	}
	return errors.Join(h.Gate.Close(leaveShut || len(remaining) > 0), h.Addresses.Close())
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

// SaveHold leaves the lease and the addresses to the next process. It fills in hold.Until and hold.Boot.
func (h *Host) SaveHold(hold storage.RestartHold) error {
	now := h.options.Clock.Now
	deadline := h.Gate.Deadline()
	if !h.Gate.IsOpen() || !now().Before(deadline) {
		return errors.New("keep the addresses for a restart: the lease has expired")
	}
	bootID, err := h.options.Kernel.BootID()
	if err != nil {
		return err
	}
	// The kernel must not expire the addresses before the next process refreshes them.
	if err := h.Refresh(); err != nil {
		return fmt.Errorf("keep the addresses for a restart: %w", err)
	}
	hold.Boot = bootID
	hold.Until = int64(deadline)
	if err := h.options.Dir.SaveHold(hold); err != nil {
		return err
	}
	left := hostclock.TimeoutWithin(deadline.Sub(now())).Round(time.Millisecond)
	h.options.Log.Info("addresses stay for a restart", "addresses", len(hold.Addresses), "for", left)
	return nil
}

// takeHold reads and deletes what the previous process saved with SaveHold, and reports whether this process may adopt
// it. It returns the zero value if there is none.
func (h *Host) takeHold() (hold storage.RestartHold, mayAdopt bool, err error) {
	log := h.options.Log
	hold, found, err := h.options.Dir.TakeHold()
	if errors.Is(err, storage.ErrDamaged) {
		log.Warn("cannot read the previous process's restart-hold; removing its addresses", "error", err)
		return storage.RestartHold{}, false, nil
	}
	if err != nil || !found {
		return storage.RestartHold{}, false, err
	}
	bootID, err := h.options.Kernel.BootID()
	if err != nil {
		return hold, false, err
	}
	left := uptime.Instant(hold.Until).Sub(h.options.Clock.Now())
	switch {
	case hold.Boot != bootID:
		log.Info("the host was rebooted, so the previous process's lease is not adopted")
	case h.options.Clock.Suspended()-hold.Suspended > minSuspension:
		log.Info("the machine was suspended, so the previous process's lease is not adopted")
	case left < minAdoptedLease:
		log.Warn("the restart took longer than the restart-hold", "left", left)
	default:
		return hold, h.options.Enforced, nil
	}
	return hold, false, nil
}

// adopt takes over the addresses that are still on the host and still pass the fence. That may be fewer than hold
// lists, if the data directory was restored from a copy. After an error the caller cleans up as after a crash.
func (h *Host) adopt(hold storage.RestartHold) error {
	adopted := &Adopted{RestartHold: hold}
	if err := json.Unmarshal(hold.LeaseState, &adopted.Client); err != nil {
		return fmt.Errorf("decode the lease: %w", err)
	}
	onHost, err := h.Adopt(h.Gate.fence.Guarded())
	if err != nil {
		return err
	}
	passing := h.Gate.fence.Passing()
	var ips []netip.Addr
	for _, address := range onHost {
		if ip := address.Prefix.Addr(); slices.Contains(passing, ip) {
			adopted.OnHost = append(adopted.OnHost, address)
			ips = append(ips, ip)
		}
	}
	if err := h.Refresh(); err != nil {
		h.options.Log.Warn("cannot refresh adopted addresses", "error", err) // the Server tries again
	}
	deadline := uptime.Instant(hold.Until)
	h.Gate.Adopt(ips, deadline)
	h.Adopted = adopted
	left := deadline.Sub(h.options.Clock.Now()).Round(time.Millisecond)
	h.options.Log.Info("adopted the previous process's addresses", "addresses", len(ips), "left", left)
	return nil
}

// Adopted is what the previous process left under a restart-hold.
type Adopted struct {
	storage.RestartHold
	// Client is the state of the previous process's lease.
	Client promise.ClientState
	// OnHost lists the addresses that the host has served throughout the restart.
	OnHost []vip.Address

	caughtUp atomic.Bool
}

// has reports whether the host still serves ip.
func (a *Adopted) has(ip netip.Addr) bool {
	return slices.ContainsFunc(a.OnHost, func(address vip.Address) bool { return address.Prefix.Addr() == ip })
}

// Pending reports whether the adopted addresses must be left alone for now, because view is older than the state that
// the previous process acted on. It returns false for a nil receiver.
func (a *Adopted) Pending(view *state.State, now uptime.Instant) bool {
	if a == nil || a.caughtUp.Load() {
		return false
	}
	if view.Index >= a.Index || !now.Before(uptime.Instant(a.Until)) {
		a.caughtUp.Store(true)
		return false
	}
	return true
}
