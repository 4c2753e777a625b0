package world

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// failures are the ways in which a host can fail.
var failures = []struct {
	name   string
	inject func(*World, *Host) (repair func())
}{
	{"kill -9", kill},
	{"power loss", powerOff},
	{"SIGSTOP", halt},
	{"partition", (*World).Isolate},
	{"receives nothing", func(w *World, h *Host) func() { return w.CutDirection(w.Hosts(h), []*Host{h}) }},
	{"sends nothing", func(w *World, h *Host) func() { return w.CutDirection([]*Host{h}, w.Hosts(h)) }},
}

// eachFailure runs a scenario with each failure, once for the leader and once for a follower.
func eachFailure(t *testing.T, scenario func(w *World, victim *Host, inject func() (repair func()))) {
	for _, failure := range failures {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, leader %v", failure.name, leads), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
					leader, victim, _ := roles(w)
					if leads {
						victim = leader
					}
					scenario(w, victim, func() func() { return failure.inject(w, victim) })
				})
			})
		}
	}
}

// A partitioned holder is replaced within a lease, and does not disturb its successor when it is reconnected.
func TestIsolatedHolder(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		holder := w.Holder("g1")
		repair := w.Isolate(holder)
		next := w.awaitTakeover("g1", holder, failoverTime)
		w.Sleep(time.Second)
		repair()
		w.stays("g1", next, time.Second)
	})
}

// However the holder fails, another host takes the group over within a lease and keeps it.
func TestHolderFails(t *testing.T) {
	need.Time(t)
	eachFailure(t, func(w *World, holder *Host, inject func() func()) {
		w.Move("g1", holder)
		w.Sleep(time.Second)
		repair := inject()
		next := w.awaitTakeover("g1", holder, failoverTime)
		w.stays("g1", next, time.Second)
		repair()
		w.stays("g1", next, 5*time.Second)
	})
}

// A leader whose cable is pulled finds itself ineligible, and hears from no other node. If the cable is plugged in before
// the next election, whatever that leader has decided meanwhile is committed. The successor must keep the group anyway.
func TestLeaderReturnsJustAfterAFailover(t *testing.T) {
	for _, setup := range []Setup{pairWithWitness, {Hosts: 3, Groups: 1}} {
		for delay := time.Duration(0); delay < time.Second; delay += 250 * time.Millisecond {
			t.Run(fmt.Sprintf("witness %v, fault after %v", setup.Witness, delay), func(t *testing.T) {
				Play(t, setup, func(w *World) { returnJustAfterAFailover(w, delay) })
			})
		}
	}
}

// returnJustAfterAFailover is the scenario of TestLeaderReturnsJustAfterAFailover. delay shifts the fault against the
// health check and the renewals.
func returnJustAfterAFailover(w *World, delay time.Duration) {
	leader := w.awaitLeader(w.Hosts(w.fullNodes()...)...)
	g := groupsOf(w.setup)[0]
	g.Checks = []state.CheckUse{{Name: ServiceCheck().Name}}
	w.applyWithCheck(leader, g, ServiceCheck())
	w.Sleep(recoveryTime)
	w.Move("g1", leader)
	w.Sleep(placementTime + delay)

	repair := w.Isolate(leader)
	leader.SetService(false)
	next := w.awaitTakeover("g1", leader, failoverTime)
	// The leader hears from the successor last.
	repairPath := w.CutPath(leader, next)
	repair()
	w.stays("g1", next, time.Second)
	repairPath()
	leader.SetService(true)
	w.stays("g1", next, 5*time.Second)
}

// A leader that stops or leaves hands its groups over at once. If it has just missed the renewals of its successor, it must
// not conclude that no node can hold them.
func TestLeaderHandsOverToASuspectSuccessor(t *testing.T) {
	for _, tt := range []struct {
		name     string
		handOver func(*Host)
	}{
		{"stop", (*Host).Stop},
		{"leave", func(h *Host) { mustCall(h, api.LeaveRequest{}) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				witness := w.Host("c")
				leader := w.awaitLeader(witness)
				next := w.Hosts(leader, witness)[0]
				w.Move("g1", leader)
				w.Sleep(recoveryTime)

				repair := w.CutDirection([]*Host{next}, []*Host{leader})
				w.Sleep(3 * state.LAN.Renew)
				repair()
				done := w.inBackground(func() { tt.handOver(leader) })
				w.awaitHolder("g1", next, failoverTime)
				w.stays("g1", next, 5*time.Second)
				<-done
			})
		})
	}
}

