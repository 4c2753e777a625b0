package hold

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// FallbackPriorities maps the groups that a node may hold without a lease to its priority for each.
type FallbackPriorities map[string]uint8

// Fallback lets a node that lost the majority hold groups by VRRP alone, if they ask for that (`on_quorum_loss: vrrp`). It applies the
// rules of FallbackMachine.
type Fallback struct {
	health.Base
	Changed loop.Topic // what may be held has changed
	fence   *lease.Gate
	keeper  Keeper
	wake    chan struct{}

	stepping   loop.Mutex // serialises steps
	mu         sync.Mutex
	machine    FallbackMachine
	priorities FallbackPriorities
}

// NewFallback returns a Fallback. It starts nothing.
func NewFallback(b health.Base, fence *lease.Gate, keeper Keeper) *Fallback {
	return &Fallback{Base: b, fence: fence, keeper: keeper, wake: loop.Subscribe(keeper.Changes(), b.Raft.Elections(), &b.Reports.HealthChanged)}
}

// Run runs the fallback until ctx ends.
func (f *Fallback) Run(ctx context.Context) error {
	loop.Run(ctx, f.wake, f.Step)
	f.fence.EndWithoutLease()
	return nil
}

// Step performs what is due, and returns when to look again.
func (f *Fallback) Step() time.Duration {
	f.stepping.Lock()
	defer f.stepping.Unlock()
	view := f.Raft.View()
	timing := promise.Timing{Renew: view.Profile.Renew, Lease: view.Profile.Lease}
	look := FallbackInput{
		Lease: f.keeper.HasLease(), Lost: f.keeper.SinceLeaseExpiry(), Promised: !f.fence.HoldsWithoutLease(), Leader: f.Raft.HasLeader(),
		Pair: len(view.Voters.Names) == 2 && slices.Contains(view.Voters.Names, f.Self.Node),
	}
	able := FallbackPriorities{}
	if !look.Lease || look.Pair { // in other cases the rules do not ask what this node could hold
		able = f.eligible(view)
	}
	look.Wanted = len(able) > 0
	f.mu.Lock()
	at, before := f.Clock.Now(), f.machine.State()
	why := f.machine.Step(at, timing, look)
	now := f.machine.State()
	changed := now != before || !maps.Equal(f.priorities, able)
	f.priorities = able
	f.mu.Unlock()

	switch {
	case now == HoldsByVRRP:
		var ips []netip.Addr
		for name := range able {
			ips = append(ips, view.Groups[name].IPs()...)
		}
		f.fence.AllowWithoutLease(ips, at.Add(timing.Lease))
		if before != HoldsByVRRP {
			f.Log.Warn("the majority is lost: holding groups by VRRP alone; other nodes may hold them at the same time",
				"groups", slices.Sorted(maps.Keys(able)))
		}
		if changed {
			f.Changed.Notify()
		}
	case before == HoldsByVRRP:
		f.fence.EndWithoutLease()
		f.Log.Warn("no longer holding groups by VRRP alone", "reason", why)
		f.Changed.Notify()
	}
	switch {
	case now == HasLease && look.Pair && look.Wanted:
		return max(-look.Lost-nearEnd(timing), timing.Renew/8)
	case now == HasLease || len(able) == 0:
		return loop.UntilTick()
	}
	return timing.Renew
}

// Priorities returns the groups that may be held without a lease now; nil if none may.
func (f *Fallback) Priorities() FallbackPriorities {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.machine.State() != HoldsByVRRP {
		return nil
	}
	return f.priorities
}

// Warning names the groups that are held without a lease; "" if none are.
func (f *Fallback) Warning() string {
	if part := f.Priorities(); part != nil {
		return "it holds these groups by VRRP alone, and other nodes may hold them at the same time until the majority is back: " +
			strings.Join(slices.Sorted(maps.Keys(part)), ", ")
	}
	return ""
}

// eligible returns the groups that this node could hold, by its own last report.
func (f *Fallback) eligible(view *state.State) FallbackPriorities {
	own, _ := f.Reports.Of(f.Self.Node)
	return FallbackPrioritiesOf(view, f.Self.EntryIn(view), own)
}

// FallbackPrioritiesOf returns which groups a member may hold without a lease, with its priorities, by the last known state and
// its own report.
func FallbackPrioritiesOf(view *state.State, me *state.Node, own health.Report) FallbackPriorities {
	able := FallbackPriorities{}
	if me == nil || me.IsWitness() || me.Drained || me.Leaving || own.Unfit != "" {
		return able
	}
	groups := view.Catalog().VRRP
	health := own.HealthFor(view, groups)
	for name, g := range groups {
		priority := g.PriorityOn(me.Name)
		if g.OnQuorumLoss != state.QuorumLossVRRP || g.Excludes(me) != "" || health.Ineligible[name] != "" || health.Unknown[name] != "" {
			continue
		}
		able[name] = uint8(min(max(priority+health.Adjust[name].By, 1), vrrp.PriorityOwner-1))
	}
	return able
}
