package world

import (
	"slices"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// twenty is a cluster that counts as large. Five hosts vote.
var twenty = Setup{Hosts: 20, Groups: 40}

// calm is after how long no host is busy any more.
const calm = 12 * time.Second

// withRole returns the leader, or another voter or a learner, with one of its groups.
func (w *World) withRole(role string) (*Host, string) {
	for _, n := range w.statusAt(w.Leader()).Nodes {
		if n.Leader == (role == "leader") && (n.Leader || n.Role == role) && len(n.Groups) > 0 {
			return w.Host(n.Name), n.Groups[0]
		}
	}
	w.Fail("no %s has a group", role)
	return nil, ""
}

func (w *World) statusAt(h *Host) api.Status {
	s, err := call(h, api.StatusRequest{})
	if err != nil {
		w.Fail("%v", err)
	}
	return s
}

// A takeover in a large cluster is as fast as in a small one, whatever the holder is besides.
func TestLongLargeClusterFailsOver(t *testing.T) {
	Play(t, twenty, func(w *World) {
		for _, role := range []string{"learner", "voter", "leader"} {
			w.Sleep(calm)
			holder, group := w.withRole(role)
			mend := w.Isolate(holder)
			w.Within(failover, "another host answers for a "+role, func() bool { h := w.Holder(group); return h != nil && h != holder })
			w.Sleep(5 * time.Second)
			mend()
		}
		w.Settle()
	})
}

// A learner gets few heartbeats. Yet it knows the leader all the time, at once after its start, and not for long when it is cut off.
func TestLearnerKnowsTheLeader(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner := w.learner()
		knows := func() bool { return w.statusAt(learner).Leader != "" }
		for range 300 {
			if w.Sleep(100 * time.Millisecond); !knows() {
				w.Fail("%s knows no leader", learner.Name)
			}
		}
		learner.Kill()
		learner.Start()
		w.Within(time.Second, "its next process knows the leader", func() bool { return learner.Node() != nil && knows() })
		w.Sleep(calm)
		w.Isolate(learner)
		w.Within(3*time.Second, "it knows none", func() bool { return !knows() })
	})
}

// When all hosts start at once, the first ones do not get all groups.
func TestLongLargeClusterRestarts(t *testing.T) {
	Play(t, twenty, func(w *World) {
		var stops sync.WaitGroup
		for _, end := range []func(*Host){(*Host).PowerOff, func(h *Host) { stops.Go(h.Stop) }} {
			w.Sleep(calm)
			for _, h := range w.Hosts() {
				end(h)
			}
			stops.Wait()
			for _, h := range w.Hosts() {
				h.Start()
			}
			w.HeldWithin(6 * time.Second)
			w.Sleep(3 * time.Second)
			for _, n := range w.statusAt(w.Leader()).Nodes {
				if len(n.Groups) > 2*twenty.Groups/twenty.Hosts {
					w.Fail("%s has %d groups", n.Name, len(n.Groups))
				}
			}
		}
	})
}

func (w *World) apply(at *Host, groups ...state.Group) {
	if _, err := call(at, api.ApplyRequest{Groups: groups}); err != nil {
		w.Fail("%v", err)
	}
}

// The status of a large cluster does not list each node for each group, and still counts them.
func TestLongStatusOfALargeCluster(t *testing.T) {
	Play(t, twenty, func(w *World) {
		w.Sleep(calm)
		for _, g := range w.statusAt(w.Leader()).Groups {
			if len(g.Nodes) > twenty.Hosts/2+1 || g.Standbys+1 != twenty.Hosts {
				w.Fail("%s lists %d nodes, and counts %d", g.Name, len(g.Nodes), g.Standbys+1)
			}
		}
		g := groupsOf(twenty)[0]
		g.Nodes = []string{"a"}
		w.apply(w.Leader(), g)
		s := w.statusAt(w.Leader())
		warned := s.Conditions.Has(condition.SinglePointOfFailure, "a")
		if len(s.Groups[0].Nodes) != 1 || !warned {
			w.Fail("a group for one node lists %d; a warning: %t", len(s.Groups[0].Nodes), warned)
		}
	})
}

