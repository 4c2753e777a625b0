package serving

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

func TestRankFor(t *testing.T) {
	const chosen, leave, none = lease.Chosen, lease.Leave, lease.None
	why := map[string]string{"web": "a reason"}
	fitness := func(f placement.NodeHealth) func(*observation) { return func(o *observation) { o.fitness = f } }
	for _, tt := range []struct {
		name   string
		change func(*observation)
		want   []int // as the holder, as the first successor, and as neither
	}{
		{"healthy", func(*observation) {}, []int{chosen, 1, leave}},
		{"unfit", fitness(placement.NodeHealth{Unfit: "a reason"}), []int{chosen, leave, leave}},
		{"ineligible", fitness(placement.NodeHealth{Ineligible: why}), []int{leave, leave, leave}},
		{"ineligible during a pause", func(o *observation) {
			o.fitness.Ineligible = why
			o.view = clustertest.Grow(t, o.view, state.Command{SetPause: &state.SetPause{On: true}})
		}, []int{chosen, leave, leave}},
		{"refused", fitness(placement.NodeHealth{Refused: why}), []int{chosen, leave, leave}},
		{"unknown", fitness(placement.NodeHealth{Unknown: why}), []int{chosen, leave, leave}},
		{"drained", func(o *observation) { o.self.Drained = true }, []int{chosen, leave, leave}},
		{"paused", func(o *observation) {
			o.view = clustertest.Grow(t, o.view, state.Command{SetPause: &state.SetPause{On: true}})
		}, []int{chosen, leave, leave}},
		{"dead link", func(o *observation) { o.deadLinks = map[string]bool{"eth0": true} }, []int{leave, leave, leave}},
		{"stopping", func(o *observation) { o.stopping = true }, []int{none, none, none}},
		{"prepare failed", func(o *observation) { o.suspended = map[string]bool{"web": true} }, []int{none, none, none}},
	} {
		g := clustertest.Group("web", "10.0.0.1/24")
		view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(g))
		o := observation{view: view, node: "a", self: view.Nodes["a"]}
		tt.change(&o)
		var got []int
		for _, a := range []*state.Assignment{{Holder: "a"}, {Holder: "b", Next: []string{"a"}}, {Holder: "b"}} {
			o.view.Assignments["web"] = a
			got = append(got, rankFor(o, &g))
		}
		clustertest.Diff(t, tt.name, tt.want, got)
	}
}

// A holder that has yielded a group because it is isolated must not get it back ahead of its successors. It still claims a
// new assignment, which the leader makes only if no other node can do better.
func TestHolderThatHasYieldedIsLastInLine(t *testing.T) {
	g := clustertest.Group("web", "10.0.0.1/24")
	o := observationOfRefusingHolder(t, g)
	var p planner
	expect := func(when string, rank int, yields bool) {
		t.Helper()
		got := p.plan(o).claims[0]
		clustertest.Diff(t, "rank "+when, rank, got.Rank)
		clustertest.Diff(t, "yields "+when, yields, got.Yield)
		o.now = o.now.Add(time.Minute)
	}
	expect("before it holds the group", lease.Chosen, false)
	o.granted = map[netip.Addr]lease.Grant{g.IPs()[0]: {}}
	expect("while it holds the group", lease.Chosen, true)
	o.granted = nil
	expect("after it has yielded", lease.Chosen, true)
	o.leaseAcquiredAt = o.now
	expect("after an outage, while its successors hold back", lease.Leave, true)
	o.view.Assignments["web"].Generation++
	expect("in a new assignment", lease.Chosen, false)
}

// The grants of a large group arrive in several datagrams. A node that holds the group only as a last resort must go on
// claiming the rest after the first grant. If it yielded then, the previous holder would keep the rest.
func TestRefusingHolderClaimsTheWholeGroup(t *testing.T) {
	g := clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")
	o := observationOfRefusingHolder(t, g)
	o.granted = map[netip.Addr]lease.Grant{g.IPs()[0]: {}}
	var p planner
	second := p.plan(o).claims[1]
	clustertest.Diff(t, "rank for the second address", lease.Chosen, second.Rank)
	clustertest.Diff(t, "yields the second address", false, second.Yield)
}

