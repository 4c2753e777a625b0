package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
)

var (
	web4 = netip.MustParseAddr("10.9.0.50")
	web6 = netip.MustParseAddr("fd09::50:1")
)

// web is the group that most scenarios use.
var web = harness.Group("web", web4.String(), web6.String())

// fault is a failure of a node, and its repair.
type fault struct {
	name       string
	fail, undo func(*scenario, *harness.Node)
}

var faults = []fault{
	{"kill -9",
		func(s *scenario, n *harness.Node) { s.Must(n.Kill()) },
		func(s *scenario, n *harness.Node) { s.Must(n.Restart(s.Wait())) }},
	{"upstream failure",
		func(s *scenario, n *harness.Node) { s.Must(n.Host.Cut()) }, repairCable},
	{"cable pulled",
		func(s *scenario, n *harness.Node) { s.Must(n.Host.CutCarrier()) }, repairCable},
	{"inbound traffic lost",
		func(s *scenario, n *harness.Node) { s.Must(n.Host.CutInbound()) }, repairCable},
	{"outbound traffic lost",
		func(s *scenario, n *harness.Node) { s.Must(n.Host.CutOutbound()) }, repairCable},
	{"suspended",
		func(s *scenario, n *harness.Node) { s.Must(n.Stop()) },
		func(s *scenario, n *harness.Node) { s.Must(n.Cont()) }},
	{"all processes killed", // Only the fence is left to end the lease.
		func(s *scenario, n *harness.Node) { s.Must(n.KillAll()) },
		func(s *scenario, n *harness.Node) { s.Must(n.Restart(s.Wait())) }},
}

func faultNamed(name string) fault {
	return faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == name })]
}

// Every kind of holder failure leads to a prompt failover, without split brain.
func TestHolderLost(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	s.apply(web)
	for i, fault := range faults {
		s.step(fault.name, func(s *scenario) {
			n := s.follower()
			if i%2 == 0 {
				n = s.leader()
			}
			s.move("web", n)
			w := s.watch(web4, web6)
			w.awaitHeld("web", n, web4, web6)
			at := time.Now()
			w.step("%s fails: %s; the leader is %s", n, fault.name, s.leader())
			fault.fail(s, n)
			next := w.awaitTakeover("web", n, web4, web6)
			w.step("%s serves the VIPs", next)
			w.checkDowntime(web4, at, failoverLimit)
			w.checkDowntime(web6, at, failoverLimit)
			w.step("%s comes back", n)
			fault.undo(s, n)
			s.awaitHealthy()
			w.awaitHeld("web", next, web4, web6)
		})
	}
}

// If the leader's cable is plugged in right after a failover, that node returns before the others have elected a leader.
// The successor keeps the group anyway.
func TestLeaderIsPluggedInAfterAFailover(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	leader := s.leader()
	next := s.Except(leader)[0]
	g := web
	g.Preempt = false
	// The group gets a single successor, because any successor could be the first to claim addresses that are still new.
	g.Nodes = []string{leader.Name, next.Name}
	g.Priorities = map[string]int{leader.Name: 120, next.Name: 110}
	s.apply(g)
	s.move("web", leader)
	s.awaitSuccessors("web", next)
	w := s.watch(web4)
	w.awaitHeld("web", leader, web4)

	s.Must(leader.Host.CutCarrier())
	w.awaitServed(next.Host.Name, web4)
	repairCable(s, leader)
	s.awaitHealthy()
	w.awaitHeld("web", next, web4)
}

func repairCable(s *scenario, n *harness.Node) { s.Must(n.Host.Repair()) }

// Moves, drains and a clean stop cause almost no downtime.
func TestPlanned(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	s.step("move", func(s *scenario) {
		w := s.watch(web4, web6)
		for _, n := range s.Nodes {
			at := time.Now()
			w.step("web moves to %s", n)
			s.move("web", n)
			w.awaitHeld("web", n, web4, web6)
			w.checkDowntime(web4, at, plannedLimit)
			w.checkDowntime(web6, at, plannedLimit)
			w.settle()
		}
	})
	s.step("drain", func(s *scenario) {
		w := s.watch(web4, web6)
		n, at := s.holder("web"), time.Now()
		w.step("%s is drained", n)
		s.drain(n, true)
		if s.hasAddress(n, web4) {
			s.Errorf("%s has %s after drain returned", n, web4)
		}
		w.awaitTakeover("web", n, web4, web6)
		w.checkDowntime(web4, at, plannedLimit)
		if err := s.tryMove("web", n); err == nil {
			s.Errorf("web could be moved to %s, which is drained", n)
		}
		w.settle()
		w.step("%s is undrained", n)
		s.drain(n, false)
		s.move("web", n)
		w.awaitHeld("web", n, web4, web6)
	})
	for _, isLeader := range []bool{false, true} {
		name := "clean restart of a follower"
		if isLeader {
			name = "clean restart of the leader"
		}
		s.step(name, func(s *scenario) {
			n := s.follower()
			if isLeader {
				n = s.leader()
			}
			s.move("web", n)
			w := s.watch(web4, web6)
			w.awaitHeld("web", n, web4, web6)
			at := time.Now()
			w.step("%s is stopped with SIGTERM", n)
			s.Must(n.Terminate(s.Wait()))
			if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
				s.Errorf("%s has addresses after a clean stop", n)
			}
			next := w.awaitTakeover("web", n, web4, web6)
			s.Await("the leader knows that the node stopped", func(context.Context) error {
				if state := s.stateOf(n); state != string(api.Stopped) {
					return fmt.Errorf("state = %q", state)
				}
				return nil
			})
			w.step("%s starts again", n)
			s.Must(n.Restart(s.Wait()))
			s.awaitHealthy()
			w.awaitHeld("web", next, web4, web6)
			w.checkDowntime(web4, at, plannedLimit)
			w.checkDowntime(web6, at, plannedLimit)
		})
	}
}