// A learner gets its entries together with others, and still hears that it is removed.
func TestRemovedLearnerHearsOfIt(t *testing.T) {
	Play(t, twenty, func(w *World) {
		learner, group := w.withRole("learner")
		learner.excuse(true)
		if _, err := call(w.Leader(), api.RemoveRequest{Node: learner.Name, Force: true}); err != nil {
			w.Fail("%v", err)
		}
		w.Within(2*time.Second, "it says so, and another host has its group", func() bool {
			h := w.Holder(group)
			return warns(learner, condition.NodeRemoved, "") && h != nil && h != learner
		})
	})
}

// learners returns the hosts that do not vote.
func (w *World) learners() (hosts []*Host) {
	for _, n := range w.statusAt(w.Leader()).Nodes {
		if n.Role == "learner" {
			hosts = append(hosts, w.Host(n.Name))
		}
	}
	return hosts
}

// Learners hear of each other only every few seconds. Yet an operator can work at any of them.
func TestCommandsAtALearner(t *testing.T) {
	Play(t, twenty, func(w *World) {
		w.Sleep(calm)
		learners := w.learners()
		at := learners[0]
		for _, h := range learners[1:6] {
			h.Stop()
			w.Sleep(2 * time.Second)
			for _, other := range w.Hosts(h) {
				for _, n := range w.statusAt(other).Nodes {
					if n.Name == h.Name && n.State != api.Stopped {
						w.Fail("%s says that %s, which was stopped, is %s", other.Name, h.Name, n.State)
					}
				}
			}
			h.Start()
			w.Within(5*time.Second, "the leader counts on it", func() bool { return w.statusAt(w.Leader()).Groups[0].Standbys+1 == twenty.Hosts })
			if _, err := call(at, api.MoveRequest{Group: "g1", Node: h.Name}); err != nil {
				w.Fail("%v", err)
			}
			w.Sleep(3 * time.Second)
			began := time.Now()
			if _, err := call(at, api.DrainRequest{Node: h.Name, On: true}); err != nil || time.Since(began) > 500*time.Millisecond || h.Holds("g1") {
				w.Fail("the drain of %s takes %v: %v", h.Name, time.Since(began), err)
			}
			if _, err := call(at, api.DrainRequest{Node: h.Name}); err != nil {
				w.Fail("%v", err)
			}
		}
	})
}

// A learner says of the other hosts what the leader says: also just after its start, and of one that has just died.
func TestStatusAtALearner(t *testing.T) {
	Play(t, twenty, func(w *World) {
		w.Sleep(calm)
		learners := w.learners()
		at, dies := learners[0], learners[1]
		at.Stop()
		at.Start()
		w.Within(5*time.Second, "it has caught up", func() bool { return at.Node() != nil && w.statusAt(at).Quorum && !w.statusAt(at).CatchingUp })
		if others := w.statusAt(at).Groups[0].Standbys + 1; others < twenty.Hosts-1 {
			w.Fail("it counts on %d hosts", others)
		}
		dies.PowerOff()
		w.Sleep(2 * time.Second)
		for _, n := range w.statusAt(at).Nodes {
			if n.Name == dies.Name && n.State != api.Failed {
				w.Fail("it says that %s is %s", n.Name, n.State)
			}
		}
		defer w.BlockNewConnections(w.Leader())() // so the log does not hear of the start
		dies.Start()
		w.Within(10*time.Second, "it says that vipd runs there", func() bool {
			return slices.ContainsFunc(w.statusAt(at).Nodes, func(n api.NodeStatus) bool { return n.Name == dies.Name && n.State != api.Failed })
		})
	})
}

