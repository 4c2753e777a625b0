package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// exceptionCase is a scenario in which one exception keeps g1 down for longer than a failover.
type exceptionCase struct {
	setup Setup
	// begin brings about the exception's condition. It returns a function that ends the condition.
	begin func(w *World) (end func())
	// lingers is how long the exception may apply after that, by docs/design.md.
	lingers time.Duration
}

// outageUnderException is how long the condition of each exception lasts.
const outageUnderException = 5 * time.Second

var threeHosts = Setup{Hosts: 3, Groups: 1}

var exceptionCases = map[exception]exceptionCase{
	lostQuorum: {threeHosts, func(w *World) func() {
		return combined(w.Isolate(w.hosts[0]), w.Isolate(w.hosts[1]))
	}, failover},

	noEligibleNode: {threeHosts, func(w *World) func() {
		leader, holder, third := roles(w)
		mustCall(leader, api.DrainRequest{Node: leader.Name, On: true})
		mustCall(leader, api.DrainRequest{Node: third.Name, On: true})
		holder.PowerOff()
		return func() { mustCall(leader, api.DrainRequest{Node: third.Name}) }
	}, state.LAN.Lease + state.LAN.Renew},

	paused: {threeHosts, func(w *World) func() {
		leader, holder, _ := roles(w)
		mustCall(leader, api.PauseRequest{On: true})
		holder.PowerOff()
		return func() { mustCall(leader, api.PauseRequest{}) }
	}, statusInterval},

	diedDuringHold: {threeHosts, func(w *World) func() {
		_, holder, _ := roles(w)
		const hold = outageUnderException + 2*time.Second
		endsAt := time.Now().Add(hold)
		restartHold(w, holder, hold)
		holder.PowerOff()
		return func() { w.Sleep(time.Until(endsAt)) }
	}, state.LAN.Renew},

	startupWait: {threeHosts, func(w *World) func() {
		leader, holder, third := roles(w)
		w.Move("g1", leader)
		holder.PowerOff()
		third.PowerOff()
		repair := w.BlockTCP(third) // so that its start cannot be committed
		third.Start()
		return repair
	}, recoveryTime + state.LAN.Renew},

	notInLine: {threeHosts, func(w *World) func() {
		leader, holder, third := roles(w)
		mustCall(leader, api.DrainRequest{Node: leader.Name, On: true})
		third.Kill()
		w.Sleep(3 * time.Second)
		repair := w.BlockTCP(leader) // so that the return cannot be committed
		third.Start()
		w.Sleep(time.Second)
		holder.Kill()
		return repair
	}, recoveryTime + state.LAN.Lease + state.LAN.Renew},

	lostData: {threeHosts, func(w *World) func() {
		leader, holder, third := roles(w)
		backup := third.Snapshot()
		w.Move("g1", leader)
		w.Sleep(2 * time.Second)
		holder.PowerOff()
		third.RollBack(backup)
		return func() {
			holder.Start()
			w.Sleep(state.LAN.Renew) // until the availability check has seen it start
			w.Within(recoveryTime, "a second voter may grant", func() bool { return mayGrant(holder) || mayGrant(third) })

			// A failover may take one lease after that start, which would hide the end of the exception.
			w.mu.Lock()
			defer w.mu.Unlock()
			w.history.leasesExpireAt = time.Time{}
		}
	}, state.LAN.Renew},

	membershipChange: {Setup{Hosts: 4, Groups: 1}, func(w *World) func() {
		learner, leader := w.learner(), w.Leader()
		w.Move("g1", leader)
		voter := w.Hosts(leader, learner)[0]
		w.Delay([]*Host{leader}, []*Host{learner, voter}, 10*time.Millisecond)
		raft := leader.Node().RunningMember().Raft
		before := raft.NewestConfig()
		w.promote(learner)
		w.Within(time.Second, "the leader appends the change", func() bool { return raft.NewestConfig() != before })
		return combined(w.BlockTCP(learner), w.BlockTCP(voter))
	}, recoveryTime},

	runningHooks: {threeHosts, func(w *World) func() {
		_, holder, _ := roles(w)
		finish := useBlockingPrepare(w)
		holder.PowerOff()
		return finish
	}, 0},

	newAddress: {threeHosts, func(w *World) func() {
		useProbes(w)
		free := w.Occupy(0)
		w.rebootAll()
		w.Sleep(5 * time.Second)
		return free
	}, conflictRetryTime},

	firewallReload: {threeHosts, func(w *World) func() {
		leader, holder, third := roles(w)
		var reloads []<-chan struct{}
		for _, h := range []*Host{leader, third} {
			reloads = append(reloads, w.inBackground(func() { h.ReloadFirewall(outageUnderException + 2*time.Second) }))
		}
		holder.PowerOff()
		return func() {
			for _, done := range reloads {
				<-done
			}
		}
	}, 0},
}

// mayGrant reports whether a running voter has its data, and had ended its startup wait by the last availability check.
func mayGrant(voter *Host) bool {
	voter.world.mu.Lock()
	defer voter.world.mu.Unlock()
	return !voter.lostData && time.Since(voter.world.voterExcuse(voter).until) > checkInterval
}

