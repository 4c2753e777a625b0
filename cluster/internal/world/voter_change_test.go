package world

import (
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// electionTime limits the time in which the voters elect a leader if the first candidates fail.
const electionTime = 8 * time.Second

// awaitLog returns at most 3 ms after any host has logged text.
func (w *World) awaitLog(text string) {
	before := strings.Count(w.journal.String(), text)
	w.Within(3*time.Second, "a host logs "+text, func() bool { return strings.Count(w.journal.String(), text) > before })
}

// awaitNextConfiguration returns at most 3 ms after a host has stored another configuration in its log.
func (w *World) awaitNextConfiguration(h *Host) {
	node := h.Node().RunningMember().Raft
	before := node.NewestConfig()
	w.Within(3*time.Second, h.Name+" stores a configuration", func() bool { return node.NewestConfig() > before })
}

// promote asks the leader to promote a learner, and returns when the leader begins to. The leader then demotes another
// voter.
func (w *World) promote(learner *Host) {
	leader := w.Leader()
	w.inBackground(func() { try(leader, api.RoleRequest{Node: learner.Name, Role: "voter"}) })
	w.awaitLog("promoting a learner to voter")
}

// The leader dies when the other voters know of a promotion and need the learner's vote, but the learner does not know.
func TestLeaderDiesDuringPromotion(t *testing.T) {
	need.Time(t)
	const latency = 10 * time.Millisecond
	for after := 5 * latency / 2; after < 5*latency; after += latency {
		Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
			w.judgeOnlySafety()
			learner, leader := w.learner(), w.Leader()
			w.delayBothWays(w.Hosts(learner), []*Host{learner}, latency)
			w.promote(learner)
			w.Sleep(after)
			leader.PowerOff()
			w.Within(electionTime, "another host leads", func() bool { return w.Leader() != nil })
			w.HeldWithin(time.Second)
		})
	}
}

// A leader appends a promotion, but is partitioned before any other voter receives the entry. The node later catches up from a
// snapshot, which leaves the uncommitted promotion in its log. That stale entry must not keep the node from granting leases.
func TestSnapshotSupersedesALostPromotion(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1, LogBytes: 1 << 10}, func(w *World) {
		learner, former := w.learner(), w.Leader()
		holder := w.Hosts(former, learner)[0]
		w.Move("g1", holder)
		w.Sleep(placementTime)
		raft := former.Node().RunningMember().Raft
		committed := raft.NewestConfig()
		w.Delay([]*Host{former}, w.Hosts(former), 10*time.Millisecond)
		w.promote(learner)
		repair := w.Partition([]*Host{former, learner}, w.Hosts(former, learner))
		w.Within(time.Second, "the leader appends the promotion", func() bool { return raft.NewestConfig() > committed })

		leader := w.awaitLeader(former)
		mustCall(leader, api.RoleRequest{Node: learner.Name, Role: "learner"})
		g := groupsOf(w.setup)[0]
		for range 50 { // The other nodes compact their logs.
			g.Priority++
			w.apply(leader, g)
		}
		crashAndRestart(leader) // This ends the append from before the compaction, which would replace the entry.
		w.awaitLeader(former)
		repair()
		w.Rejoined()
		w.SameState()

		w.Hosts(former, learner, holder)[0].PowerOff()
		w.stays("g1", holder, 3*time.Second)
	})
}

// The leader reaches only the voter that it is demoting, and then dies. If that node had the newest log and no vote, no
// leader could be elected.
func TestLeaderDiesDuringDemotion(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner, leader := w.learner(), w.Leader()
		stays := w.Hosts(leader, learner)[0] // the voter with the last name is demoted
		w.Move("g1", stays)
		w.promote(learner)
		w.Sleep(state.LAN.Lease - 150*time.Millisecond) // the demotion follows one lease after the promotion
		w.CutPath(leader, stays)
		w.CutPath(leader, learner)
		w.awaitNextConfiguration(leader)
		w.Sleep(20 * time.Millisecond)
		leader.PowerOff()
		w.stays("g1", stays, electionTime)
		if w.Leader() == nil {
			w.Fail("there is no leader")
		}
	})
}

