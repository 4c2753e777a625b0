package lease

import (
	"log/slog"
	"net/netip"
	"slices"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// holds has everything besides the fence that relies on grants. The scripts share one alarm. Each unit has its own, so that it
// does not die of another group's loss. It is safe for concurrent use.
type holds struct {
	scripts *scriptHolds

	gate       *Gate
	log        *slog.Logger
	mu         loop.Mutex // taken before that of a scriptHolds
	units      map[string]*unitHold
	leaseUntil uptime.Instant
}

// unitHold is the hold of one unit on the addresses of its group.
type unitHold struct {
	*scriptHolds
	permit platform.Permit
	ips    []netip.Addr
}

func newHolds(gate *Gate, helper platform.Alarm, log *slog.Logger) *holds {
	return &holds{scripts: newScriptHolds(gate, helper, log), gate: gate, log: log, units: map[string]*unitHold{}}
}

// each calls do for the scripts and for every unit.
func (h *holds) each(do func(*scriptHolds)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do(h.scripts)
	for _, unit := range h.units {
		do(unit.scriptHolds)
	}
}

// has reports whether a script or a unit relies on the grant of ip.
func (h *holds) has(ip netip.Addr) (found bool) {
	h.each(func(s *scriptHolds) { found = found || s.holds(ip) })
	return found
}

// setDeadline sets when the first grant ends, or 0 if there is none.
func (h *holds) setDeadline(at uptime.Instant) {
	h.mu.Lock()
	h.leaseUntil = at
	h.mu.Unlock()
	h.each(func(s *scriptHolds) { s.setDeadline(at) })
}

// beginUnit makes a unit's permit follow the grants of ips, in place of any earlier ones. It changes nothing, and returns false,
// unless all are granted.
func (h *holds) beginUnit(name string, permit platform.Permit, ips []netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	unit := h.units[name]
	if unit == nil {
		unit = &unitHold{scriptHolds: newScriptHolds(h.gate, permit, h.log), permit: permit}
	}
	if !unit.begin(ips) {
		return false
	}
	unit.end(unit.ips)
	unit.ips = slices.Clone(ips)
	unit.setDeadline(h.leaseUntil)
	h.units[name] = unit
	return true
}

// unit returns the permit of a unit and the addresses that it holds, or nil.
func (h *holds) unit(name string) (platform.Permit, []netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if unit := h.units[name]; unit != nil {
		return unit.permit, unit.ips
	}
	return nil, nil
}

// endUnit undoes beginUnit.
func (h *holds) endUnit(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.units, name)
}