func combined(repairs ...func()) func() {
	return func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

// Each exception covers an outage for as long as its condition holds. An outage that goes on afterwards is reported as
// soon as the time has passed that docs/design.md gives.
func TestExceptionsEndWithTheirConditions(t *testing.T) {
	for _, e := range allExceptions {
		if e == noLeader {
			continue // It keeps a group on a failing holder, and does not keep it down. See the next test.
		}
		t.Run(string(e), func(t *testing.T) {
			c := exceptionCases[e]
			replay := labelWithReplay(t.Name(), 0)
			w := run(t, c.setup, func(w *World) {
				end := c.begin(w)
				w.Within(2*failover, "g1 goes down", func() bool { return w.Holder("g1") == nil })
				w.Sleep(outageUnderException - 2*failover)
				w.expectNoHolder("g1", "the condition of the exception holds")
				w.setBlackout()
				w.Sleep(2 * failover)
				end()
				w.expectReport("has been down for", c.lingers+handoverTime+2*checkInterval)
			})
			w.report(t, replay)
			if covered := w.stats.downtime[e]; covered < time.Second {
				t.Errorf("the exception covered only %v of the outage: %v", covered, w.stats.downtime)
			}
		})
	}
}

// A check without a weight moves its group even if nothing can be committed.
func TestNoLeaderDoesNotExcuseAFailedCheck(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		holder := useRareCheck(w, 0)
		w.BlockTCP(w.hosts[0])
		w.BlockTCP(w.hosts[1])
		w.Sleep(outageUnderException)
		holder.SetService(false)
		w.expectReport("after its service has failed", checkFailoverTime+failover)
	})
}

// With a weighted check, a group may stay on a failing holder while nothing can be committed, but not for longer than an
// election afterwards.
func TestNoLeaderEndsWithAnElection(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		holder := useRareCheck(w, -20)
		repair := combined(w.BlockTCP(w.hosts[0]), w.BlockTCP(w.hosts[1]))
		holder.SetService(false)
		w.Sleep(outageUnderException)
		repair()
		const retransmission = 5 * time.Second
		w.expectReport("after its service has failed", retransmission+recoveryTime)
	})
}

// The leader of a quiet cluster dies just as a weighted check fails. The move has to wait for an election, and is overdue
// once the new leader has had the time for a commit.
func TestNoLeaderBeginsWhenTheMoveIsNeeded(t *testing.T) {
	for seed := range uint64(4) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			leader := w.awaitLeader()
			g := groupsOf(w.setup)[0]
			g.Priorities = map[string]int{w.Hosts(leader)[0].Name: 110} // A move would pin the group to the follower.
			w.apply(leader, g)
			holder := useRareCheck(w, -20)
			w.Sleep(recoveryTime) // until no earlier event excuses an election
			holder.SetService(false)
			w.Sleep(checkFailoverTime / 2)
			leader.PowerOff()
			w.awaitLeader(leader)
			w.expectReport("after its service has failed", placementTime+2*handoverTime+statusInterval+2*checkInterval)
		})
	}
}

// After a failed check, a release script excuses an outage only until it should have been terminated.
func TestOverdueReleaseIsNoExcuse(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		finish := make(chan struct{})
		defer close(finish)
		w.Install("/release", func(context.Context, *Host) error {
			<-finish
			return nil
		})
		holder, _ := useServiceCheck(w, func(g *state.Group) { g.Release = &state.Hook{Path: "/release", Timeout: time.Minute} })
		holder.SetService(false)
		w.Within(checkFailoverTime, "g1 goes down", func() bool { return w.Holder("g1") == nil })
		w.Sleep(releaseAfterFailure)
		w.expectReport("has been down for", handoverTime+2*checkInterval)
	})
}

// Circumstances that resemble an exception excuse nothing.
func TestNoExceptionApplies(t *testing.T) {
	need.Time(t)
	circumstances := map[string]func(*World){
		"a healthy cluster":  func(*World) {},
		"0.01 % packet loss": func(w *World) { w.Degrade(LinkQuality{Loss: 0.0001, Delay: healthyLink.Delay}) },
		"idle hooks":         func(w *World) { addHooks(w) },
		"a follower with a slow disk": func(w *World) {
			w.Hosts(w.Holder("g1"), w.awaitLeader())[0].SlowDisk(25 * time.Millisecond)
		},
		"an isolated standby on lossy links": func(w *World) {
			w.Degrade(LinkQuality{Loss: 0.0001, Delay: healthyLink.Delay})
			w.Isolate(w.Hosts(w.Holder("g1"), w.awaitLeader())[0])
		},
		"a standby that has missed the end of a pause": func(w *World) {
			leader, _, third := roles(w)
			mustCall(leader, api.PauseRequest{On: true})
			w.Sleep(state.LAN.Renew)
			w.Isolate(third)
			mustCall(leader, api.PauseRequest{})
		},
		"a standby that is down": func(w *World) { w.Hosts(w.Holder("g1"), w.awaitLeader())[0].PowerOff() },
		"another node's restart-hold": func(w *World) {
			restartHold(w, lastInLine(w), time.Minute)
		},
		"a standby whose TCP is blocked": func(w *World) { w.BlockTCP(lastInLine(w)) },
		"a long startup wait of a voter that no quorum needs": func(w *World) {
			voter := lastInLine(w)
			restartHold(w, voter, time.Minute)
			voter.PowerOff()
			voter.Start()
		},
		"a firewall reload on the last standby": func(w *World) {
			w.inBackground(func() { lastInLine(w).ReloadFirewall(recoveryTime) })
		},
	}
	for name, circumstance := range circumstances {
		t.Run("an outage with "+name, func(t *testing.T) {
			Play(t, threeHosts, func(w *World) {
				circumstance(w)
				w.Sleep(5 * time.Second)
				w.setBlackout()
				w.expectReport("10.0.1.1", 3*state.LAN.Renew)
			})
		})
		t.Run("a dead service with "+name, func(t *testing.T) {
			Play(t, threeHosts, func(w *World) {
				circumstance(w)
				holder := useRareCheck(w, 0)
				w.Sleep(5 * time.Second)
				holder.SetService(false)
				w.expectReport("after its service has failed", checkFailoverTime+placementTime+2*time.Second)
			})
		})
	}
}