// The leader is killed when it alone has the newest voter configuration, so no other node can be elected. It restarts.
func TestOnlyTheLeaderHasTheNewestVoters(t *testing.T) {
	need.Time(t)
	for seed := range uint64(5) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed + 1}, func(w *World) {
			w.judgeOnlySafety()
			leader, removed, remaining := roles(w)
			repair := w.BlockTCP(remaining)
			try(leader, api.RemoveRequest{Node: removed.Name, Force: true})
			leader.Kill()
			repair()
			w.Sleep(time.Second)
			leader.Start()
			w.HeldWithin(3 * time.Second)
		})
	}
}

// The leader dies when it alone has the removal of the witness. The other host then elects the witness, whose log is longer
// than its own. The former leader has to accept that witness, although its own configuration no longer has it.
func TestWitnessLeadsAfterItsRemovalIsLost(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		leader, witness := w.awaitLeader(), w.Host("c")
		other := w.Hosts(leader, witness)[0]
		// With this role, the witness does not hand leadership to a host by itself.
		mustCall(leader, api.RoleRequest{Node: witness.Name, Role: "voter"})
		w.Sleep(voterChangeTime)
		repair := w.CutPath(leader, other)
		w.inBackground(func() { try(leader, api.RemoveRequest{Node: witness.Name, Force: true}) })
		w.awaitNextConfiguration(leader)
		w.Sleep(20 * time.Millisecond)
		leader.PowerOff()
		witness.PowerOff()
		witness.Start()
		crashAndRestart(other)
		repair()
		w.Within(electionTime, "the witness leads", func() bool { return w.Leader() == witness })

		leader.Start()
		w.Within(settleTimeout, "the witness is removed", func() bool { return len(w.statusAt(leader).Nodes) == 2 })
		w.Settle()
	})
}

// A learner that the leader cannot connect to does not keep another one from replacing a dead voter.
func TestUnreachableLearnerIsPassedOver(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader := w.awaitLeader()
		mustCall(leader, api.VotersRequest{Limit: new(3), ReplaceAfter: new(time.Second)})
		w.Sleep(3 * time.Second) // the learners report that they know the voters
		hosts := map[string][]*Host{}
		for _, h := range w.Hosts(leader) {
			hosts[role(leader, h)] = append(hosts[role(leader, h)], h)
		}
		w.BlockTCP(hosts["learner"][0])
		hosts["voter"][0].PowerOff()
		w.Within(30*time.Second, "the other learner votes", func() bool {
			return role(leader, hosts["learner"][1]) == "voter"
		})
	})
}

// A learner whose disk is full cannot follow the log, so its state lacks a host that joins afterwards. The learner keeps its
// group when that host becomes one of two voters.
func TestLaggingHolderReachesANewVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, joining := roles(w)
		mustCall(holder, api.RoleRequest{Node: holder.Name, Role: "learner"})
		mustCall(joining, api.LeaveRequest{})
		w.stays("g1", holder, 5*time.Second)
		holder.FullDisk(true)
		w.joinWith(joining, w.token(leader))
		w.Within(settleTimeout, joining.Name+" votes", func() bool { return role(leader, joining) == "voter" })
		w.stays("g1", holder, 5*time.Second)
	})
}

// A firewall lets only TCP in on a joining host. With a vote, that host would cost the only other one its quorum.
func TestHostThatReceivesNoDatagramsJoins(t *testing.T) {
	for _, setup := range []Setup{{Hosts: 2, Groups: 1}, {Hosts: 2, Groups: 1, Witness: true}} {
		Play(t, setup, func(w *World) {
			first, joining := w.Host("a"), w.Host("b")
			mustCall(joining, api.LeaveRequest{})
			repair := w.BlockUDP(joining)
			w.Sleep(voterChangeTime)
			_, err := callWithin(joinTimeout, joining, api.JoinRequest{Token: w.token(first)})
			if err == nil || !strings.Contains(err.Error(), "UDP port") {
				w.Fail("the join does not name the cause: %v", err)
			}
			w.stays("g1", first, time.Second)
			repair()
			w.Within(settleTimeout, "the new host votes", func() bool { return role(first, joining) != "learner" })
		})
	}
}

// A voter that receives no datagrams is the first to be demoted, and no other voter is demoted if the quorum would then need it.
func TestVoterThatReceivesNoDatagramsDoesNotCount(t *testing.T) {
	for _, hosts := range []int{3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			leader := w.awaitLeader()
			w.Move("g1", leader)
			followers := w.Hosts(leader)
			deaf, healthy := followers[:hosts/2], followers[hosts/2:]
			for _, h := range deaf {
				w.BlockUDP(h)
			}
			w.Sleep(voterChangeTime)
			try(leader, api.RoleRequest{Node: healthy[0].Name, Role: "learner"})
			w.stays("g1", leader, time.Second)
			mustCall(leader, api.VotersRequest{Limit: new(1)})
			w.stays("g1", leader, 5*time.Second)
		})
	}
}

