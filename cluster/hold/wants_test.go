package hold

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

func TestPlaceInLine(t *testing.T) {
	why := map[string]string{"web": "it could not"}
	drained := func(s *scene) { s.commit(state.Command{Drain: &state.Drain{Node: "a", On: true}}) }
	paused := func(s *scene) { s.commit(state.Command{SetPause: &state.SetPause{On: true}}) }
	const leave = promise.Leave
	for _, c := range []struct {
		name                  string
		health                placement.NodeHealth
		change                func(*scene)
		holder, next, unlined int // its place as the holder, as the next in line, and in no line
	}{
		{"all is well", placement.NodeHealth{}, nil, 0, 1, leave},
		{"it is unfit", placement.NodeHealth{Unfit: "it is stopping"}, nil, 0, leave, leave},
		{"it is not eligible", placement.NodeHealth{Ineligible: why}, nil, 0, leave, leave},
		{"its kernel refused a part", placement.NodeHealth{Refused: why}, nil, 0, leave, leave},
		{"it does not know yet", placement.NodeHealth{Unknown: why}, nil, 0, leave, leave},
		{"it is drained", placement.NodeHealth{}, drained, 0, leave, leave},
		{"automatic moves are paused", placement.NodeHealth{}, paused, 0, leave, leave},
		{"its link is dead", placement.NodeHealth{}, func(s *scene) { s.dead = map[string]bool{"eth0": true} }, leave, leave, leave},
	} {
		s := newScene(t)
		s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
		if c.change != nil {
			c.change(s)
		}
		place := func(a state.Assignment) int {
			return s.reconciler.place(s.raft.View(), s.raft.View().Groups["web"], &a, s.raft.View().Nodes["a"], c.health)
		}
		got := []int{place(state.Assignment{Holder: "a"}), place(state.Assignment{Holder: "b", Next: []string{"a"}}), place(state.Assignment{Holder: "b"})}
		clustertest.Diff(t, c.name, []int{c.holder, c.next, c.unlined}, got)
	}
}

// Where one of a group's links is dead, the host gives up what is on it, and keeps the rest until another host comes.
func TestKeepsWhatIsOnWorkingLinks(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24", "10.0.1.1/24")
	g.Addresses[1].Interface = "eth1"
	s.commit(clustertest.Groups(g))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	s.dead = map[string]bool{"eth1": true}
	ranks := map[string]int{}
	for _, w := range s.wants() {
		ranks[w.Address.String()] = w.Rank
	}
	clustertest.Diff(t, "places", map[string]int{"10.0.0.1": promise.Leave, "10.0.1.1": promise.None}, ranks)
}

// A router is fe80::1 on each of its links. While one of them is dead, it still is that on the others.
func TestKeepsLinkLocalAddressWhileALinkWorks(t *testing.T) {
	lan, dmz := clustertest.Group("lan", "fe80::1/64"), clustertest.Group("dmz", "fe80::1/64")
	dmz.Addresses[0].Interface = "eth1"
	lan.Together, dmz.Together = "router", "router"
	s := newScene(t)
	s.commit(clustertest.Groups(lan, dmz))
	s.commit(clustertest.Give(s.raft.View(), "a", "lan", "dmz"))
	for _, dead := range []string{"eth0", "eth1"} {
		s.dead = map[string]bool{dead: true}
		s.reconciler.deadLinks = map[string]bool{}
		wants := s.wants()
		clustertest.Diff(t, "places while "+dead+" is dead", []int{promise.Chosen}, []int{wants[0].Rank})
	}
}

// Nodes learn of a decision one after the other. The first node to know must not get an address that another node was chosen
// for, nor one that has left its group.
func TestWhoLearnsFirstGetsNothing(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.commit(clustertest.Give(s.raft.View(), "b", "web"), state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	expect := func(when string, rank int, more bool) {
		t.Helper()
		wants := s.wants()
		clustertest.Diff(t, "rank "+when, []int{rank}, []int{wants[0].Rank})
		clustertest.Diff(t, "more to come "+when, more, s.reconciler.wantsMore)
	}
	lease := promise.Instant(s.raft.View().Profile.Lease)
	expect("for a new address", promise.Leave, true)
	s.clock.now += lease
	expect("a lease later", 1, false)
	s.promise("10.0.0.1")
	s.guards("b", s.raft.View().SpecIndex)
	s.commit(clustertest.Groups())
	expect("when the group is gone", promise.Leave, false)
	s.clock.now += 100 * lease
	expect("long after that", promise.Leave, false)
	s.guards("b", s.raft.View().SpecIndex)
	expect("when all know that", promise.None, false)
	clustertest.Diff(t, "what is left", 0, len(s.wants()))

	s = newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.commit(clustertest.Give(s.raft.View(), "b", "web"), state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	s.reconciler.former = guardedAddresses(s.raft.View())
	expect("for an address that the previous process knew", 1, false)
}

// An address moves to another group. Until the leader has chosen a node for that, nobody else may get the address, and nobody answers.
func TestAddressWaitsForTheHolderOfItsNewGroup(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	s.reconciler.Host.Gate.Grant([]promise.Acquire{{Address: s.raft.View().Groups["web"].IPs()[0]}})
	expect := func(rank, allowed int) {
		t.Helper()
		clustertest.Diff(t, "rank", rank, s.wants()[0].Rank)
		clustertest.Diff(t, "groups that the host may have", allowed, len(s.reconciler.allocation(s.raft.View(), s.raft.View().Groups).Allowed))
	}
	expect(promise.Chosen, 1)
	s.commit(clustertest.Groups(clustertest.Group("shop", "10.0.0.1/24")))
	expect(promise.Leave, 0)
	s.commit(clustertest.Give(s.raft.View(), "a", "shop"))
	expect(promise.Chosen, 1)
}

// The claims of the chosen node may come so late that the next in line gets a part of the group. It does not keep that.
func TestNextInLineGivesAPartBack(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24", "10.0.0.3/24")))
	s.commit(clustertest.Give(s.raft.View(), "b", "web"), state.Command{SetSuccessors: &state.SetSuccessors{Next: map[string][]string{"web": {"a"}}}})
	s.reconciler.former = guardedAddresses(s.raft.View())
	expect := func(when string, after time.Duration, rank int, more bool) {
		t.Helper()
		s.clock.now = s.clock.in(after)
		for _, w := range s.wants() {
			clustertest.Diff(t, "rank, and more to come, "+when, []any{rank, more}, []any{w.Rank, s.reconciler.wantsMore})
		}
	}
	s.promise("10.0.0.1")
	expect("with a part", 0, 1, true)
	s.promise("10.0.0.2")
	expect("while the part grows", 2*patience, 1, true)
	expect("when it has not grown for long", 2*patience, promise.None, true)
	expect("right after that", 0, 1, true)
	s.promise("10.0.0.3")
	expect("with the whole", 0, 1, false)
	expect("with the whole, much later", 2*patience, 1, false)
}

func (s *scene) wants() []promise.Want {
	return s.reconciler.wants(s.raft.View(), s.raft.View().Groups, s.fence.Granted())
}
