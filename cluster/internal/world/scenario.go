package world

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
)

// Host returns the host with a name.
func (w *World) Host(name string) *Host {
	return w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return h.Name == name })]
}

// Hosts returns all hosts except some.
func (w *World) Hosts(but ...*Host) []*Host {
	var rest []*Host
next:
	for _, h := range w.hosts {
		for _, other := range but {
			if h == other {
				continue next
			}
		}
		rest = append(rest, h)
	}
	return rest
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

func (w *World) holder(ip netip.Addr) *Host {
	w.mu.Lock()
	defer w.mu.Unlock()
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
		if node := h.Node(); node != nil {
			if s, err := api.Call(context.Background(), node, api.StatusRequest{}); err == nil && s.Leader == h.Name {
				return h
			}
		}
	}
	return nil
}

// Sleep waits in virtual time.
func (w *World) Sleep(d time.Duration) { time.Sleep(d) }

// Within polls a condition up to a thousand times, and fails the scenario if it is not true within limit.
func (w *World) Within(limit time.Duration, what string, holds func() bool) {
	for late := time.Now().Add(limit); !holds(); time.Sleep(max(limit/1000, time.Millisecond)) {
		if !time.Now().Before(late) {
			w.Fail("not within %v: %s", limit, what)
		}
	}
}

// settleLimit is the maximum time for a cluster to recover after all faults have ended. It allows for elections by
// Raft's own timeouts.
const settleTimeout = 15 * time.Second

// Settle waits until all groups have a holder.
func (w *World) Settle() { w.HeldWithin(settleTimeout) }

// Rejoined waits until all groups have a holder, and all hosts take part again.
func (w *World) Rejoined() {
	w.Within(settleTimeout, "all hosts are alive", func() bool {
		leader := w.Leader()
		if leader == nil {
			return false
		}
		s, err := api.Call(context.Background(), leader.Node(), api.StatusRequest{})
		return err == nil && !slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.State != "alive" })
	})
	w.Settle()
}

// HeldWithin waits until all groups have a holder.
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

// Setup describes the initial state: hosts a, b, c and so on that form a cluster, and groups g1, g2 and so on with one
// address each.
type Setup struct {
	Hosts, Groups int
	Witness       bool   // the last host is an unprivileged witness behind NAT
	Seed          uint64 // for the network's random delays
	LogBytes      int    // size of new entries that makes a host replace its log by a snapshot; 0: as shipped
}

// Play runs a scenario in virtual time. The test fails if the scenario fails or if a guarantee is violated.
func Play(t *testing.T, s Setup, scenario func(*World)) {
	t.Helper()
	run(t, s, scenario).report(t)
}