// No successor takes over by itself during a pause, so the leader must not wait for one when the holder is removed.
func TestLeaderSkipsASuspectSuccessorDuringPause(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, holder, _ := roles(w)
		successor := w.Hosts(leader, holder)[0]
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{holder.Name: 200, successor.Name: 150}
		w.apply(leader, g)
		w.Sleep(recoveryTime)

		mustCall(leader, api.PauseRequest{On: true})
		restartHold(w, successor, 20*time.Second) // The hold keeps the leader from declaring the successor failed.
		successor.Kill()
		w.Sleep(3 * state.LAN.Renew)
		done := w.inBackground(func() { try(leader, api.RemoveRequest{Node: holder.Name, Force: true}) })
		w.Within(failoverTime, "g1 leaves its holder", func() bool { return !holder.Holds("g1") })
		w.HeldWithin(failoverTime)
		<-done
	})
}

// An operator drains or removes a holder during a pause, just when its only successor hangs briefly. The successor must get
// the group as soon as it responds again.
func TestOnlySuccessorHangsDuringPause(t *testing.T) {
	for name, request := range map[string]func(leader, holder *Host){
		"remove": func(leader, holder *Host) { try(leader, api.RemoveRequest{Node: holder.Name, Force: true}) },
		"drain":  func(leader, holder *Host) { try(leader, api.DrainRequest{Node: holder.Name, On: true, Force: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
				w.judgeOnlySafety()
				leader, holder, _ := roles(w)
				successor := w.Hosts(leader, holder)[0]
				g := groupsOf(w.setup)[0]
				g.Nodes = []string{holder.Name, successor.Name}
				w.apply(leader, g)
				w.Sleep(recoveryTime)

				mustCall(leader, api.PauseRequest{On: true})
				successor.Halt()
				w.Sleep(3 * state.LAN.Renew)
				done := w.inBackground(func() { request(leader, holder) })
				w.Sleep(state.LAN.Renew / 2)
				successor.Continue()
				w.Within(failoverTime, "the successor serves g1", func() bool { return successor.Holds("g1") })
				<-done
			})
		})
	}
}

// A pause keeps the group of a failed holder down, until an operator drains that holder.
func TestDrainOfFailedHolderDuringPause(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		leader, holder, _ := roles(w)
		mustCall(leader, api.PauseRequest{On: true})
		holder.PowerOff()
		w.Sleep(recoveryTime)
		if successor := w.Holder("g1"); successor != nil {
			w.Fail("%s has taken over during the pause", successor.Name)
		}
		mustCall(leader, api.DrainRequest{Node: holder.Name, On: true})
		w.HeldWithin(failoverTime)
	})
}

// A holder with a damaged data directory leaves the cluster and joins it again by itself. No operator has asked for a
// move, so a pause keeps the group for that holder.
func TestHolderReplacesItselfDuringPause(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		leader, holder, _ := roles(w)
		mustCall(leader, api.PauseRequest{On: true})
		damageVoterFile(holder)
		w.Within(time.Minute, "g1 is served again", func() bool { return w.Holder("g1") != nil })
		if successor := w.Holder("g1"); successor != holder {
			w.Fail("%s has taken over during the pause", successor.Name)
		}
	})
}

// However a standby fails, the holder keeps serving, and the group can still be moved.
func TestStandbyFails(t *testing.T) {
	need.Time(t)
	eachFailure(t, func(w *World, standby *Host, inject func() func()) {
		holder := w.Hosts(standby)[0]
		w.Move("g1", holder)
		w.Sleep(time.Second)
		repair := inject()
		w.stays("g1", holder, 2*time.Second)
		w.Move("g1", w.Hosts(standby, holder)[0])
		w.Move("g1", holder)
		repair()
		w.stays("g1", holder, 5*time.Second)
	})
}

// All groups keep a holder if one direction between any two hosts fails.
func TestOneWayPartitions(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		for _, from := range w.Hosts() {
			for _, to := range w.Hosts(from) {
				repair := w.CutDirection([]*Host{from}, []*Host{to})
				w.Sleep(time.Second)
				w.HeldWithin(failoverTime)
				repair()
				w.Sleep(2 * time.Second)
				w.HeldWithin(failoverTime)
			}
		}
	})
}

// In every partition into two sides, the majority soon serves all groups.
func TestPartitions(t *testing.T) { playPartitions(t, 3) }

func TestLongPartitions(t *testing.T) {
	need.Time(t)
	playPartitions(t, 5)
}

