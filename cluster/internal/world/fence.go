package world

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip/fence"
)

// table is vipd's part of a host's packet filter. It outlives the process that created it.
type table struct {
	guarded map[netip.Addr]bool // the value is true for an address that passes
	until   int64               // when the fence shuts, on the kernel's clock
}

// processFence is a host's fence as seen by a process, like fence.Fence.
type processFence struct {
	*process
	open bool
	// known is the map of the table that this process has used last. It remains when the table is deleted.
	known   map[netip.Addr]bool
	exposed []netip.Addr // what Restore has left unguarded last
}

// OpenFence implements platform.Kernel.
func (k processKernel) OpenFence(all, _ []netip.Addr) (platform.Fence, error) {
	k.awaitLock()
	var guarded map[netip.Addr]bool
	err := k.call(func() error {
		guarded = map[netip.Addr]bool{}
		for _, ip := range all {
			guarded[ip] = false
		}
		if previous := k.host.fence; previous != nil {
			for ip := range previous.guarded {
				guarded[ip] = false
			}
		}
		k.host.fence = &table{guarded: guarded}
		return nil
	})
	return &processFence{process: k.process, known: guarded}, err
}

// AdoptFence implements platform.Kernel.
func (k processKernel) AdoptFence() (platform.Fence, error) {
	f := &processFence{process: k.process, open: true}
	err := k.call(func() error {
		switch t := k.host.fence; {
		case t == nil:
			return fence.ErrGone
		case t.until <= k.host.kernelTime.now():
			return fence.ErrShut
		}
		f.known = k.host.fence.guarded
		return nil
	})
	return f, err
}

// RemoveFence implements platform.Kernel.
func (k processKernel) RemoveFence() error {
	return k.call(func() error {
		k.host.fence = nil
		return nil
	})
}

// WatchFence implements platform.Kernel.
func (k processKernel) WatchFence(ctx context.Context, changed func()) error {
	w := k.host.world
	wake := make(chan struct{}, 1)
	w.mu.Lock()
	k.host.fenceWatchers[wake] = true
	w.mu.Unlock()
	loop.Run(ctx, wake, func() time.Duration {
		changed()
		return loop.UntilWoken
	})
	w.mu.Lock()
	delete(k.host.fenceWatchers, wake)
	w.mu.Unlock()
	return nil
}

// ReloadFirewall loads a ruleset that begins with `flush ruleset`. That holds the nftables lock while virtual time
// passes, and then deletes the fence.
func (h *Host) ReloadFirewall(d time.Duration) {
	w := h.world
	w.note("%s reloads its firewall for %v", h.Name, d)
	w.mu.Lock()
	h.reloads++
	w.mu.Unlock()
	time.Sleep(d)

	w.note("%s has flushed its firewall", h.Name)
	w.mu.Lock()
	defer w.mu.Unlock()
	h.reloads--
	h.recordFlush()
	w.change(h, func() { h.fence = nil })
	h.reloaded.Broadcast()
	for wake := range h.fenceWatchers {
		loop.Wake(wake)
	}
}

// awaitLock waits until no firewall reload holds the nftables lock, as a transaction does.
func (p *process) awaitLock() {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	for p.host.reloads > 0 && !p.dead {
		p.host.reloaded.Wait()
	}
}

// transact is like change, for operations that are nftables transactions.
func (f *processFence) transact(do func(*table) error) error {
	f.awaitLock()
	return f.change(do)
}

// change is like call, for operations that need the fence's tables.
func (f *processFence) change(do func(*table) error) error {
	return f.call(func() error {
		if f.host.fence == nil {
			return fence.ErrGone
		}
		return do(f.host.fence)
	})
}

// arm opens the fence until the given reading of the hardware clock. Like the real fence, it shuts early.
func (f *processFence) arm(t *table, until int64) error {
	left := fence.Timeout(time.Duration(until - f.host.hardware.now()))
	if left == 0 {
		f.shut(t)
		return fence.ErrShut
	}
	t.until = f.host.kernelTime.now() + int64(left)
	f.open = true
	return nil
}

func (f *processFence) shut(t *table) {
	t.until = 0
	f.open = false
}

// Open implements platform.Fence.
func (f *processFence) Open(until int64) error {
	return f.transact(func(t *table) error {
		if slices.Contains(slices.Collect(maps.Values(t.guarded)), true) {
			return fence.ErrHeld
		}
		return f.arm(t, until)
	})
}

// Extend implements platform.Fence.
func (f *processFence) Extend(until int64) error {
	return f.change(func(t *table) error {
		if !f.open || t.until <= f.host.kernelTime.now() {
			f.shut(t)
			return fence.ErrShut
		}
		return f.arm(t, until)
	})
}

// Shut implements platform.Fence.
func (f *processFence) Shut() error {
	return f.change(func(t *table) error {
		f.shut(t)
		return nil
	})
}

// setPassing guards addrs, and sets whether they pass.
func (f *processFence) setPassing(addrs []netip.Addr, passing bool) error {
	return f.transact(func(t *table) error {
		for _, ip := range addrs {
			t.guarded[ip] = passing
		}
		return nil
	})
}

// Pass implements platform.Fence.
func (f *processFence) Pass(addrs []netip.Addr) error { return f.setPassing(addrs, true) }

// Block implements platform.Fence.
func (f *processFence) Block(addrs []netip.Addr) error { return f.setPassing(addrs, false) }

// Guard implements platform.Fence.
func (f *processFence) Guard(all, _ []netip.Addr) error {
	return f.transact(func(t *table) error {
		maps.DeleteFunc(t.guarded, func(ip netip.Addr, held bool) bool { return !held && !slices.Contains(all, ip) })
		for _, ip := range all {
			if _, known := t.guarded[ip]; !known {
				t.guarded[ip] = false
			}
		}
		return nil
	})
}

// Guarded implements platform.Fence.
func (f *processFence) Guarded() (all []netip.Addr) {
	_ = f.change(func(t *table) error {
		all = slices.SortedFunc(maps.Keys(t.guarded), netip.Addr.Compare)
		return nil
	})
	return all
}

// Passing implements platform.Fence.
func (f *processFence) Passing() (held []netip.Addr) {
	_ = f.change(func(t *table) error {
		for ip, passes := range t.guarded {
			if passes {
				held = append(held, ip)
			}
		}
		return nil
	})
	return held
}

// Counters implements platform.Fence.
func (*processFence) Counters() (fence.Counters, error) { return fence.Counters{}, nil }

// Verify implements platform.Fence.
func (*processFence) Upgrade() error { return nil }

func (f *processFence) Verify() error { return f.change(func(*table) error { return nil }) }

// Restore implements platform.Fence.
func (f *processFence) Restore(serving []netip.Addr) error {
	f.awaitLock()
	return f.call(func() error {
		for ip := range f.known {
			f.known[ip] = false
		}
		for _, ip := range f.exposed {
			f.known[ip] = false
		}
		for _, ip := range serving {
			delete(f.known, ip)
		}
		f.exposed = serving
		f.host.fence = &table{guarded: f.known}
		f.open = false
		return nil
	})
}

// Detach implements platform.Fence.
func (*processFence) Detach() {}

// Close implements platform.Fence.
func (f *processFence) Close() error {
	return f.call(func() error {
		f.host.fence = nil
		return nil
	})
}