// The voters name few challengers at a time, so a failed holder of many groups waits only for the first.
func TestFailedGroupsFollowTheFirst(t *testing.T) {
	first, second := clustertest.Group("first", "10.0.0.1/24"), clustertest.Group("second", "10.0.0.2/24")
	for name, tt := range map[string]struct {
		change func(*observation)
		want   int
	}{
		"the first has left":  {func(*observation) {}, lease.None},
		"the first is here":   {func(o *observation) { o.granted[first.IPs()[0]] = lease.Grant{} }, lease.Leave},
		"no successor is fit": {func(o *observation) { o.hasFitSuccessor = func(*state.Group) bool { return false } }, lease.Leave},
		"both only refuse": {func(o *observation) {
			o.fitness = placement.NodeHealth{Refused: o.fitness.Ineligible}
		}, lease.None},
		"the second works": {func(o *observation) { delete(o.fitness.Ineligible, "second") }, lease.Chosen},
	} {
		view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(first, second))
		for group := range view.Groups {
			view.Assignments[group] = &state.Assignment{Holder: "a", Next: []string{"b"}}
		}
		o := observation{
			view: view, node: "a", self: view.Nodes["a"], groups: view.Groups,
			fitness:         placement.NodeHealth{Ineligible: map[string]string{"first": "a check fails", "second": "a check fails"}},
			served:          map[string]uint64{"first": 1, "second": 1},
			granted:         map[netip.Addr]lease.Grant{second.IPs()[0]: {}},
			hasFitSuccessor: func(*state.Group) bool { return true },
		}
		tt.change(&o)
		claims := (&planner{yielded: map[string]uint64{"first": 0}}).plan(o).claims
		i := slices.IndexFunc(claims, func(c claim) bool { return c.group == "second" })
		clustertest.Diff(t, name, tt.want, claims[i].Rank)
	}
}

// observationOfRefusingHolder returns what node a observes if it is assigned a group although it is isolated.
func observationOfRefusingHolder(t *testing.T, g state.Group) observation {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(g))
	view.Assignments[g.Name] = &state.Assignment{Holder: "a", Next: []string{"b", "c"}, Generation: 5}
	return observation{
		now: uptime.Instant(time.Hour), view: view, node: "a", self: view.Nodes["a"], groups: view.Groups,
		fitness:       placement.NodeHealth{Refused: map[string]string{g.Name: "it is isolated"}},
		heldElsewhere: func(string, uptime.Instant) bool { return false },
	}
}

// expectRanks runs a step, and compares the claimed ranks, by address, and whether another step is scheduled.
func (s *scene) expectRanks(when string, provisional bool, want map[string]int) {
	s.t.Helper()
	settled, _ := s.step()
	ranks := map[string]int{}
	for _, w := range s.wants {
		ranks[w.Address.String()] = w.Rank
	}
	clustertest.Diff(s.t, "ranks "+when, want, ranks)
	clustertest.Diff(s.t, "another step scheduled "+when, provisional, !settled)
}