func playPartitions(t *testing.T, hosts int) {
	Play(t, Setup{Hosts: hosts, Groups: hosts}, func(w *World) {
		for set := 1; set < 1<<hosts; set++ {
			var minority []*Host
			for i, h := range w.Hosts() {
				if set&(1<<i) != 0 {
					minority = append(minority, h)
				}
			}
			if 2*len(minority) > hosts {
				continue
			}
			majority := w.Hosts(minority...)
			repair := w.Partition(minority, majority)
			w.Within(2*failoverTime, "the majority serves all groups", func() bool { return servesAll(w, majority) })
			repair()
			w.Sleep(3 * time.Second)
			w.HeldWithin(failoverTime)
			for i, h := range w.Hosts() { // so that the next minority has something to lose
				w.Move(fmt.Sprint("g", i+1), h)
			}
		}
	})
}

// servesAll reports whether every group is served by one of hosts.
func servesAll(w *World, hosts []*Host) bool {
	return !slices.ContainsFunc(w.addresses(), func(ip netip.Addr) bool { return !slices.Contains(hosts, w.holder(ip)) })
}

// A partition heals at any moment of a failover, while an operator moves another group.
func TestPartitionHealsDuringFailover(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		for duration := 790 * time.Millisecond; duration <= 1140*time.Millisecond; duration += 23 * time.Millisecond {
			isolated := w.Hosts()[int(duration/time.Millisecond)%3]
			others := w.Hosts(isolated)
			w.Move("g1", isolated)
			w.Move("g2", others[0])
			w.Sleep(time.Second)
			w.failFor(duration, (*World).Isolate, isolated)
			try(others[0], api.MoveRequest{Group: "g2", Node: others[1].Name})
			w.HeldWithin(failoverTime)
			w.Sleep(2 * time.Second)
		}
	})
}

// A change of the profile does not interrupt the holder, and the next failover has the timing of the new profile.
func TestProfileChanges(t *testing.T) {
	need.Time(t)
	const ms = time.Millisecond
	shortest := state.Profile{Name: "custom", Renew: 5 * ms, Lease: 22 * ms, Margin: 5 * ms} // as in the benchmarks
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, profile := range []state.Profile{state.Fast, shortest, state.WAN, state.LAN} {
			w.Settle()
			holder := w.Holder("g1")
			setProfile(w, w.Hosts(holder)[0], profile)
			w.stays("g1", holder, 5*time.Second)
			holder.Kill()
			w.awaitTakeover("g1", holder, profile.Lease+100*ms)
			holder.Start()
			w.Sleep(5 * time.Second)
		}
	})
}

// After a short outage of the whole network, each group returns to its previous holder, so connections survive.
func TestGroupsReturnAfterNetworkOutage(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 6}, func(w *World) {
		holders := func() (names []string) {
			for _, ip := range w.addresses() {
				names = append(names, w.holder(ip).Name)
			}
			return names
		}
		w.Sleep(3 * time.Second)
		before := holders()
		for range 5 {
			w.failFor(2*time.Second, (*World).Isolate, w.hosts...)
			w.HeldWithin(3 * time.Second)
			w.Sleep(3 * time.Second)
			if after := holders(); !slices.Equal(before, after) {
				w.Fail("the holders changed from %v to %v", before, after)
			}
		}
	})
}

// A reconnected host does not wait for TCP's next retransmission. Nor does it report the connections that failed during
// the partition, which would make the leader step down.
func TestHostRejoinsSoonAfterPartition(t *testing.T) {
	need.Time(t)
	for _, duration := range []time.Duration{3500 * time.Millisecond, 7 * time.Second} {
		Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
			learner, leader := w.learner(), w.Leader()
			for _, h := range []*Host{learner, w.Hosts(learner, leader)[0]} {
				// The partition begins between two heartbeats. If only a response were lost, the leader would have
				// nothing to retransmit, and would wait for up to 11 s.
				w.Sleep(time.Until(loop.NextBeat(time.Now(), state.LAN.Renew)) + state.LAN.Renew/2)
				w.failFor(duration, (*World).Isolate, h)
				w.Sleep(200 * time.Millisecond) // until it has a lease again
				if warns(leader, condition.TCPBlocked, h.Name+" cannot open") {
					w.Fail("%s reports a firewall", h.Name)
				}
				w.Within(2800*time.Millisecond, h.Name+" is a standby again", func() bool {
					return w.statusAt(leader).Groups[0].Standbys == 3
				})
				w.Sleep(3 * time.Second)
				if w.Leader() != leader {
					w.Fail("%s is no longer the leader", leader.Name)
				}
			}
		})
	}
}

