package vrrprouter

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

var healthy = health.Report{Interfaces: map[string]string{"eth0": ""}}

func fallbackGroup() state.Group {
	g := clustertest.Group("web", "10.0.0.1/24")
	g.VRRP = &state.VRRP{}
	g.OnQuorumLoss = state.QuorumLossVRRP
	return g
}

// Only groups with `on_quorum_loss: vrrp` may outlast the lease, and only until the fallback ends.
func TestFallbackPermitsOnlyItsOwnGroups(t *testing.T) {
	web := fallbackGroup()
	db := clustertest.Group("db", "10.0.0.2/24")
	for name, end := range map[string]func(*scene, *Fallback){
		"the lease returns": func(s *scene, f *Fallback) {
			s.expiredFor = -state.LAN.Lease
			f.Step()
		},
		"the daemon stops": func(_ *scene, f *Fallback) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			clustertest.Check(t, f.Run(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(web, db)))
			s.receive("a", healthy)
			gate := s.newGate()
			f := s.fallbackWith(gate)
			ips := []netip.Addr{web.IPs()[0], db.IPs()[0]}
			gate.SetDeadline(s.now.Add(time.Millisecond))
			gate.Grant([]promise.Acquire{{Address: ips[0]}, {Address: ips[1]}})
			gate.Fence.Pass(ips)

			s.expiredFor = -time.Millisecond
			f.Step()
			s.now = s.now.Add(2 * time.Millisecond)
			clustertest.Diff(t, "priorities", Priorities{"web": 100}, f.Priorities())
			clustertest.Diff(t, "served", []bool{true, false}, []bool{gate.Fence.Serves(ips[0]), gate.Fence.Serves(ips[1])})
			end(s, f)
			clustertest.Diff(t, "permitted afterwards", false, gate.Permits(ips[0], true))
		})
	}
}

// The gate wakes the reconciler, which calls Step. A step that follows another at once must therefore leave the gate alone.
func TestFallbackDoesNotSpin(t *testing.T) {
	s := newScene(t, clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(fallbackGroup())))
	s.receive("a", healthy)
	gate := s.newGate()
	f := s.fallbackWith(gate)
	s.expiredFor = -time.Millisecond
	f.Step()
	gate.Fence.Pass(s.opts.Replica.View().Groups["web"].IPs())
	gate.Shut()
	s.now = s.now.Add(state.LAN.Renew)
	changed := loop.Subscribe(&gate.Changed)

	f.Step()
	clustertest.Diff(t, "woken to reopen the fence", true, loop.Woken(changed))
	f.Step()
	clustertest.Diff(t, "woken again", false, loop.Woken(changed))
}

func (s *scene) newGate() *lease.Gate {
	return lease.NewGate(lease.FenceOptions{
		Kernel: lease.NoFence(), Alarm: platform.NoAlarms().Addresses, Clock: s, Log: s.opts.Log, Observer: lease.NoObserver{},
	})
}

func (s *scene) fallbackWith(gate *lease.Gate) *Fallback {
	return NewFallback(FallbackOptions{
		Self:         state.Identity{Node: "a", DataDirID: "i-a"},
		Log:          s.opts.Log,
		Replica:      s.opts.Replica,
		Health:       s.opts.Health,
		Gate:         lease.Fallback{Clock: s, Gate: gate, View: s.opts.Replica.View, Status: func() lease.Status { return lease.Status{} }},
		Lease:        s,
		LeaseChanged: new(loop.Topic),
	})
}

func TestEligibleGroups(t *testing.T) {
	for name, change := range map[string]func(*state.Node, *state.Group, *health.Report){
		"a healthy node":             func(*state.Node, *state.Group, *health.Report) {},
		"a witness":                  func(n *state.Node, _ *state.Group, _ *health.Report) { n.Wanted = state.Witness },
		"a drained node":             func(n *state.Node, _ *state.Group, _ *health.Report) { n.Drained = true },
		"a leaving node":             func(n *state.Node, _ *state.Group, _ *health.Report) { n.Leaving = true },
		"a stopping node":            func(_ *state.Node, _ *state.Group, r *health.Report) { r.Unfit = "it is stopping" },
		"no report on the interface": func(_ *state.Node, _ *state.Group, r *health.Report) { r.Interfaces = nil },
		"another group":              func(_ *state.Node, g *state.Group, _ *health.Report) { g.OnQuorumLoss = "" },
	} {
		view := clustertest.ClusterOf(t, "a")
		g := fallbackGroup()
		report := healthy
		change(view.Nodes["a"], &g, &report)
		view.Groups = map[string]*state.Group{"web": &g}
		clustertest.Diff(t, name, name == "a healthy node", len(eligibleGroups(view, view.Nodes["a"], report)) == 1)
	}
}