// On a lossy link, a node is excused for losing its lease only if its datagrams really get lost. Here the links lose few, and
// the node stops renewing for a reason of its own.
func TestPacketLossIsNoLossOfQuorum(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.Degrade(LinkQuality{Loss: 0.01, Delay: healthyLink.Delay})
		w.Sleep(5 * time.Second)
		w.Holder("g1").Node().RunningMember().Services().Network.Silence(true)
		w.expectReport("10.0.1.1", 2*failover)
	})
}

// Heavy packet loss can make a holder take its group for blackholed. The holder then yields, even if no leader can commit a move.
func TestHolderYieldsAfterHeavyPacketLoss(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		useProbes(w)
		holder := w.Holder("g1")
		setProfile(w, holder, state.WAN) // This lease outlasts the lost renewals.
		w.Sleep(state.WAN.Lease)
		w.BlockTCP(holder)
		w.Sleep(recoveryTime)
		w.Degrade(LinkQuality{Loss: 0.35, Delay: healthyLink.Delay})
		w.awaitTakeover("g1", holder, 30*time.Minute)
		w.Sleep(2 * handoverTime)
	})
}

// Packet loss alone does not excuse an interruption. The holder must have taken that group for blackholed.
func TestBlinkOnLossyLinksIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		useProbes(w)
		w.Degrade(LinkQuality{Loss: heavyLoss, Delay: healthyLink.Delay})
		w.Sleep(recoveryTime)
		w.blink(w.Holder("g1"))
		w.expectReport("although it is healthy", 2*handoverTime)
	})
}

// A holder that drops its address for an instant is reported.
func TestBlinkIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		w.blink(w.Holder("g1"))
		w.expectReport("although it is healthy", 2*handoverTime)
	})
}

// A holder may yield to the main part of its segment, but one cut link does not put it outside of that part.
func TestBlinkInMainPartIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, third := roles(w)
		useProbes(w)
		w.CutPath(holder, third)
		w.Sleep(5 * time.Second)
		w.blink(holder)
		w.expectReport("although it is healthy", 2*handoverTime)
	})
}

// A holder with a failed switch port is reported as soon as the hosts have been able to compare their probes for long enough.
func TestUndetectedPortFailureIsReported(t *testing.T) {
	need.Time(t)
	circumstances := map[string]func(w *World, holder, third *Host){
		"in a healthy cluster": func(*World, *Host, *Host) {},
		"after another host has failed": func(w *World, _, third *Host) {
			w.Sleep(time.Second)
			third.PowerOff()
		},
		"after a short isolation": func(w *World, holder, _ *Host) {
			w.Sleep(time.Second)
			repair := w.Isolate(holder)
			w.Sleep(state.LAN.Renew)
			repair()
		},
		"with one cut link": func(w *World, holder, third *Host) { w.CutPath(holder, third) },
	}
	for name, circumstance := range circumstances {
		t.Run(name, func(t *testing.T) {
			Play(t, threeHosts, func(w *World) {
				_, holder, third := roles(w)
				useBlindProbes(w)
				w.Unplug(holder)
				circumstance(w, holder, third)
				w.Sleep(portFailoverTime)
				w.expectReport("after its switch port has failed", 2*handoverTime)
			})
		})
	}
}

// A host that has just started delays the detection of a failed switch port only until it has sent its first hellos.
func TestRestartDelaysPortFailoverOnce(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, third := roles(w)
		useBlindProbes(w)
		w.Unplug(holder)
		third.Stop()
		third.Start()
		w.Sleep(portFailoverTime)
		w.expectReport("after its switch port has failed", firstHelloTime+2*handoverTime)
	})
}

// A planned move may wait for its own target only. Here TCP is blocked to a host that the move does not need.
func TestBlockedBystanderDoesNotExcuseAMove(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		holder := useRareCheck(w, -20)
		w.BlockTCP(w.Hosts(holder, w.awaitLeader())[0])
		w.Sleep(outageUnderException)
		holder.SetService(false)
		w.expectReport("after its service has failed", checkFailoverTime+2*handoverTime)
	})
}