// Slewing the system time does not affect leases.
func TestSlewedClock(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		holder.SetClockRates(1, 0.9)
		w.Sleep(time.Second)
		w.Isolate(holder)
		w.awaitTakeover("g1", holder, failoverTime)
	})
}

// A virtual machine that was paused stops serving as soon as the voters respond to its next renewal.
func TestPausedHolder(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.BlockTCP(holder) // it must learn from the voters, not from the log
		w.CutDirection([]*Host{leader}, []*Host{holder})
		holder.Pause()
		w.HeldWithin(failoverTime)
		w.Sleep(time.Second)
		holder.Resume()
		w.Within(state.LAN.Renew+10*time.Millisecond, "the resumed host stops serving", func() bool {
			return !holder.Holds("g1")
		})
	})
}

// The leader dies just after another voter has restarted. That voter grants leases without waiting for an election.
func TestLeaderDiesWhileAnotherVoterStarts(t *testing.T) {
	need.Time(t)
	for after := 20 * time.Millisecond; after <= 320*time.Millisecond; after += 60 * time.Millisecond {
		t.Run(after.String(), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, _, voter := roles(w)
				w.Move("g1", leader)
				w.Sleep(time.Second)
				crashAndRestart(voter)
				w.Sleep(after)
				leader.PowerOff()
				w.HeldWithin(failoverTime + 500*time.Millisecond)
			})
		})
	}
}

func TestAllHostsReboot(t *testing.T) {
	for _, hosts := range []int{1, 2, 3} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			w.rebootAll()
			w.Settle()
		})
	}
}

// The followers learn of a commit later than the leader, so a successor may take over under an outdated assignment. It
// keeps the group even so, because a second move would break the clients' connections again.
func TestLeaderDiesRightAfterMove(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{third.Name: 200}
		w.apply(leader, g)
		w.Sleep(time.Second)

		w.inBackground(func() { try(leader, api.MoveRequest{Group: "g1", Node: leader.Name}) })
		w.awaitTakeover("g1", holder, time.Second)
		leader.PowerOff()
		next := w.awaitTakeover("g1", leader, failoverTime)
		w.stays("g1", next, 6*time.Second)
	})
}

// An address is announced at once although the kernel could not confirm it at first. Clients would keep the old MAC address.
func TestAddressIsAnnouncedAfterNetlinkError(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		target := w.Hosts(w.Holder("g1"))[0]
		before := target.announced.Load()
		w.mu.Lock()
		target.failingReadBacks = 1
		w.mu.Unlock()
		w.Move("g1", target)
		w.Within(state.LAN.Renew, "the new holder announces g1", func() bool { return target.announced.Load() > before })
	})
}

// A voter names only some of many challenged addresses at a time. If the holder gave up just those, a move that is called off would
// leave a group on two hosts.
func TestGroupsOfALargeMoveStayWhole(t *testing.T) {
	var groups []string
	var pairs [][2]netip.Addr
	for i := range 50 {
		v4, v6 := addressOf(i), netip.MustParseAddr(fmt.Sprintf("2001:db8::1:%d", i))
		pairs = append(pairs, [2]netip.Addr{v4, v6})
		groups = append(groups, groupOn(i+1, serviceNetwork, fmt.Sprintf(`%s/24, "%s/64"`, v4, v6), []string{"checks: [http]", "priorities: {a: 150}"}))
	}
	Play(t, withWitness(serviceNetwork, groups...), func(w *World) {
		w.expect(failedCheck)
		a, b := w.Host("a"), w.Host("b")
		isSplit := func(pair [2]netip.Addr) bool {
			return (a.serves(pair[0]) && b.serves(pair[1])) || (b.serves(pair[0]) && a.serves(pair[1]))
		}
		a.SetService(false)
		for began, hasMoved := time.Now(), false; !hasMoved; w.Sleep(200 * time.Microsecond) {
			w.mu.Lock()
			hasMoved = !slices.ContainsFunc(pairs, func(pair [2]netip.Addr) bool { return !b.serves(pair[0]) || !b.serves(pair[1]) })
			split := slices.IndexFunc(pairs, isSplit)
			w.mu.Unlock()
			if split >= 0 {
				w.Fail("both hosts serve a part of %v", pairs[split])
			}
			if time.Since(began) > checkFailoverTime {
				w.Fail("the groups have not moved")
			}
		}
	})
}
