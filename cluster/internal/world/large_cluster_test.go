package world

import (
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// twenty is a cluster with five voters and fifteen learners.
var twenty = Setup{Hosts: 20, Groups: 40}

// eight is a cluster with five voters and three learners.
var eight = Setup{Hosts: 8, Groups: 16}

// quietAfter is how long a large cluster takes to become idle after a change.
const quietAfter = 12 * time.Second

// withRole returns a host that holds a group, and that group. role is "leader", "voter" or "learner"; the leader does
// not count as a voter.
func (w *World) withRole(role string) (*Host, string) {
	for _, n := range w.statusAt(w.awaitLeader()).Nodes {
		if n.Leader == (role == "leader") && (n.Leader || n.Role == role) && len(n.Groups) > 0 {
			return w.Host(n.Name), n.Groups[0]
		}
	}
	w.Fail("no %s holds a group", role)
	return nil, ""
}

// A failover in a large cluster is as fast as in a small one, whatever the holder's role.
func TestLongLargeClusterFailsOver(t *testing.T) {
	need.Time(t)
	Play(t, twenty, func(w *World) {
		for _, role := range []string{"learner", "voter", "leader"} {
			w.Sleep(quietAfter)
			holder, group := w.withRole(role)
			repair := w.Isolate(holder)
			w.awaitTakeover(group, holder, failoverTime)
			w.Sleep(5 * time.Second)
			repair()
		}
		w.Settle()
	})
}

// A learner knows the leader at all times, including right after its start. It forgets the leader during a partition.
func TestLearnerKnowsTheLeader(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner := w.learner()
		knows := func() bool { return w.statusAt(learner).Leader != "" }
		for range 300 {
			w.Sleep(100 * time.Millisecond)
			if !knows() {
				w.Fail("%s knows no leader", learner.Name)
			}
		}
		crashAndRestart(learner)
		w.Within(time.Second, "the restarted learner knows the leader", knows)
		w.Sleep(quietAfter)
		w.Isolate(learner)
		w.Within(3*time.Second, "the partitioned learner knows no leader", func() bool { return !knows() })
	})
}

// When all hosts start at once, the first ones do not get all groups.
func TestLongLargeClusterRestarts(t *testing.T) {
	need.Time(t)
	Play(t, twenty, func(w *World) {
		var stops sync.WaitGroup
		for _, end := range []func(*Host){(*Host).PowerOff, func(h *Host) { stops.Go(h.Stop) }} {
			w.Sleep(quietAfter)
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
					w.Fail("%s holds %d groups", n.Name, len(n.Groups))
				}
			}
		}
	})
}

// The status of a large cluster counts all standbys of a group, but lists only some.
func TestLongStatusOfALargeCluster(t *testing.T) {
	need.Time(t)
	Play(t, twenty, func(w *World) {
		w.Sleep(quietAfter)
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
			w.Fail("a group that is restricted to one node lists %d nodes; warned: %t", len(s.Groups[0].Nodes), warned)
		}
	})
}

// A removed learner learns of its removal, and its group moves.
func TestRemovedLearner(t *testing.T) {
	need.Time(t)
	Play(t, eight, func(w *World) {
		w.judgeOnlySafety()
		learner, group := w.withRole("learner")
		mustCall(w.Leader(), api.RemoveRequest{Node: learner.Name, Force: true})
		w.Within(2*time.Second, "the learner reports its removal, and another host serves its group", func() bool {
			h := w.Holder(group)
			return warns(learner, condition.NodeRemoved, "") && h != nil && h != learner
		})
	})
}

// An operator can work on a learner, although learners do not receive each other's health reports.
func TestCommandsOnLearner(t *testing.T) {
	need.Time(t)
	Play(t, eight, func(w *World) {
		w.Sleep(quietAfter)
		learners := w.learners()
		at := learners[0]
		for _, h := range learners[1:] {
			h.Stop()
			w.Sleep(2 * time.Second)
			for _, other := range w.Hosts(h) {
				if state := nodeStatus(other, h).State; state != api.Stopped {
					w.Fail("the status on %s shows the stopped host %s as %s", other.Name, h.Name, state)
				}
			}
			h.Start()
			w.Within(5*time.Second, h.Name+" is a standby again", func() bool {
				return w.statusAt(w.Leader()).Groups[0].Standbys+1 == eight.Hosts
			})
			mustCall(at, api.MoveRequest{Group: "g1", Node: h.Name})
			w.Sleep(3 * time.Second)
			_, err := callWithin(500*time.Millisecond, at, api.DrainRequest{Node: h.Name, On: true})
			if err != nil || h.Holds("g1") {
				w.Fail("drain %s: error %v, still serving: %t", h.Name, err, h.Holds("g1"))
			}
			mustCall(at, api.DrainRequest{Node: h.Name})
		}
	})
}