// A cut link excuses only a move that has begun.
func TestCutLinkDoesNotExcuseAMissingMove(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := useRareCheck(w, -20)
		w.CutPath(holder, w.Hosts(holder, w.Host("c"))[0])
		w.Sleep(recoveryTime)
		holder.SetService(false)
		w.expectReport("after its service has failed", checkFailoverTime+2*handoverTime)
	})
}

// A voter that hangs during another node's restart-hold prolongs the hold by that time, and no more.
func TestFrozenVoterProlongsRestartHoldOnce(t *testing.T) {
	const hold, frozenFor = 5 * time.Second, 2 * time.Second
	Play(t, threeHosts, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, hold)
		third.Halt()
		w.Sleep(frozenFor)
		third.Continue()
		holder.PowerOff()
		w.setBlackout()
		w.Sleep(hold - 2*state.LAN.Renew) // The command itself takes up to one renewal.
		w.expectReport("has been down for", 2*state.LAN.Renew+2*handoverTime)
	})
}

// A restart-hold that has ended does not lengthen the startup wait of a voter that boots later.
func TestEndedRestartHoldDoesNotLengthenStartupWait(t *testing.T) {
	const hold = 5 * time.Second
	Play(t, threeHosts, func(w *World) {
		_, holder, voter := roles(w)
		restartHold(w, holder, hold)
		w.Sleep(3 * hold)
		voter.PowerOff()
		voter.Start()
		w.expectExcusedForOneLease(voter)
	})
}

// A restart during a failover adds one lease, and no more.
func TestRestartProlongsAFailoverOnce(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, third := roles(w)
		holder.PowerOff()
		w.setBlackout()
		third.Stop()
		third.Start()
		w.Sleep(state.LAN.Lease)
		w.expectReport("has been down for", state.LAN.Lease/2)
	})
}

// A restart also adds one lease if the failover is waiting for the end of a restart-hold. The holder has rebooted, so it cannot
// use the grants that the restarted voter keeps for it.
func TestRestartProlongsARestartHoldOnce(t *testing.T) {
	const hold = 5 * time.Second
	restartBeforeTheHoldEnds := func(w *World) {
		_, holder, third := roles(w)
		endsAt := time.Now().Add(hold)
		restartHold(w, holder, hold)
		w.Sleep(hold / 4)
		holder.PowerOff()
		holder.Start()
		w.Sleep(time.Until(endsAt) - 2*state.LAN.Lease)
		third.Stop()
		w.Sleep(time.Until(endsAt) - state.LAN.Renew)
		third.Start()
	}
	t.Run("one lease is accepted", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			restartBeforeTheHoldEnds(w)
			w.Within(failover, "g1 is served", func() bool { return w.Holder("g1") != nil })
		})
	})
	t.Run("more is reported", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			restartBeforeTheHoldEnds(w)
			w.setBlackout()
			w.Sleep(state.LAN.Lease)
			w.expectReport("has been down for", state.LAN.Lease/2)
		})
	})
}

// A restart must not prolong the downtime of a planned move, even if a host that is not in line has crashed during its
// restart-hold.
func TestRestartDoesNotProlongAMove(t *testing.T) {
	restartDuringMove := func(w *World, leader, third *Host) {
		finish := useBlockingPrepare(w)
		w.inBackground(func() { try(leader, api.MoveRequest{Group: "g1", Node: leader.Name}) })
		w.Within(time.Second, "g1 goes down", func() bool { return w.Holder("g1") == nil })
		w.setBlackout()
		third.Stop()
		third.Start()
		w.Sleep(state.LAN.Renew)
		finish()
		w.expectReport("has been down for", handoverTime+2*checkInterval)
	}
	t.Run("without a restart-hold", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			leader, _, third := roles(w)
			restartDuringMove(w, leader, third)
		})
	})
	t.Run("during the restart-hold of a bystander", func(t *testing.T) {
		Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
			leader, holder, third := roles(w)
			bystander := w.Hosts(leader, holder, third)[0]
			mustCall(leader, api.DrainRequest{Node: bystander.Name, On: true})
			w.Sleep(recoveryTime)
			restartHold(w, bystander, time.Minute)
			bystander.Kill()
			bystander.Start()
			w.Sleep(recoveryTime)
			restartDuringMove(w, leader, third)
		})
	})
}

// A suspension starts a voter's startup wait again, with its original length.
func TestSuspensionRestartsStartupWaitOnce(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, _, voter := roles(w)
		voter.PowerOff()
		voter.Start()
		w.Sleep(state.LAN.Lease / 2)
		resume := voter.Suspend()
		w.Sleep(time.Second)
		resume()
		w.expectExcusedForOneLease(voter)
	})
}

