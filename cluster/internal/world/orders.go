package world

import (
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// orders is what the operator has told the cluster, and the cluster has acknowledged. The world's mu guards it.
type orders struct {
	groups   map[string]*state.Group
	checks   map[string]*state.Check
	drained  map[string]bool
	removed  map[string]bool
	isPaused bool
	// longestLease is the lease of the slowest profile so far.
	longestLease time.Duration
}

func newOrders(s Setup) *orders {
	o := &orders{longestLease: state.LAN.Lease, drained: map[string]bool{}, removed: map[string]bool{}}
	o.recordSpecification(s.specification())
	return o
}

// recordOrder records a request that has succeeded on a host.
func recordOrder[Out any](at *Host, request api.Request[Out]) {
	o := at.world.orders
	at.world.fault(func() {
		switch r := any(request).(type) {
		case api.ApplyRequest:
			o.recordSpecification(r)
		case api.ProfileRequest:
			if r.Set != nil {
				o.longestLease = max(o.longestLease, r.Set.Lease)
			}
		case api.DrainRequest:
			if !r.DryRun {
				o.drained[r.Node] = r.On
			}
		case api.PauseRequest:
			o.isPaused = r.On
		case api.RemoveRequest:
			o.removed[r.Node] = true
		case api.LeaveRequest:
			o.removed[at.Name] = true
		case api.JoinRequest:
			delete(o.removed, at.Name)
			delete(o.drained, at.Name)
		}
	}, "vipctl on %s: %T succeeds", at.Name, request)
}

func (o *orders) recordSpecification(r api.ApplyRequest) {
	if r.DryRun {
		return
	}
	if !r.Partial {
		o.groups = map[string]*state.Group{}
		o.checks = map[string]*state.Check{}
	}
	for _, name := range r.Delete {
		delete(o.groups, name)
	}
	for _, g := range r.Groups {
		o.groups[g.Name] = &g
	}
	for _, c := range r.Checks {
		o.checks[c.Name] = &c
	}
}

// groupWith returns the named group, or nil if there is none or it does not have the address.
func (o *orders) groupWith(name string, address state.Address) *state.Group {
	g := o.groups[name]
	if g == nil || !slices.ContainsFunc(g.Addresses, func(a state.Address) bool { return a.Prefix == address.Prefix }) {
		return nil
	}
	return g
}

// setOf returns the groups that must share a host with g, including g.
func (o *orders) setOf(g *state.Group) []*state.Group {
	set := []*state.Group{g}
	if g.Together == "" {
		return set
	}
	for _, other := range o.groups {
		if other != g && other.Together == g.Together {
			set = append(set, other)
		}
	}
	return set
}
