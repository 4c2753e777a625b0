package world

import (
	"context"
	"strings"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/state"
)

// Without a failure, nothing changes: the kernel would remove addresses if their daemon did not refresh them.
func TestNothingHappens(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		before := []*Host{w.Holder("g1"), w.Holder("g2")}
		for range 300 {
			w.Sleep(500 * time.Millisecond)
			if !before[0].Holds("g1") || !before[1].Holds("g2") {
				w.Fail("a group is not where it was")
			}
		}
	})
}

// The host's own configuration contains a virtual address, for example after a migration from other software. The host
// boots and reaches no other host.
func TestHostThatBootsWithAVirtualAddress(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, third := roles(w)
		third.PowerOff()
		w.Isolate(third)
		third.Start()
		third.AddAddress("10.0.1.1/24")
		w.Sleep(2 * time.Second)
	})
}

// All hosts learn decisions at once, even if the datagram with the decision is lost.
func TestDecisionIsKnownWithoutDatagrams(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		w.Sleep(time.Second)
		w.BlockUDP(third)
		w.Command(leader, "pause", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.PauseRequest{On: true})
			return err
		})
		w.Within(20*time.Millisecond, third.Name+" knows of the pause", func() bool {
			s, err := api.Call(context.Background(), third.Node(), api.StatusRequest{})
			return err == nil && s.Paused != nil
		})
	})
}

// A group returns to its preferred host after that has been stable for some time.
func TestPreemptDelay(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, best, _ := roles(w)
		g := groupsOf(w.setup)[0]
		g.Priorities, g.Preempt, g.PreemptDelay = map[string]int{best.Name: 200}, true, 10*time.Second
		w.Command(leader, "apply", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.ApplyRequest{Groups: []state.Group{g}})
			return err
		})
		best.PowerOff()
		w.HeldWithin(failover)
		best.Start()
		w.Sleep(9 * time.Second)
		if best.Holds("g1") {
			w.Fail("the group goes back at once")
		}
		w.Within(5*time.Second, "the group goes back", func() bool { return best.Holds("g1") })
	})
}

// While moves are paused, a dead host is not replaced. A forgotten pause ends automatically.
func TestForgottenPause(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.Command(leader, "pause", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.PauseRequest{On: true, For: 5 * time.Second})
			return err
		})
		holder.PowerOff()
		w.Sleep(4 * time.Second)
		if w.Holder("g1") != nil {
			w.Fail("the group moves during a pause")
		}
		w.HeldWithin(3 * time.Second)
	})
}

// If the leader does not receive messages from a host, it could not assign groups to it. So another host becomes the
// leader, which all hosts reach.
func TestLeaderThatDoesNotHearAHost(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.CutPath(leader, holder)
		w.Within(5*time.Second, "the host that all hear leads", func() bool { return w.Leader() == third })
		w.Settle()
	})
}

// Somebody closes the leader's firewall. Hosts that start after that cannot register with it, so another host leads.
func TestLeaderBehindAFirewall(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.BlockNewConnections(leader)
		for _, h := range []*Host{holder, third} {
			h.Kill()
			h.Start()
			w.Within(10*time.Second, h.Name+" has a lease again", func() bool {
				s, err := api.Call(context.Background(), h.Node(), api.StatusRequest{})
				return err == nil && s.Quorum
			})
		}
		w.Within(30*time.Second, "another host leads", func() bool { h := w.Leader(); return h != nil && h != leader })
	})
}

// The same after the other hosts have booted: they promise nothing before they are registered, so no address answers until another one leads.
func TestOnlyLeaderBehindAFirewall(t *testing.T) {
	for how, end := range map[string]func(*Host){"shutdown": (*Host).Stop, "loss of power": func(*Host) {}} {
		t.Run(how, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, third := roles(w)
				end(holder)
				holder.PowerOff()
				third.PowerOff()
				defer w.BlockNewConnections(leader)()
				leader.excuse(true) // nobody reaches it, so only the other two are a majority
				defer leader.excuse(false)
				w.Sleep(5 * time.Second)
				holder.Start()
				w.Within(settleTimeout, "the host behind the firewall is elected", func() bool { return w.Leader() == leader })
				third.Start()
				w.Settle()
			})
		})
	}
}

// After a power failure one host boots long before the next. It has tried in vain to register, and does not sleep through the election.
func TestEarlyHostRegistersWhenThereIsALeader(t *testing.T) {
	for late := 40 * time.Second; late < 47*time.Second; late += 2 * time.Second {
		Play(t, Setup{Hosts: 3, Groups: 1, LogBytes: 1000}, func(w *World) { // by its snapshot a host knows that it is a member
			for _, h := range w.hosts {
				w.Move("g1", h)
			}
			w.Sleep(5 * time.Second)
			for _, h := range w.hosts {
				h.PowerOff()
			}
			w.Host("a").Start()
			w.Sleep(late)
			w.Host("b").Start()
			w.Within(settleTimeout, "there is a leader", func() bool { return w.Leader() != nil })
			w.HeldWithin(time.Second + state.LAN.Lease)
		})
	}
}

// replaced waits until another host answers for a group. It fails if the interruption was too long.
func expectHandover(w *World, former *Host, gap time.Duration, do func()) {
	done := make(chan struct{})
	w.background.Go(func() {
		defer close(done)
		w.attempt(do)
	})
	w.Within(settleTimeout, "the group leaves its holder", func() bool { return !former.Holds("g1") })
	w.HeldWithin(gap)
	<-done
}