// A restarted daemon continues the startup wait of its predecessor. A suspension then starts that wait again, although the
// restart-hold that made it long has ended.
func TestRestartKeepsTheLengthOfStartupWait(t *testing.T) {
	const hold = 5 * time.Second
	interruptTheWait := func(w *World) {
		_, holder, voter := roles(w)
		voter.PowerOff()
		w.Sleep(recoveryTime)
		restartHold(w, holder, hold)
		w.Sleep(hold - 2*state.LAN.Lease)
		voter.Start()
		w.Sleep(3 * state.LAN.Lease)
		crashAndRestart(voter)
		w.Sleep(state.LAN.Lease)
		resume := voter.Suspend()
		w.Sleep(time.Second)
		resume()
		holder.PowerOff()
	}
	t.Run("the length of the hold is accepted", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			interruptTheWait(w)
			w.Sleep(hold)
			w.Within(failover, "g1 is served", func() bool { return w.Holder("g1") != nil })
		})
	})
	t.Run("more is reported", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			interruptTheWait(w)
			w.setBlackout()
			w.Sleep(hold)
			w.expectReport("has been down for", 2*state.LAN.Lease)
		})
	})
}

// After a change to a faster profile, the log lowers its longest lease as soon as no node relies on the former one. A voter
// may still have grants of the former length. If it is suspended before they expire, its startup wait has that length.
func TestSuspensionSoonAfterAFasterProfile(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, laggard := w.Leader(), w.learner()
		voter := w.Hosts(leader, laggard)[0]
		view := func(h *Host) *state.State { return h.Node().RunningMember().View() }
		unblock := w.BlockTCP(laggard)
		setProfile(w, leader, state.Fast)
		w.Sleep(2 * state.LAN.Lease)
		unblock()
		w.Within(recoveryTime, "the laggard learns of the profile", func() bool { return view(laggard).Profile == state.Fast })
		// The laggard abandons its lease, and so confirms the profile at once. The voter misses the end of that lease.
		unblock = w.BlockUDP(voter)
		laggard.Suspend()()
		w.Within(state.LAN.Lease/2, "the log forgets the former lease", func() bool {
			return view(voter).MaxLease == state.Fast.Lease
		})
		w.Sleep(2 * statusInterval)

		resume := voter.Suspend()
		unblock()
		w.Sleep(2 * time.Second)
		resume()
		w.Sleep(state.LAN.Lease)
		if voter.Node().RunningMember().Lease.Status().PastStartupWait {
			w.Fail("%s has not waited for the former lease", voter.Name)
		}
		w.expectExceptionIsAboutToEnd(voter)
	})
}

// Once its grants of the former lease have expired, a voter waits only for the lease of the faster profile.
func TestSuspensionLongAfterAFasterProfile(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		leader, _, voter := roles(w)
		setProfile(w, leader, state.Fast)
		w.Sleep(3 * state.LAN.Lease)
		voter.Suspend()()
		w.Within(state.Fast.Lease+state.Fast.Renew, "the exception for "+voter.Name+" ends", func() bool { return mayGrant(voter) })
	})
}

// A restarted daemon requests the default lease until it has replayed its log. The replay can be so short that the
// simulator, which polls the daemon's status, never sees the lease during the replay. The availability check must still
// allow a failover to take as long as the default lease.
func TestInitialLeaseOutlastsTheReplay(t *testing.T) {
	const hold = 1300 * time.Millisecond // While the log records a hold, the voters grant the default lease in full.
	setup := Setup{Hosts: 3, Groups: 1, LogBytes: 4 << 10}
	restartAndPause := func(w *World) (holder *Host) {
		leader, holder, _ := roles(w)
		for i := range 100 { // A snapshot lets the daemon ask for a lease before the replay.
			mustCall(leader, api.PauseRequest{On: i%2 == 0})
		}
		setProfile(w, leader, state.Fast)
		w.Sleep(3 * state.LAN.Lease)
		restartHold(w, holder, hold)
		holder.Stop()
		w.Sleep(hold / 2)
		holder.Start()
		w.Sleep(2 * statusInterval)
		holder.Pause()
		return holder
	}
	t.Run("the default lease is accepted", func(t *testing.T) {
		Play(t, setup, func(w *World) {
			holder := restartAndPause(w)
			w.HeldWithin(failover)
			holder.PowerOff()
		})
	})
	t.Run("more is reported", func(t *testing.T) {
		Play(t, setup, func(w *World) {
			holder := restartAndPause(w)
			w.setBlackout()
			w.Sleep(state.LAN.Lease)
			w.expectReport("has been down for", state.LAN.Renew)
			holder.PowerOff()
		})
	})
}

// A voter that has ended its startup wait does not wait again after a restart, however long the leases are by then.
func TestStartupWaitDoesNotReturn(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, _, voter := roles(w)
		voter.PowerOff()
		voter.Start()
		w.Sleep(5 * time.Second)
		restartHold(w, voter, 20*time.Second)
		voter.Stop()
		voter.Start()
		w.Sleep(checkInterval)
		w.Within(placementTime, "the exception for "+voter.Name+" ends", func() bool { return mayGrant(voter) })
	})
}

