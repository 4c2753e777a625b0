package world

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
)

// Host returns the host with the given name.
func (w *World) Host(name string) *Host {
	return w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return h.Name == name })]
}

// Hosts returns all hosts except the given ones.
func (w *World) Hosts(except ...*Host) []*Host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *Host) bool { return slices.Contains(except, h) })
}

// Holder returns the host that serves a group, or nil.
func (w *World) Holder(group string) *Host {
	for _, h := range w.hosts {
		if h.Holds(group) {
			return h
		}
	}
	return nil
}

// Holds reports whether a host serves a group.
func (h *Host) Holds(group string) bool {
	n, err := strconv.Atoi(strings.TrimPrefix(group, "g"))
	if err != nil {
		h.world.Fail("there is no group %s", group)
	}
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	return h.serves(addressOf(n - 1))
}

// holder returns the host that serves an address, or nil.
func (w *World) holder(ip netip.Addr) *Host {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.serverOf(ip)
}

// serverOf is like holder, but the caller holds mu.
func (w *World) serverOf(ip netip.Addr) *Host {
	for _, h := range w.hosts {
		if h.serves(ip) {
			return h
		}
	}
	return nil
}

// Leader returns the host of the leader, or nil if there is none.
func (w *World) Leader() *Host {
	for _, h := range w.hosts {
		if status, err := call(h, api.StatusRequest{}); err == nil && status.Leader == h.Name {
			return h
		}
	}
	return nil
}

// Sleep waits in virtual time.
func (w *World) Sleep(d time.Duration) { time.Sleep(d) }

// Within polls a condition up to a thousand times, and fails the scenario if it does not become true within limit.
func (w *World) Within(limit time.Duration, what string, condition func() bool) {
	interval := max(limit/1000, time.Millisecond)
	deadline := time.Now().Add(limit)
	for !condition() {
		if !time.Now().Before(deadline) {
			w.Fail("not within %v: %s", limit, what)
		}
		time.Sleep(interval)
	}
}

// settleTimeout limits the time in which a cluster recovers after all faults have ended. It allows for several
// elections.
const settleTimeout = 15 * time.Second

// Settle waits until all groups have a holder.
func (w *World) Settle() { w.HeldWithin(settleTimeout) }

// Rejoined waits until the leader considers all hosts alive and all groups have a holder.
func (w *World) Rejoined() {
	w.Within(settleTimeout, "all hosts are alive", func() bool {
		leader := w.Leader()
		if leader == nil {
			return false
		}
		status, err := call(leader, api.StatusRequest{})
		return err == nil && !slices.ContainsFunc(status.Nodes, func(n api.NodeStatus) bool { return n.State != api.Alive })
	})
	w.Settle()
}

// HeldWithin fails the scenario unless all groups have a holder within limit.
func (w *World) HeldWithin(limit time.Duration) {
	w.Within(limit, "all groups are held", func() bool {
		for _, ip := range w.addresses() {
			if w.holder(ip) == nil {
				return false
			}
		}
		return true
	})
}

// expect sets the events whose downtime one outage of the scenario may add up to. The default is one failover.
func (w *World) expect(events ...row) { w.expected = events }

// judgeOnlySafety is for scenarios with three or more overlapping faults, and for those that assert their own downtime.
func (w *World) judgeOnlySafety() { w.expected = nil }

// Play runs a scenario in virtual time. The test fails if the scenario fails or if a guarantee is violated.
func Play(t *testing.T, s Setup, scenario func(*World)) {
	t.Helper()
	s.Seed += *seedFlag
	replay := labelWithReplay(t.Name(), *seedFlag)
	run(t, s, scenario).report(t, replay)
}