// Removing a voter that receives no datagrams restores the quorum of a pair, although neither host has a lease.
func TestRemovalOfVoterThatReceivesNoDatagrams(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		leader := w.awaitLeader()
		deaf := w.Hosts(leader)[0]
		w.BlockUDP(deaf)
		w.Sleep(voterChangeTime)
		mustCall(leader, api.RemoveRequest{Node: deaf.Name, Force: true})
		w.HeldWithin(3 * time.Second)
	})
}

// A holder relies on the grants of the former voters until the new ones respond. A voter that has just rebooted must not
// cut that short.
func TestPromotionRightAfterAVoterHasRebooted(t *testing.T) {
	need.Time(t)
	for seed := range uint64(4) {
		Play(t, Setup{Hosts: 4, Groups: 1, Seed: seed}, func(w *World) {
			leader := w.awaitLeader()
			learner := w.learner()
			w.Move("g1", leader)
			w.Delay([]*Host{learner}, []*Host{leader}, 5*time.Millisecond)
			w.Sleep(5*time.Second + time.Duration(seed)*50*time.Millisecond)

			rebooted := w.Hosts(leader, learner)[0]
			incarnation := func() string { return leader.Node().RunningMember().View().Nodes[rebooted.Name].Incarnation }
			before := incarnation()
			rebooted.PowerOff()
			rebooted.Start()
			w.Within(settleTimeout, "the leader knows of the reboot", func() bool { return incarnation() != before })
			mustCall(leader, api.RoleRequest{Node: learner.Name, Role: "voter"})
			w.stays("g1", leader, 5*time.Second)
		})
	}
}

// The same goes for a voter whose session has expired during a partition.
func TestPromotionRightAfterAVoterWasCutOff(t *testing.T) {
	need.Time(t)
	for seed := range uint64(4) {
		Play(t, Setup{Hosts: 4, Groups: 1, Seed: seed}, func(w *World) {
			leader := w.awaitLeader()
			learner := w.learner()
			w.Move("g1", leader)
			w.Delay([]*Host{learner}, []*Host{leader}, 5*time.Millisecond)
			repair := w.CutPath(leader, w.Hosts(leader, learner)[0])
			w.Sleep(5*time.Second + time.Duration(seed)*50*time.Millisecond)

			repair()
			mustCall(leader, api.RoleRequest{Node: learner.Name, Role: "voter"})
			w.stays("g1", leader, 5*time.Second)
		})
	}
}

// Three of five voters are running, and one of them was down while the other two were promoted. It votes for them anyway.
func TestVoterThatMissedPromotionsHelpsToElectALeader(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		setVoters := func(limit int) {
			mustCall(w.Leader(), api.VotersRequest{Limit: &limit, ReplaceAfter: new(time.Hour)})
			w.Sleep(10 * time.Second)
		}
		setVoters(3)
		leader := w.Leader()
		voters := slices.DeleteFunc(w.Hosts(leader), func(h *Host) bool { return role(leader, h) != "voter" })
		outdated := voters[0]
		outdated.PowerOff()
		setVoters(5)
		leader.PowerOff()
		voters[1].PowerOff()
		w.Sleep(2 * failoverTime)
		outdated.Start()
		w.Within(recoveryTime+2*failoverTime, "g1 is served again", func() bool { return w.Holder("g1") != nil })
	})
}

// A lease bridges a change of the voters, but a new grant has to wait until slow disks have committed that change.
func TestHandoverDuringAVoterChange(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner, leader := w.learner(), w.Leader()
		holder := w.Hosts(leader, learner)[0]
		w.Move("g1", holder)
		w.Sleep(placementTime)
		holder.SlowDisk(150 * time.Millisecond)
		learner.SlowDisk(150 * time.Millisecond)
		raft := w.Hosts(leader, learner, holder)[0].Node().RunningMember().Raft
		before := raft.NewestConfig()
		w.promote(learner)
		w.Within(placementTime, "two voters have the change", func() bool { return raft.NewestConfig() != before })
		holder.Stop()
		w.HeldWithin(failoverTime)
	})
}