// A new voter is excused only if a successor fails right after the promotion, and then for one lease.
func TestMisgrantNeedsAFailedSuccessor(t *testing.T) {
	need.Time(t)
	// promote returns when the learner has just become a voter.
	promote := func(w *World) (voter, successor *Host) {
		voter, leader := w.learner(), w.Leader()
		w.Move("g1", leader)
		w.Sleep(placementTime)
		w.promote(voter)
		w.Within(time.Second, "the promotion is committed", func() bool { return leader.Node().RunningMember().View().Votes(voter.Name) })
		w.Sleep(checkInterval)
		return voter, w.Hosts(leader, voter)[0]
	}
	fourHosts := Setup{Hosts: 4, Groups: 1}
	t.Run("a successor fails at once", func(t *testing.T) {
		Play(t, fourHosts, func(w *World) {
			voter, successor := promote(w)
			successor.PowerOff()
			w.expectExcusedForOneLease(voter)
		})
	})
	for name, fault := range map[string]func(w *World, successor *Host){
		"a successor fails later": func(w *World, successor *Host) {
			w.Sleep(state.LAN.Renew + handoverTime)
			successor.PowerOff()
		},
		"the fault is of another kind": func(w *World, successor *Host) { w.BlockNewConnections(successor) },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, fourHosts, func(w *World) {
				voter, successor := promote(w)
				fault(w, successor)
				w.Sleep(2 * checkInterval)
				if !mayGrant(voter) {
					w.Fail("%s is excused from granting", voter.Name)
				}
			})
		})
	}
}

// expectExcusedForOneLease fails the scenario unless the availability check does without a voter's grants for about one lease.
func (w *World) expectExcusedForOneLease(voter *Host) {
	w.Sleep(state.LAN.Lease)
	w.expectExceptionIsAboutToEnd(voter)
}

// expectExceptionIsAboutToEnd fails the scenario unless the availability check does without a voter's grants now, but
// expects them again within one renewal interval.
func (w *World) expectExceptionIsAboutToEnd(voter *Host) {
	if mayGrant(voter) {
		w.Fail("%s is not excused from granting", voter.Name)
	}
	w.Within(state.LAN.Renew, "the exception for "+voter.Name+" ends", func() bool { return mayGrant(voter) })
}

// A failover that takes a tenth longer than the lease is reported.
func TestSlowFailoverIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		w.Holder("g1").PowerOff()
		w.setBlackout()
		w.expectReport("has been down for", state.LAN.Lease*112/100)
	})
}

// A restart-hold that has ended excuses nothing.
func TestSlowFailoverAfterRestartHoldIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, _ := roles(w)
		restartHold(w, holder, 5*time.Second)
		w.Sleep(6 * time.Second)
		holder.PowerOff()
		w.setBlackout()
		w.expectReport("has been down for", state.LAN.Lease*112/100)
	})
}

// A partition on lossy links does not excuse the side that has a quorum.
func TestSlowFailoverOnLossyLinksIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, _ := roles(w)
		w.Degrade(LinkQuality{Loss: 0.0001, Delay: healthyLink.Delay})
		w.Isolate(holder)
		w.setBlackout()
		w.expectReport("has been down for", 2*failover)
	})
}

// A drill is a failure like any other, so its failover may take no longer.
func TestSlowFailoverInADrillIsReported(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		holder := w.Holder("g1")
		awaitHealthy(holder)
		w.background.Go(func() { _, _ = drillAt(holder) })
		w.Within(2*failover, "g1 goes down", func() bool { return w.Holder("g1") == nil })
		w.setBlackout()
		w.expectReport("has been down for", state.LAN.Lease/2)
	})
}

// lastInLine returns the host that would take g1 last.
func lastInLine(w *World) *Host {
	w.mu.Lock()
	defer w.mu.Unlock()
	assignment := w.history.view.Assignments["g1"]
	return slices.MaxFunc(w.hosts, func(a, b *Host) int { return assignment.Place(a.Name) - assignment.Place(b.Name) })
}

// useRareCheck makes g1 depend on a check that runs too rarely to notice a failure. It returns the holder.
func useRareCheck(w *World, weight int) *Host {
	g := mustCall(w.Holder("g1"), api.SpecRequest{}).Groups[0]
	g.Checks = []state.CheckUse{{Name: "service", Weight: weight}}
	g.Preempt = weight != 0
	rarely := ServiceCheck()
	rarely.Interval = 5 * time.Minute
	w.applyWithCheck(w.Holder("g1"), g, rarely)
	w.Sleep(recoveryTime)
	return w.Holder("g1")
}

// useProbes lets the hosts probe the service network for g1.
func useProbes(w *World) {
	g := groupsOf(w.setup)[0]
	g.Probe = true
	w.apply(w.awaitLeader(), g)
	w.Sleep(time.Second)
}

// useBlindProbes is like useProbes, but the probes get through a failed switch port, so that no host notices the failure.
func useBlindProbes(w *World) {
	useProbes(w)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blindProbes = true
}

