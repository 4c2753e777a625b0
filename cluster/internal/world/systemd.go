package world

import (
	"context"
	"errors"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip/clock"
)

// serviceUnit is the one unit that every host has. It takes as long to start and stop as the scripts /prepare and /release.
const serviceUnit = "web.service"

// hostUnit is serviceUnit on one host, with its keeper. The world's mu guards it.
type hostUnit struct {
	isReserved bool // survives a reboot
	isRunning  bool // it has processes
	isActive   bool // and they have finished starting
	starts     int
	slowness   time.Duration // is added to each stop
	permit     *unitPermit
}

type unitPermit struct {
	host      *Host
	until     int64 // on the kernel's clock; 0 until it is set
	addresses []netip.Addr
	keeper    *time.Timer
}

func (p *unitPermit) remaining() time.Duration {
	return time.Duration(max(p.until-p.host.kernelTime.now(), 0))
}

// arm makes the keeper wait for the current rate of the clock, or kills the unit if the permit has expired.
func (p *unitPermit) arm() {
	h := p.host
	if p.keeper != nil {
		p.keeper.Stop()
	}
	switch wait := h.kernelTime.until(p.until); {
	case p.until == 0 || h.service.permit != p:
	case p.remaining() == 0:
		h.killUnit()
	case wait != math.MaxInt64:
		p.keeper = h.world.after(max(wait, 1), p.arm)
	}
}

// killUnit ends the unit's processes. The caller holds the world's mu.
func (h *Host) killUnit() {
	if h.service.isRunning {
		h.world.note("%s no longer runs on %s", serviceUnit, h.Name)
		h.world.change(h, func() { h.service.isRunning, h.service.isActive = false, false })
		h.unitChanged.Notify()
	}
}

// runsUnitFor reports whether the unit of an address's group is running. The caller holds the world's mu.
func (h *Host) runsUnitFor(ip netip.Addr) bool {
	return h.service.isRunning && !h.isPaused() && slices.Contains(h.service.permit.addresses, ip)
}

// processSystemd implements platform.Systemd and platform.Permits for one daemon.
type processSystemd struct{ *process }

// MayControl implements platform.Systemd.
func (processSystemd) MayControl(unit string) error {
	if unit != serviceUnit {
		return errors.New("there is no such unit")
	}
	return nil
}

// Check implements platform.Systemd.
func (s processSystemd) Check(_ context.Context, unit string) error { return s.MayControl(unit) }

// State implements platform.Systemd.
func (s processSystemd) State(context.Context, string) (state platform.UnitState, err error) {
	err = s.call(func() error {
		state.IsActive = s.host.service.isActive && !s.host.serviceDown.Load()
		return nil
	})
	return state, err
}

// Watch implements platform.Systemd.
func (s processSystemd) Watch(ctx context.Context, _ string, changed func()) error {
	return loop.Await(ctx, func() (bool, error) {
		changed()
		return false, nil
	}, &s.host.unitChanged)
}

// Reserve implements platform.Systemd.
func (s processSystemd) Reserve(_ context.Context, unit string) (isRunning bool, err error) {
	err = s.call(func() error {
		s.host.service.isReserved = true
		isRunning = s.host.service.isRunning
		return s.MayControl(unit)
	})
	return isRunning, err
}

// Free implements platform.Systemd.
func (s processSystemd) Free(context.Context, string) error {
	return s.call(func() error {
		s.host.service.isReserved = false
		return nil
	})
}

// Reserved implements platform.Systemd.
func (s processSystemd) Reserved() []string {
	return s.listIf(func(u hostUnit) bool { return u.isReserved })
}

// Existing implements platform.Permits.
func (s processSystemd) Existing() []string {
	return s.listIf(func(u hostUnit) bool { return u.permit != nil })
}

func (s processSystemd) listIf(matches func(hostUnit) bool) []string {
	s.host.world.mu.Lock()
	defer s.host.world.mu.Unlock()
	if matches(s.host.service) {
		return []string{serviceUnit}
	}
	return nil
}