// A host that stops hands over its groups and the leadership before the others notice its absence.
func TestHoldersThatStop(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		expectHandover(w, holder, 20*time.Millisecond, holder.Stop)
		holder.Start()
		w.Sleep(time.Second)
		w.Move("g1", leader)
		expectHandover(w, leader, 20*time.Millisecond, leader.Stop)
		if next := w.Leader(); next == nil || next == leader {
			w.Fail("nobody leads when the leader has stopped")
		}
	})
}

// A node that is both leader and holder leaves the cluster and joins again.
func TestLeaderLeaves(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, _ := roles(w)
		w.Move("g1", leader)
		expectHandover(w, leader, 20*time.Millisecond, func() {
			w.Command(leader, "leave", func(ctx context.Context, node *cluster.Node) error {
				return api.Do(ctx, node, api.LeaveRequest{})
			})
		})
		w.Sleep(5 * time.Second)
		w.joinWith(leader, w.token(w.Hosts(leader)[0]))
		w.Move("g1", leader)
	})
}

// An operator gives up a join, at any moment until it is done, and repeats it.
func TestJoinGivenUp(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, late := w.Leader(), w.Hosts(w.Leader())[0]
		for patience := time.Millisecond; ; patience *= 2 {
			w.Command(late, "leave", func(ctx context.Context, node *cluster.Node) error {
				return api.Do(ctx, node, api.LeaveRequest{})
			})
			token := w.token(leader)
			var err error
			w.Command(late, "join for "+patience.String(), func(ctx context.Context, node *cluster.Node) error {
				limited, cancel := context.WithTimeout(ctx, patience)
				defer cancel()
				_, err = api.Call(limited, node, api.JoinRequest{Token: token})
				return nil
			})
			if err == nil {
				return
			}
			w.Sleep(time.Second) // a member may be admitting it
			w.joinWith(late, token)
		}
	})
}

// The only voter can be removed: another host votes first.
func TestOnlyVoterIsRemoved(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		a, c := w.Host("a"), w.Host("c")
		for _, r := range []api.RoleRequest{{Node: "a", Role: "learner"}, {Node: "b", Role: "learner"}, {Node: "b", Role: "auto"}} {
			w.Command(c, r.Node+" is "+r.Role, func(ctx context.Context, node *cluster.Node) error {
				_, err := api.Call(ctx, node, r)
				return err
			})
		}
		w.Command(a, "remove c", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.RemoveRequest{Node: "c", Force: true})
			return err
		})
	})
}

// During a restart-hold, the addresses answer without a daemon. Afterwards, the holder can be replaced as before, even if
// a host that granted so long a lease has just started.
func TestPlannedRestart(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 10*time.Second)
		holder.Stop()
		w.Sleep(3 * time.Second)
		holder.Start()
		for range 600 {
			if !holder.Holds("g1") {
				w.Fail("the group is gone, or was, although its holder was restarted in time")
			}
			w.Sleep(50 * time.Millisecond)
		}
		third.Kill()
		third.Start()
		w.Sleep(time.Second)
		holder.Kill()
		w.Within(failover, "another host serves", func() bool { return w.Holder("g1") != nil })
	})
}

// A voter leaves during the restart-hold of another one, and says what it waits for.
func TestLeaveDuringRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 10*time.Second)
		var said []string
		w.Command(third, "leave", func(ctx context.Context, node *cluster.Node) error {
			_, err := node.Leave(ctx, api.LeaveRequest{}, func(text string) { said = append(said, text) })
			return err
		})
		if last := said[len(said)-1]; !strings.Contains(last, "10s for the end of the restart-hold of "+holder.Name) {
			w.Fail("it says %q", said)
		}
	})
}

// Two of three voters are lost permanently, and an operator continues the cluster from the third one. Then one of the
// lost hosts returns.
func TestRecoverFromOne(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.leaseOf(2 * time.Minute) // others may have granted such a lease, as far as the third knows
		leader.PowerOff()
		holder.PowerOff()
		w.Sleep(5 * time.Second) // until Raft on the third believes in no leader
		recoverFrom := func(lost ...string) (err error) {
			w.Command(third, "recover", func(ctx context.Context, node *cluster.Node) error {
				_, err = api.Call(ctx, node, api.RecoverRequest{Yes: true, Lost: lost, DownFor: 40 * time.Second})
				return nil
			})
			return err
		}
		if err := recoverFrom(leader.Name); err == nil || !strings.Contains(err.Error(), "name each with --lost") {
			w.Fail("without a word on %s: %v", holder.Name, err)
		}
		if err := recoverFrom(leader.Name, holder.Name); err != nil {
			w.Fail("recover: %v", err)
		}
		w.Sleep(15 * time.Second)
		if third.Holds("g1") {
			w.Fail("the group is held while one of the others may have a restart-hold")
		}
		w.Within(10*time.Second, "the third holds the group", func() bool { return third.Holds("g1") })
		holder.Start()
		w.Sleep(10 * time.Second)
		if !third.Holds("g1") || holder.Holds("g1") {
			w.Fail("a node of the former cluster takes part")
		}
	})
}