// useBlockingPrepare gives g1 a prepare script that runs until finish is called.
func useBlockingPrepare(w *World) (finish func()) {
	finished := make(chan struct{})
	w.Install("/prepare", func(ctx context.Context, _ *Host) error {
		select {
		case <-finished:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	g := groupsOf(w.setup)[0]
	g.Prepare = &state.Hook{Path: "/prepare", Timeout: time.Minute}
	w.apply(w.Holder("g1"), g)
	w.Sleep(time.Second)
	return func() { close(finished) }
}

// blink removes a host's addresses for an instant, as a defect would.
func (w *World) blink(h *Host) {
	w.mu.Lock()
	defer w.mu.Unlock()
	addresses := h.addresses
	w.change(h, func() { h.addresses = nil })
	w.change(h, func() { h.addresses = addresses })
}

func (w *World) setBlackout() {
	w.note("no address is served from now on")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blackout = true
}

// expectReport fails the scenario unless the availability check has reported nothing so far, and reports a failure that
// contains text within limit. It withdraws that report.
func (w *World) expectReport(text string, limit time.Duration) {
	if w.hasFailed() {
		w.Fail("the availability check has reported a failure too early")
	}
	w.Within(limit, "the availability check reports a failure", w.hasFailed)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures = slices.DeleteFunc(w.failures, func(failure string) bool { return strings.Contains(failure, text) })
}

// A holder whose disk has failed renews its lease until it restarts. The voters therefore keep its group for it, even while
// its only quorum includes a voter in its startup wait.
func TestStartupWaitInterruptsHolderThatIsAboutToRestart(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		holder := w.learner()
		leader := w.awaitLeader()
		followers := w.Hosts(holder, leader)
		w.Move("g1", holder)
		restartHold(w, leader, 5*time.Second) // This prolongs the startup wait.
		w.Sleep(time.Second)
		holder.FullDisk(true)
		w.token(leader)
		w.Within(settleTimeout, "the disk has failed", func() bool { return warns(holder, condition.DiskFailed, "") })
		w.CutDirection(followers[:1], []*Host{holder})
		resume := followers[1].Suspend()
		resume()
		holder.FullDisk(false)
		w.Within(failover, "the holder is interrupted", func() bool { return !holder.Holds("g1") })
		w.Settle()
	})
}

// A holder fails while a distant witness hangs. When the witness returns, the successor's lease expires before a new session
// with the witness has started. As after any other loss of quorum, the successor then has to wait for one lease.
func TestDistantWitnessReturnsTooLate(t *testing.T) {
	need.Time(t)
	const latency = 45 * time.Millisecond
	failDuringTheHang := func(w *World, offset time.Duration) {
		holder, witness := w.Host("a"), w.Host("c")
		useFastProfileWithDistantWitness(w, holder, witness, latency)
		w.Sleep(3*state.LAN.Lease + offset)
		witness.Halt()
		w.Sleep(state.Fast.Lease * 3 / 2)
		holder.PowerOff()
		w.Sleep(state.Fast.Lease / 2)
		witness.Continue()
	}
	const roundTrip = 2 * latency
	limit := state.Fast.Lease + state.Fast.Renew + 5*roundTrip + handoverTime
	for offset := time.Duration(0); offset < state.Fast.Renew; offset += state.Fast.Renew / 5 {
		t.Run(fmt.Sprint("accepted after ", offset), func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				failDuringTheHang(w, offset)
				w.HeldWithin(limit)
			})
		})
	}
	t.Run("more is reported", func(t *testing.T) {
		Play(t, pairWithWitness, func(w *World) {
			failDuringTheHang(w, 0)
			w.setBlackout()
			w.Sleep(2 * state.Fast.Lease)
			w.expectReport("has been down for", limit-2*state.Fast.Lease+checkInterval)
		})
	})
}

// A holder whose disk is full misses a change of the voters, and its link to one of the remaining voters is cut. The holder
// learns of the change only from the responses to its next renewal, which still succeeds. The failover therefore ends up to
// a renewal interval later than after any other fault.
func TestHolderMissesAChangeOfTheVoters(t *testing.T) {
	need.Time(t)
	demoteBesideTheHolder := func(w *World, offset time.Duration) (holder *Host) {
		leader, holder, _ := roles(w)
		others := w.Hosts(leader, holder)
		for _, h := range w.hosts {
			mustCall(leader, api.RoleRequest{Node: h.Name, Role: "voter"}) // Otherwise a second demotion would follow.
		}
		holder.FullDisk(true)
		w.token(leader)
		w.Within(settleTimeout, "the disk has failed", func() bool { return warns(holder, condition.DiskFailed, "") })
		w.CutDirection([]*Host{holder}, others[:1])
		w.stays("g1", holder, state.LAN.Lease+offset)
		mustCall(leader, api.RoleRequest{Node: others[1].Name, Role: "learner"})
		return holder
	}
	limit := state.LAN.Lease + state.LAN.Renew + 2*handoverTime
	for offset := time.Duration(0); offset < state.LAN.Renew; offset += state.LAN.Renew / 5 {
		t.Run(fmt.Sprint("accepted after ", offset), func(t *testing.T) {
			Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
				holder := demoteBesideTheHolder(w, offset)
				w.awaitTakeover("g1", holder, limit)
			})
		})
	}
	t.Run("more is reported", func(t *testing.T) {
		Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
			demoteBesideTheHolder(w, 0)
			w.setBlackout()
			w.Sleep(state.LAN.Lease)
			w.expectReport("has been down for", state.LAN.Lease/2)
		})
	})
}