// A single voter commits a promotion by itself, so the holder's first request reaches the new voter before the change does.
// The standby learns of the change later, from its next renewal, and the new voter may grant it the address first. The holder
// keeps serving, wherever the promotion falls between two renewals.
func TestSingleVoterPromotesRemoteWitness(t *testing.T) {
	need.Time(t)
	const latency = 15 * time.Millisecond
	Play(t, pairWithWitness, func(w *World) {
		holder, standby, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.delayBothWays(w.Hosts(witness), []*Host{witness}, latency)
		witness.SlowDisk(5 * time.Millisecond)
		setProfile(w, holder, state.Fast)
		w.Move("g1", holder)
		mustCall(holder, api.RoleRequest{Node: standby.Name, Role: "learner"})

		for offset := time.Duration(0); offset < state.Fast.Renew; offset += state.Fast.Renew / 20 {
			mustCall(holder, api.RoleRequest{Node: witness.Name, Role: "learner"})
			w.stays("g1", holder, 2*time.Second+offset)
			repair := w.BlockTCP(standby)
			w.promote(witness)
			w.stays("g1", holder, state.Fast.Lease*2)
			repair()
			if role(holder, witness) == "learner" {
				w.Fail("the witness has not been promoted")
			}
		}
	})
}

// The voters stop granting leases during every change of the configuration, even one that only adds or removes a learner. With
// a remote voter and the profile `fast`, the holder's lease outlasts that pause only if the change does not queue behind other
// entries. The holder keeps serving, wherever a change falls between two renewals.
func TestMembershipChangesWithARemoteVoter(t *testing.T) {
	need.Time(t)
	const latency = 15 * time.Millisecond
	for _, isLeaderRemote := range []bool{true, false} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, holder, changed := roles(w)
			remote := holder
			if isLeaderRemote {
				remote = leader
			}
			w.delayBothWays(w.Hosts(remote), []*Host{remote}, latency)
			holder.SlowDisk(10 * time.Millisecond)
			setProfile(w, holder, state.Fast)

			toLearner := func() { mustCall(holder, api.RoleRequest{Node: changed.Name, Role: "learner"}) }
			toVoter := func() { mustCall(holder, api.RoleRequest{Node: changed.Name, Role: "voter"}) }
			leave := func() { mustCall(changed, api.LeaveRequest{}) }
			remove := func() { mustCall(holder, api.RemoveRequest{Node: changed.Name, Force: true}) }
			join := func() { w.joinWith(changed, w.token(holder)) }
			for offset := time.Duration(0); offset < state.Fast.Renew; offset += state.Fast.Renew / 10 {
				for _, change := range []func(){toLearner, toVoter, remove, join, toLearner, leave, join} {
					w.stays("g1", holder, 2*time.Second+offset)
					change()
				}
			}
		})
	}
}

// useFastProfileWithDistantWitness sets up a cluster whose lease is short compared with the round trip to its witness.
// latency is the one-way delay to and from the witness. Afterwards, holder serves g1.
func useFastProfileWithDistantWitness(w *World, holder, witness *Host, latency time.Duration) {
	w.delayBothWays(w.Hosts(witness), []*Host{witness}, latency)
	setProfile(w, holder, state.Fast)
	w.Move("g1", holder)
}

// If a round trip to a quorum takes more than an eighth of a lease, the holder's fence can close during a change of the voters,
// especially if the holder's system time runs fast. The same host serves again as soon as a renewal succeeds.
func TestMembershipChangeWithADistantWitness(t *testing.T) {
	need.Time(t)
	const latency = 30 * time.Millisecond
	Play(t, pairWithWitness, func(w *World) {
		holder, standby, witness := w.Host("a"), w.Host("b"), w.Host("c")
		holder.SetClockRates(1, 1.1)
		useFastProfileWithDistantWitness(w, holder, witness, latency)

		for offset := time.Duration(0); offset < state.Fast.Renew; offset += state.Fast.Renew / 20 {
			for _, role := range []string{"learner", "voter"} {
				w.stays("g1", holder, 2*time.Second+offset)
				mustCall(holder, api.RoleRequest{Node: standby.Name, Role: role})
				for end := time.Now().Add(2 * time.Second); time.Now().Before(end); w.Sleep(time.Millisecond) {
					w.Within(2*latency, "the holder serves again", func() bool { return holder.Holds("g1") })
				}
			}
		}
	})
}