// sceneOfSuccessor returns a scene in which b holds the group web and a is its successor.
func sceneOfSuccessor(t *testing.T, addresses ...string) *scene {
	s := newScene(t)
	s.specify(clustertest.Group("web", addresses...))
	s.assign("web", "b")
	s.commit(state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	return s
}

// The holder gives up what is on a dead link, and keeps the rest until another node claims it.
func TestKeepsAddressesOnWorkingLinks(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24", "10.0.1.1/24")
	g.Addresses[1].Interface = "eth1"
	s.specify(g)
	s.move("web", "a")
	s.step()
	s.deadLinks = map[string]bool{"eth1": true}
	s.expectRanks("with a dead link", false, map[string]int{"10.0.0.1": lease.Leave, "10.0.1.1": lease.None})
}

// A router is fe80::1 on each of its links, and remains so on the others while one is dead.
func TestKeepsLinkLocalAddressWhileALinkWorks(t *testing.T) {
	lan := clustertest.Group("lan", "fe80::1/64")
	dmz := clustertest.Group("dmz", "fe80::1/64")
	dmz.Addresses[0].Interface = "eth1"
	lan.Together = "router"
	dmz.Together = "router"
	s := newScene(t)
	s.specify(lan, dmz)
	s.commit(clustertest.Give(s.raft.View(), "a", "lan", "dmz"))
	for _, dead := range []string{"eth0", "eth1"} {
		s.deadLinks = map[string]bool{dead: true}
		s.expectRanks("while "+dead+" is dead", false, map[string]int{"fe80::1": lease.Chosen})
		clustertest.Diff(t, "claims", 1, len(s.wants))
	}
}

// Nodes learn of a decision at different times. The first to know must not get an address that is assigned to another
// node, or one that has been deleted.
func TestSuccessorWaitsForTheOthersToLearn(t *testing.T) {
	s := sceneOfSuccessor(t, "10.0.0.1/24")
	rank := func(rank int) map[string]int { return map[string]int{"10.0.0.1": rank} }
	length := s.raft.View().Profile.Lease
	s.expectRanks("for a new address", true, rank(lease.Leave))
	s.clock.advance(length)
	s.expectRanks("a lease later", false, rank(1))

	s.grant("10.0.0.1")
	s.peerLags = true
	s.specify()
	s.expectRanks("after the group was deleted", false, rank(lease.Leave))
	s.clock.advance(100 * length)
	s.expectRanks("much later", false, rank(lease.Leave))
	s.peerLags = false
	s.expectRanks("when all members know", false, rank(lease.None))
	s.expectRanks("afterwards", false, map[string]int{})

	s = sceneOfSuccessor(t, "10.0.0.1/24")
	s.reconciler.planner.ages.inherited = []netip.Addr{firstIP}
	s.expectRanks("for an address that the previous process knew", false, rank(1))
}

// An address that moves to a new group is neither served nor given back until the leader has placed that group.
func TestAddressWaitsForTheHolderOfItsNewGroup(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.specify(clustertest.Group("shop", "10.0.0.1/24"))
	s.expectRanks("before the placement", false, map[string]int{"10.0.0.1": lease.Leave})
	clustertest.Diff(t, "on the host", "", prefixes(s.host.have))
	s.assign("shop", "a")
	s.expectRanks("after the placement", false, map[string]int{"10.0.0.1": lease.Chosen})
	clustertest.Diff(t, "on the host", "10.0.0.1/24", prefixes(s.host.have))
}

// If the holder's claims are late, a successor may be granted a part of the group. It must not keep that part.
func TestSuccessorGivesBackAPartialGrant(t *testing.T) {
	s := sceneOfSuccessor(t, "10.0.0.1/24", "10.0.0.2/24", "10.0.0.3/24")
	s.reconciler.planner.ages.inherited = s.raft.View().Groups["web"].IPs()
	expect := func(when string, after time.Duration, rank int, provisional bool) {
		t.Helper()
		s.clock.advance(after)
		s.expectRanks(when, provisional, map[string]int{"10.0.0.1": rank, "10.0.0.2": rank, "10.0.0.3": rank})
	}
	s.grant("10.0.0.1")
	expect("with a part", 0, 1, true)
	s.grant("10.0.0.2")
	expect("while the part grows", 2*partialGrantTimeout, 1, true)
	expect("when it has stopped growing", 2*partialGrantTimeout, lease.None, true)
	expect("right afterwards", 0, 1, true)
	s.grant("10.0.0.3")
	expect("with the whole group", 0, 1, false)
	expect("much later", 2*partialGrantTimeout, 1, false)
}
