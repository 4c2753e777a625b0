package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// An idle cluster keeps its addresses, which the kernel would remove if the daemon did not renew their lifetimes.
func TestIdleClusterKeepsItsAddresses(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		first, second := w.Holder("g1"), w.Holder("g2")
		w.Sleep(150 * time.Second)
		if !first.Holds("g1") || !second.Holds("g2") {
			w.Fail("a group has moved")
		}
	})
}

// A follower learns of a commit at once, even if it receives no datagrams.
func TestCommitIsLearnedWithoutDatagrams(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		w.Sleep(time.Second)
		w.BlockUDP(third)
		mustCall(leader, api.PauseRequest{On: true})
		w.Within(20*time.Millisecond, third.Name+" knows of the pause", func() bool {
			return w.statusAt(third).Paused != nil
		})
	})
}

// A group returns to its preferred host when that host has been up for preempt_delay.
func TestPreemptDelay(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, preferred, _ := roles(w)
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{preferred.Name: 200}
		g.Preempt = true
		g.PreemptDelay = 10 * time.Second
		w.apply(leader, g)
		preferred.PowerOff()
		next := w.awaitTakeover("g1", preferred, failoverTime)
		preferred.Start()
		w.stays("g1", next, 9*time.Second)
		w.awaitHolder("g1", preferred, 5*time.Second)
	})
}

// During a pause, a dead holder is not replaced. The failover happens when the pause expires.
func TestPauseExpires(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		mustCall(leader, api.PauseRequest{On: true, For: 5 * time.Second})
		holder.PowerOff()
		w.Sleep(4 * time.Second)
		w.expectNoHolder("g1", "failover is paused")
		w.HeldWithin(3 * time.Second)
	})
}

// A move that is requested on a node with an outdated view returns only when the group has moved.
func TestMoveOnLaggingNode(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		move := func(to *Host) {
			w.Move("g1", to)
			if !to.Holds("g1") {
				w.Fail("the move has returned, but %s does not serve the group", to.Name)
			}
		}
		repair := w.BlockTCP(third)
		move(leader)
		repair()
		move(third)
	})
}

// A node that learns late of an undrain does not refuse a command on the grounds of its outdated view.
func TestCommandsOnLaggingNode(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, holder, lagging := roles(w)
		drain := func(at, h *Host, on bool) { mustCall(at, api.DrainRequest{Node: h.Name, On: on}) }
		drain(lagging, lagging, true)
		drain(lagging, leader, true)
		w.Delay([]*Host{leader}, []*Host{lagging}, 30*time.Millisecond)
		drain(leader, leader, false)
		drain(lagging, holder, true)
		drain(leader, lagging, false)
		w.Move("g1", lagging)
	})
}

// A partitioned node shows the specification that it knows. It refuses every request that needs the current state, even
// one that would change nothing according to its own view.
func TestCommandsOnIsolatedNode(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, h := range w.Hosts() {
			repair := w.Isolate(h)
			w.Sleep(time.Second)
			mustCall(h, api.SpecRequest{})
			expectRefusal(h, api.SpecRequest{Consistent: true}, "")
			expectRefusal(h, api.ApplyRequest{Groups: groupsOf(w.setup)}, "quorum")
			expectRefusal(h, api.PauseRequest{}, "quorum")
			expectRefusal(h, api.MoveRequest{Group: "g1", Auto: true}, "quorum")
			expectRefusal(h, api.RoleRequest{Node: h.Name, Role: "auto"}, "quorum")
			expectRefusal(h, api.VotersRequest{Limit: new(0)}, "quorum")
			expectRefusal(h, api.RemoveRequest{Node: "z"}, "quorum")
			repair()
			w.Sleep(5 * time.Second)
		}
	})
}

// expectHandover fails the scenario unless action makes g1 leave its holder with no more than the planned downtime.
func expectHandover(w *World, holder *Host, action func()) {
	done := w.inBackground(action)
	w.Within(settleTimeout, "g1 leaves its holder", func() bool { return !holder.Holds("g1") })
	w.HeldWithin(plannedDowntime)
	<-done
}

// A daemon that is stopped hands over its groups and the leadership before it exits.
func TestCleanStop(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		expectHandover(w, holder, holder.Stop)
		holder.Start()
		w.Sleep(time.Second)
		w.Move("g1", leader)
		expectHandover(w, leader, leader.Stop)
		if w.Leader() == nil {
			w.Fail("there is no leader after the old one has stopped")
		}
	})
}

// The witness misses the datagram with which the holder releases its group. The successor needs the witness's grant as soon
// as the former holder no longer votes, so that holder has to repeat the release before it goes.
func TestLostReleaseOfADepartingHolder(t *testing.T) {
	for name, depart := range map[string]func(*Host){
		"stop":  (*Host).Stop,
		"leave": func(h *Host) { mustCall(h, api.LeaveRequest{}) },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				successor := w.awaitLeader()
				holder, witness := w.Hosts(successor)[0], w.Host("c")
				w.Move("g1", holder)
				w.Sleep(voterChangeTime)

				repair := w.BlockUDP(witness)
				departed := w.inBackground(func() { depart(holder) })
				w.awaitHolder("g1", successor, plannedDowntime)
				repair()
				w.stays("g1", successor, 3*time.Second)
				<-departed
			})
		})
	}
}

// The holder is stopped less than a lease after a preferred host has returned. If that host has received the holder's
// health report since, the group goes directly to it, and not first to a third host.
func TestCleanStopAfterPreferredHostReturns(t *testing.T) {
	for name, fault := range map[string]func(*World, *Host) func(){"restart": kill, "partition": (*World).Isolate} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, preferred := roles(w)
				g := groupsOf(w.setup)[0]
				g.Priorities = map[string]int{preferred.Name: 200}
				w.apply(leader, g)
				w.Sleep(loop.UntilTick()) // Reports are repeated on every tick, and the host returns between two ticks.
				w.failFor(2500*time.Millisecond, fault, preferred)
				w.Within(settleTimeout, "the preferred host knows that it is next in line", func() bool {
					view := preferred.Node().RunningMember().View()
					return view.Index == w.statusAt(leader).Index && view.Assignments["g1"].Place(preferred.Name) == 1
				})
				w.Sleep(loop.UntilTick() + 100*time.Millisecond)
				w.inBackground(holder.Stop)
				if next := w.awaitTakeover("g1", holder, plannedDowntime); next != preferred {
					w.Fail("the group went to %s", next.Name)
				}
			})
		})
	}
}