// Start implements platform.Systemd.
func (s processSystemd) Start(ctx context.Context, _ string) error {
	h, unit := s.host, &s.host.service
	var isActive bool
	err := s.call(func() error {
		isActive = unit.isActive
		switch {
		case unit.permit == nil || unit.permit.remaining() == 0:
			return errors.New("a dependency failed")
		case unit.isRunning:
			return nil
		}
		unit.starts++
		start := unit.starts
		h.world.note("%s starts on %s", serviceUnit, h.Name)
		h.world.change(h, func() { unit.isRunning = true })
		h.world.checkUnitRunsAlone(h)
		h.world.after(prepareTime, func() {
			h.world.change(h, func() { unit.isActive = unit.isActive || (unit.isRunning && unit.starts == start) })
			h.unitChanged.Notify()
		})
		return nil
	})
	if err == nil && !isActive && !loop.Sleep(ctx, prepareTime+time.Microsecond) {
		return ctx.Err()
	}
	return err
}

// checkUnitRunsAlone covers the unit whose two copies have no address in common. The caller holds mu.
func (w *World) checkUnitRunsAlone(h *Host) {
	for _, other := range w.hosts {
		if other != h && other.service.isRunning && !other.isPaused() && time.Since(other.resumed) > w.maxLease &&
			time.Since(h.resumed) > w.maxLease {
			w.fail("%s runs on %s and on %s", serviceUnit, other.Name, h.Name)
		}
	}
}

// Stop implements platform.Systemd.
func (s processSystemd) Stop(ctx context.Context, _ string) error {
	h, unit := s.host, &s.host.service
	var isRunning bool
	takes := releaseTime
	err := s.call(func() error {
		isRunning = unit.isRunning
		h.world.change(h, func() { unit.isActive = false })
		h.unitChanged.Notify()
		start := unit.starts
		takes += unit.slowness
		h.world.after(takes, func() {
			if unit.starts == start {
				h.killUnit()
			}
		})
		return nil
	})
	if err == nil && isRunning && !loop.Sleep(ctx, takes+time.Microsecond) {
		return ctx.Err()
	}
	return err
}

// Open implements platform.Permits.
func (s processSystemd) Open(string) (platform.Permit, error) {
	permit := openPermit{process: s.process}
	err := s.call(func() error {
		if s.host.service.permit == nil {
			s.host.service.permit = &unitPermit{host: s.host}
		}
		permit.file = s.host.service.permit
		return nil
	})
	return permit, err
}

// openPermit implements platform.Permit.
type openPermit struct {
	*process
	file *unitPermit
}

// Set implements platform.Alarm.
func (p openPermit) Set(by int64) error {
	h := p.host
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	until := h.kernelTime.now() + max(int64(clock.TimeoutWithin(time.Duration(by-h.hardware.now()))), 0)
	p.act(func() {
		if p.file.until == 0 || p.file.remaining() > 0 {
			p.file.until = until
			p.file.arm()
		}
	})
	return nil
}

// Remaining implements platform.Permit.
func (p openPermit) Remaining() time.Duration {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	return p.file.remaining()
}

// SetAddresses implements platform.Permit.
func (p openPermit) SetAddresses(ips []netip.Addr) error {
	return p.call(func() error {
		p.file.addresses = ips
		return nil
	})
}

// Addresses implements platform.Permit.
func (p openPermit) Addresses() []netip.Addr {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	return p.file.addresses
}

// Revoke implements platform.Permit.
func (p openPermit) Revoke() error {
	return p.call(func() error {
		p.file.until = 1
		p.host.revokePermit()
		return nil
	})
}

// revokePermit kills the unit. The caller holds the world's mu.
func (h *Host) revokePermit() {
	h.killUnit()
	h.service.permit = nil
}

// Close implements platform.Permit.
func (openPermit) Close() error { return nil }

// unitStarts returns how often the unit has started on each host that has ever run it.
func (w *World) unitStarts() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	starts := map[string]int{}
	for _, h := range w.hosts {
		starts[h.Name] = h.service.starts
	}
	maps.DeleteFunc(starts, func(_ string, count int) bool { return count == 0 })
	return starts
}