// During a restart-hold, the voters grant the holder an extended lease. If the link to one voter is then cut and the group
// moves, that voter misses the release and keeps its grant. A new holder whose quorum needs that voter has to wait until the
// hold ends.
func TestVoterMissesAReleaseDuringRestartHold(t *testing.T) {
	const hold = 5 * time.Second
	moveAcrossACut := func(w *World) (holdEndsAt time.Time) {
		leader, holder, _ := roles(w)
		holdEndsAt = time.Now().Add(hold)
		restartHold(w, holder, hold)
		w.Sleep(state.LAN.Renew)
		w.CutDirection([]*Host{holder}, []*Host{leader})
		w.inBackground(func() { try(leader, api.MoveRequest{Group: "g1", Node: leader.Name}) })
		w.Within(time.Second, "g1 goes down", func() bool { return w.Holder("g1") == nil })
		return holdEndsAt
	}
	t.Run("the rest of the hold is accepted", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			holdEndsAt := moveAcrossACut(w)
			w.HeldWithin(time.Until(holdEndsAt) + state.LAN.Renew)
		})
	})
	t.Run("more is reported", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			holdEndsAt := moveAcrossACut(w)
			w.setBlackout()
			w.Sleep(time.Until(holdEndsAt))
			w.expectReport("has been down for", 2*state.LAN.Renew)
		})
	})
}

// One voter has missed a release during a restart-hold, but the new holder has a quorum without that voter. The exception
// applies only when the new holder loses that quorum.
func TestMissedReleaseOutsideTheQuorum(t *testing.T) {
	const hold = 10 * time.Second
	setup := Setup{Hosts: 4, Groups: 1}
	moveAcrossACut := func(w *World) (holder, informed *Host, holdEndsAt time.Time) {
		holder, former := w.Leader(), w.learner()
		followers := w.Hosts(holder, former)
		w.Move("g1", former)
		holdEndsAt = time.Now().Add(hold)
		restartHold(w, former, hold)
		w.Sleep(state.LAN.Renew)
		w.CutDirection([]*Host{former}, followers[1:])
		w.Sleep(2 * state.LAN.Lease)
		w.Move("g1", holder)
		return holder, followers[0], holdEndsAt
	}
	t.Run("downtime after the move is reported", func(t *testing.T) {
		Play(t, setup, func(w *World) {
			moveAcrossACut(w)
			w.setBlackout()
			w.expectReport("has been down for", state.LAN.Lease)
		})
	})
	t.Run("an interruption without that quorum is accepted", func(t *testing.T) {
		Play(t, setup, func(w *World) {
			holder, informed, holdEndsAt := moveAcrossACut(w)
			w.Sleep(2 * state.LAN.Lease)
			w.CutDirection([]*Host{holder}, []*Host{informed})
			w.Within(state.LAN.Lease, "the new holder stops serving g1", func() bool { return !holder.Holds("g1") })
			w.HeldWithin(time.Until(holdEndsAt) + state.LAN.Renew)
		})
	})
}

// A host in a restart-hold is cut off from a voter, but has no grant from that voter. The voter cannot miss a release, so
// the availability check must still report downtime.
func TestCutDuringRestartHoldWithoutAGrant(t *testing.T) {
	const hold = 30 * time.Second
	expectNoException := func(w *World, holder, other *Host) {
		w.Sleep(2 * state.LAN.Lease)
		w.CutPath(holder, other)
		w.Sleep(4 * state.LAN.Lease)
		w.setBlackout()
		w.expectReport("10.0.1.1", 2*handoverTime)
	}
	t.Run("the host is only next in line", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			leader, holder, _ := roles(w)
			w.Sleep(placementTime)
			successor := w.Host(leader.Node().RunningMember().View().Assignments["g1"].Next[0])
			restartHold(w, successor, hold)
			expectNoException(w, holder, successor)
		})
	})
	t.Run("the host has released the group before the cut", func(t *testing.T) {
		Play(t, threeHosts, func(w *World) {
			_, former, holder := roles(w)
			restartHold(w, former, hold)
			w.Sleep(state.LAN.Lease)
			w.Move("g1", holder)
			expectNoException(w, holder, former)
		})
	})
}

// A voter's machine is paused soon after it has booted, and the voter learns only afterwards that it must wait for a
// restart-hold. The wait counts from the boot by the voter's clock, which has stood still during the pause.
func TestPauseBeforeTheStartupWaitIsKnown(t *testing.T) {
	const hold, pause = 10 * time.Second, 3 * time.Second
	Play(t, threeHosts, func(w *World) {
		_, holder, voter := roles(w)
		voter.PowerOff()
		reconnect := w.Isolate(voter)
		voter.Start()
		wait := promise.Timing{Margin: state.LAN.Margin}.PromiseDuration(hold)
		waitEndsAt := time.Now().Add(pause + wait)
		w.Sleep(state.LAN.Renew)
		voter.Pause()
		w.Sleep(pause)
		voter.Resume()
		restartHold(w, holder, hold)
		reconnect()

		w.Sleep(time.Until(waitEndsAt) - statusInterval)
		if voter.Node().RunningMember().Lease.Status().PastStartupWait {
			w.Fail("%s has not waited for the restart-hold", voter.Name)
		}
		w.expectExceptionIsAboutToEnd(voter)
	})
}