// The status on a learner agrees with the leader's, even right after the learner's start or another host's death.
func TestStatusOnLearner(t *testing.T) {
	need.Time(t)
	Play(t, eight, func(w *World) {
		w.Sleep(quietAfter)
		learners := w.learners()
		at, victim := learners[0], learners[1]
		at.Stop()
		at.Start()
		w.Within(5*time.Second, "the learner has caught up", func() bool {
			return hasLease(at) && !w.statusAt(at).CatchingUp
		})
		if candidates := w.statusAt(at).Groups[0].Standbys + 1; candidates < eight.Hosts-1 {
			w.Fail("the status counts only %d candidates", candidates)
		}
		victim.PowerOff()
		w.Sleep(2 * time.Second)
		if state := nodeStatus(at, victim).State; state != api.Failed {
			w.Fail("the status shows the dead host %s as %s", victim.Name, state)
		}
		w.BlockNewConnections(w.Leader()) // so that the host cannot register its start
		victim.Start()
		w.Within(10*time.Second, "the status shows that the host is running", func() bool {
			return nodeStatus(at, victim).State != api.Failed
		})
	})
}

// A forced drain leaves a group unassigned if no other host may hold it. The command must still wait until the drained
// host has released the group.
func TestForcedDrainOnLearner(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		at := w.learner()
		holder := w.Hosts(at, w.Leader())[0]
		g := groupsOf(w.setup)[0]
		g.Nodes = []string{holder.Name}
		w.apply(at, g)
		w.awaitHolder("g1", holder, settleTimeout)
		holder.SlowDisk(time.Hour)
		expectRefusal(at, api.DrainRequest{Node: holder.Name, On: true, Force: true},
			"has not released all its groups yet")
		holder.SlowDisk(0)
		mustCall(at, api.DrainRequest{Node: holder.Name})
	})
}

// If the whole service network fails, no host is at fault, and no group moves.
func TestServiceNetworkOfLargeClusterFails(t *testing.T) {
	need.Time(t)
	Play(t, eight, func(w *World) {
		w.Sleep(quietAfter)
		before := w.statusAt(w.Leader()).Groups
		w.failFor(8*time.Second, (*World).Unplug, w.hosts...)
		for i, g := range w.statusAt(w.Leader()).Groups {
			if g.Generation != before[i].Generation {
				w.Fail("%s has moved: %s", g.Name, g.Reason)
			}
		}
	})
}

// A daemon that starts during a partition tries to reach each member in turn. That must not delay its stop.
func TestLongIsolatedMemberOfLargeClusterStops(t *testing.T) {
	need.Time(t)
	Play(t, twenty, func(w *World) {
		h, _ := w.withRole("learner")
		w.Isolate(h)
		crashAndRestart(h)
		w.Sleep(time.Second)
		began := time.Now()
		h.Stop()
		if took := time.Since(began); took > 5*time.Second {
			w.Fail("the stop took %v", took)
		}
	})
}

// A learner that learns late of a shorter profile keeps its groups, because the voters honor the lease that it
// requested.
func TestShorterProfileOnLaggingLearner(t *testing.T) {
	need.Time(t)
	Play(t, eight, func(w *World) {
		setProfile(w, w.Leader(), state.WAN)
		learner, group := w.withRole("learner")
		w.Sleep(quietAfter)
		learner.SlowDisk(500 * time.Millisecond)
		w.Sleep(time.Until(loop.NextBeat(time.Now(), state.WAN.Renew)) + 20*time.Millisecond) // just after a renewal
		setProfile(w, w.Leader(), state.LAN)
		w.stays(group, learner, 5*time.Second)
		learner.SlowDisk(0)
	})
}

// The warning about a host's firewall ends soon after the firewall is opened, however many other peers have to be
// probed.
func TestLongFirewallWarningEnds(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 20, Groups: 1}, func(w *World) {
		leader := w.Leader()
		closed := w.learners()[0]
		warning := "cannot connect to " + closed.Name
		repair := w.BlockNewConnections(closed)
		w.Within(70*time.Second, "the status warns", func() bool { return warns(leader, condition.TCPBlocked, warning) })
		repair()
		w.Within(10*time.Second, "the warning ends", func() bool { return !warns(leader, condition.TCPBlocked, warning) })
	})
}

// A hundred nodes form a cluster, and fail over as fast as three do.
func TestLongHundredNodes(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 100, Groups: 100}, func(w *World) {
		for _, role := range []string{"learner", "leader"} {
			w.Sleep(5 * time.Second)
			holder, group := w.withRole(role)
			holder.PowerOff()
			w.awaitTakeover(group, holder, failoverTime)
		}
		w.Settle()
	})
}