// A group that no other host may hold goes to nobody. That says nothing about whether the drained host has let go of it.
func TestForcedDrainAtALearner(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		at := w.learner()
		holder := w.Hosts(at, w.Leader())[0]
		g := groupsOf(w.setup)[0]
		g.Nodes = []string{holder.Name}
		w.apply(at, g)
		w.Within(settleTimeout, "the only eligible host holds the group", func() bool { return holder.Holds("g1") })
		holder.SlowDisk(time.Hour)
		expectRefusal(at, api.DrainRequest{Node: holder.Name, On: true, Force: true}, "has not released all its groups yet")
		holder.SlowDisk(0)
		if _, err := call(at, api.DrainRequest{Node: holder.Name}); err != nil {
			w.Fail("%v", err)
		}
	})
}

// The whole network of the clients fails. No host is to blame, and no group moves.
func TestLargeClientsNetworkFails(t *testing.T) {
	Play(t, twenty, func(w *World) {
		w.Sleep(calm)
		before := w.statusAt(w.Leader()).Groups
		var mends []func()
		for _, h := range w.Hosts() {
			mends = append(mends, w.Unplug(h))
		}
		w.Sleep(8 * time.Second)
		for i, g := range w.statusAt(w.Leader()).Groups {
			if g.Generation != before[i].Generation {
				w.Fail("%s has moved: %s", g.Name, g.Reason)
			}
		}
		for _, mend := range mends {
			mend()
		}
	})
}

// A daemon that has started alone looks for each other member in turn. It stops in time all the same.
func TestLoneMemberOfALargeClusterStops(t *testing.T) {
	Play(t, twenty, func(w *World) {
		h, _ := w.withRole("learner")
		mend := w.Isolate(h)
		h.Kill()
		h.Start()
		w.Sleep(time.Second)
		began := time.Now()
		if h.Stop(); time.Since(began) > 5*time.Second {
			w.Fail("it takes %v", time.Since(began))
		}
		mend()
		h.Start()
	})
}

// The voters have a shorter profile before the learners do. They wait for as long as each has asked for.
func TestShorterProfileEvictsNoLearner(t *testing.T) {
	Play(t, twenty, func(w *World) {
		setProfile(w, w.Leader(), state.WAN)
		learner, group := w.withRole("learner")
		w.Sleep(calm)
		learner.SlowDisk(500 * time.Millisecond)
		w.Sleep(time.Until(loop.NextBeat(time.Now(), state.WAN.Renew)) + 20*time.Millisecond) // all have just asked
		setProfile(w, w.Leader(), state.LAN)
		w.stays(group, learner, 5*time.Second)
		learner.SlowDisk(0)
	})
}

// Somebody closes a host's firewall, reads the warning, and opens it. The warning goes, however many other hosts wait for their turn.
func TestWarningOfAFirewallEnds(t *testing.T) {
	Play(t, Setup{Hosts: 20, Groups: 1}, func(w *World) {
		leader := w.Leader()
		closed := w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return role(leader, h) == "learner" })]
		warning := "cannot connect to " + closed.Name
		mend := w.BlockNewConnections(closed)
		w.Within(time.Minute+10*time.Second, "the status warns", func() bool { return warns(leader, condition.TCPBlocked, warning) })
		mend()
		w.Within(10*time.Second, "the warning ends", func() bool { return !warns(leader, condition.TCPBlocked, warning) })
	})
}

// A hundred nodes form a cluster, and fail over as fast as three do.
func TestLongHundredNodes(t *testing.T) {
	Play(t, Setup{Hosts: 100, Groups: 100}, func(w *World) {
		for _, role := range []string{"learner", "leader"} {
			w.Sleep(5 * time.Second)
			holder, group := w.withRole(role)
			holder.PowerOff()
			w.Within(failover, "another host takes over from a "+role, func() bool { return w.Holder(group) != nil })
		}
		w.Settle()
	})
}
