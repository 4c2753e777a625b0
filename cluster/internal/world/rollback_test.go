package world

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/need"
)

// expireSession partitions a holder from one voter for long enough that the voter ends the holder's session.
func expireSession(w *World, holder, voter *Host) {
	repair := w.CutPath(holder, voter)
	w.Sleep(time.Second)
	repair()
	w.Sleep(time.Second)
}

// A voter ends the holder's session, and is then reinstalled. The holder must get a new grant from it, because it needs
// that grant when it is partitioned from the other voter.
func TestReinstalledVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, voter := roles(w)
		expireSession(w, holder, voter)
		w.Reinstall(voter, w.Hosts(voter)[0])
		w.Sleep(15 * time.Second) // until it votes
		w.CutPath(holder, leader)
		w.Sleep(2 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// The same applies if the voter's disk is rolled back. It has lost votes and log entries too, so it rejoins.
func TestRolledBackVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, voter := roles(w)
		backup := voter.Snapshot()
		expireSession(w, holder, voter)
		voter.RollBack(backup)
		w.Sleep(10 * time.Second) // until it has caught up and votes again
		w.CutPath(holder, leader)
		w.Sleep(2 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// outdatedBackup returns a backup of a host that lacks two committed moves, of g1 to the leader and back.
func outdatedBackup(w *World, h *Host) Snapshot {
	backup := h.Snapshot()
	holder := w.Holder("g1")
	w.Move("g1", w.Leader())
	w.Move("g1", holder)
	w.Sleep(2 * time.Second) // until the peers know that the host has stored the moves
	return backup
}

// A voter learns of its rollback from the leader, and cannot reach the holder, whose response it needs too. Soon after that
// link is repaired, the cluster must tolerate a failure again, wherever the repair falls between two queries.
func TestRolledBackVoterRejoinsSoonAfterAPartition(t *testing.T) {
	for _, cutFor := range []time.Duration{4 * time.Second, 6 * time.Second, 9 * time.Second} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, holder, voter := roles(w)
			backup := outdatedBackup(w, voter)

			repair := w.CutPath(voter, holder)
			voter.RollBack(backup)
			w.Sleep(cutFor)
			repair()
			w.Sleep(time.Second)
			leader.PowerOff()
			w.stays("g1", holder, 5*time.Second)
		})
	}
}

// A voter recovers from a rollback. Later it loses its lease, falls behind, and asks its peers whether it was removed. Their
// responses mention the old rollback again, which must not stop the voter from granting leases.
func TestRecoveryFromARollbackLasts(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, voter := roles(w)
		backup := outdatedBackup(w, voter)
		voter.RollBack(backup)
		w.Sleep(10 * time.Second) // until it has caught up

		reconnect := w.Isolate(voter)
		w.Sleep(10 * time.Second) // until its failure is committed and its connections have timed out

		w.BlockNewConnections(voter) // The voter can ask its peers, but no leader can send it the log.
		unblockUDP := w.BlockUDP(voter)
		reconnect()
		w.Sleep(10 * time.Second) // until the voter has asked
		unblockUDP()
		w.Sleep(time.Second)
		leader.PowerOff()
		w.stays("g1", holder, 5*time.Second)
	})
}

// One voter is lost for good, and another is rolled back. The latter waits for the lost voter until an operator removes
// it. If there is no leader any more, that takes a recovery.
//
// A leader that does not crash may still step down, depending on the timing of its heartbeats. Several seeds cover both outcomes.
func TestOneVoterLostAndOneRolledBack(t *testing.T) {
	for seed, leaderCrashes := range []bool{true, false, false, false, false} {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: uint64(seed)}, func(w *World) {
			w.judgeOnlySafety()
			leader, rolledBack, lost := roles(w)
			backup := rolledBack.Snapshot()
			w.Move("g1", leader)
			w.Sleep(2 * time.Second)
			lost.PowerOff()
			rolledBack.RollBack(backup)
			w.Within(5*time.Second, rolledBack.Name+" says what it is waiting for", func() bool {
				return warns(rolledBack, condition.NoQuorum, "waiting for the voters that are down")
			})
			if leaderCrashes {
				crashAndRestart(leader)
			}
			w.Sleep(5 * time.Second) // until a leader without a quorum has stepped down
			if w.Leader() != nil {
				mustCall(leader, api.RemoveRequest{Node: lost.Name, Force: true})
			} else {
				mustCall(leader, api.RecoverRequest{Yes: true, Lost: []string{lost.Name}, DownFor: time.Minute})
			}
			w.Settle()
		})
	}
}

// Two of three voters are rolled back at once, as after a failure of the hypervisor that both run on.
func TestTwoOfThreeVotersRolledBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, b, c := roles(w)
		backupB, backupC := b.Snapshot(), c.Snapshot()
		w.Move("g1", leader)
		w.Sleep(2 * time.Second)
		b.RollBack(backupB)
		c.RollBack(backupC)
		w.HeldWithin(5 * time.Second)
		w.Sleep(30 * time.Second) // until they have rejoined and vote
		leader.PowerOff()
		w.HeldWithin(failoverTime)
	})
}

// All voters are rolled back, and only a learner has the whole log. The cluster can be recovered from the learner.
func TestAllVotersRolledBack(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		learner := w.learner()
		backups := map[*Host]Snapshot{}
		for _, h := range w.Hosts(learner) {
			backups[h] = h.Snapshot()
		}
		w.Move("g1", learner)
		w.Sleep(2 * time.Second)
		for h, backup := range backups {
			h.RollBack(backup)
		}
		w.Sleep(10 * time.Second)
		mustCall(learner, api.RecoverRequest{Yes: true, DownFor: time.Minute})
		w.Settle()
	})
}

// With two voters, every commit needs both, including the one that replaces a voter that has lost data.
func TestOneOfTwoVotersRolledBack(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		backup := b.Snapshot()
		w.Move("g1", a)
		w.Move("g1", b)
		w.Sleep(2 * time.Second)
		b.RollBack(backup)
		w.Sleep(30 * time.Second)
		w.Settle()
		crashAndRestart(a)
		w.Settle()
	})
}

// The leader of two voters is rolled back, and loses an entry that it could not replicate. Nobody can tell any more that
// the entry was never committed, so the operator has to recover the cluster. Status says so.
func TestOneOfTwoVotersLosesTheOnlyCopyOfAnEntry(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader := w.Leader()
		follower := w.Hosts(leader)[0]
		backup := leader.Snapshot()
		w.Move("g1", leader)
		w.Move("g1", follower)
		repair := w.BlockTCP(follower)
		try(leader, api.PauseRequest{On: true})
		leader.RollBack(backup)
		repair()
		w.Within(settleTimeout, leader.Name+" names the remedy", func() bool {
			return warns(leader, condition.NoQuorum, "`vipctl recover`")
		})
		w.Sleep(recoveryTime)
		if w.Leader() != nil {
			w.Fail("a leader was elected without the lost entry")
		}
		mustCall(follower, api.RecoverRequest{Yes: true, DownFor: time.Minute})
		rejoinAsAdvised(w, follower, leader)
		w.Settle()
		w.SameState()
	})
}

// The only voter is rolled back to a time when its peer voted too. Both daemons restart, so neither remembers what the
// disk once had. The peer's log still proves the rollback.
func TestRollbackOfTheOnlyVoterIsNoticedAfterRestarts(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		voter := w.Leader()
		learner := w.Hosts(voter)[0]
		backup := voter.Snapshot()
		mustCall(voter, api.RoleRequest{Node: learner.Name, Role: "learner"})
		w.Sleep(5 * time.Second)
		learner.Stop()
		voter.RollBack(backup)
		learner.Start()
		w.Within(settleTimeout, voter.Name+" names the cause", func() bool { return warns(voter, condition.NoQuorum, "rolled back") })
		mustCall(learner, api.RecoverRequest{Yes: true, DownFor: time.Minute})
		rejoinAsAdvised(w, learner, voter)
	})
}

// A voter is rolled back to before it granted a long lease. Two of the other voters never granted that lease, so the
// holder's quorum depends on the voter that has forgotten it.
func TestRolledBackVoterHonorsLongLease(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		others := w.Hosts(holder)
		partitioned, connected := others[:2], others[2:]
		w.Partition([]*Host{holder}, partitioned)
		w.Within(10*time.Second, "a well-connected host leads", func() bool { return slices.Contains(connected, w.Leader()) })
		w.Sleep(time.Second)
		voter := connected[0]
		if voter == w.Leader() {
			voter = connected[1]
		}
		backup := voter.Snapshot()
		restartHold(w, holder, 6*time.Second)
		holder.Halt()
		voter.RollBack(backup)
		w.Sleep(6 * time.Second)
	})
}

// A voter forgets its vote in a rollback while the leader is partitioned, and the previous leader returns. The two could
// elect a second leader for the same term. In the end all logs must agree.
func TestForgottenVote(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		first, _, _ := roles(w)
		backups := map[*Host]Snapshot{}
		for _, h := range w.Hosts(first) {
			backups[h] = h.Snapshot()
		}
		first.PowerOff()
		second := w.awaitLeader(first)
		voter := w.Hosts(first, second)[0]
		w.Move("g1", second)
		w.Move("g2", second)
		w.Sleep(time.Second)

		repair := w.Isolate(second)
		voter.RollBack(backups[voter])
		first.Start()
		w.Sleep(4 * time.Second)
		repair()
		w.Rejoined()
		w.Move("g1", w.Leader())
		w.Sleep(30 * time.Second) // a node whose log has diverged notices that and rejoins
		w.Rejoined()
		for _, h := range w.Hosts() {
			w.Move("g1", h)
		}
		w.SameState()
	})
}

// powerOffAndDemote demotes a voter without its knowledge. The result is a backup of the leader from before the demotion.
func powerOffAndDemote(w *World, leader, voter *Host) Snapshot {
	backup := leader.Snapshot()
	voter.PowerOff()
	mustCall(leader, api.RoleRequest{Node: voter.Name, Role: "learner"})
	w.Sleep(5 * time.Second)
	return backup
}

// rollBackPastADemotion rolls the leader of three voters back to before a demotion that the demoted node has missed, so these
// two are a quorum of the voters that they know. The result is the only node that still has the demotion. That node has
// restarted and remembers nothing about the leader's disk, but has told the others that the demotion is committed.
func rollBackPastADemotion(w *World) (upToDate *Host) {
	leader, upToDate, demoted := roles(w)
	backup := powerOffAndDemote(w, leader, demoted)

	// The new process learns of the commit from its query at startup, but receives no report about the leader's disk.
	upToDate.Kill()
	unblock := w.BlockUDP(upToDate)
	upToDate.Start()
	w.Sleep(10 * time.Millisecond)
	leader.RollBack(backup)
	unblock()
	demoted.Start()
	w.Sleep(500 * time.Millisecond) // until the queries at startup are done
	return upToDate
}

// After a rollback that no node has noticed, two of three nodes lack a committed demotion. They wait for the node that has it.
func TestRollbackKeepsWhatAPeerKnowsToBeCommitted(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		repair := w.Isolate(rollBackPastADemotion(w))
		w.Sleep(10 * time.Second)
		if elected := w.Leader(); elected != nil {
			w.Fail("%s was elected without the committed demotion", elected.Name)
		}
		repair()
		w.Settle()
		w.SameState()
	})
}

// After a rollback, only one of three nodes has a committed demotion, and that node is lost for good. `vipctl recover` must
// not claim that the other two can elect a leader.
func TestRecoverWhenOnlyALostNodeHasACommittedEntry(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		survivor := w.Leader()
		lost := rollBackPastADemotion(w)
		lost.PowerOff()
		w.Sleep(10 * time.Second)
		mustCall(survivor, api.RecoverRequest{Yes: true, Lost: []string{lost.Name}, DownFor: time.Minute})
		w.Settle()
	})
}

// After a rollback, only one of three nodes has a committed demotion, and that node cannot be queried. The other two elect a
// leader, so the demotion is lost. They still learn of it from the responses to their lease renewals, and then wait for voters
// that their log never names. storage/README.md has the remedy.
func TestRestartsRepairALostChangeOfTheVoters(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, upToDate, demoted := roles(w)
		backup := powerOffAndDemote(w, leader, demoted)

		repair := w.BlockTCP(upToDate)
		leader.RollBack(backup)
		demoted.Start()
		w.Sleep(15 * time.Second)
		repair()
		w.Sleep(30 * time.Second)
		if holder := w.Holder("g1"); holder != nil {
			w.Fail("%s serves the group, so this scenario no longer needs the remedy", holder.Name)
		}

		w.restartWithoutSavedGrants()
		w.Settle()
	})
}

// The same can happen in a random schedule, if the other nodes restart around the rollback and so cannot notice it. The
// schedule's operator must then apply the remedy.
func TestOperatorRepairsALostChangeOfTheVoters(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, upToDate, demoted := roles(w)
		backup := powerOffAndDemote(w, leader, demoted)

		leader.PowerOff()
		crashAndRestart(upToDate)
		w.Sleep(time.Second)
		upToDate.Halt()
		leader.RollBack(backup)
		demoted.Start()
		w.awaitLeader()
		upToDate.Continue()
		w.Sleep(2 * recoveryTime)
		w.expectNoHolder("g1", "the nodes disagree about the voters")

		if w.recoverFromSchedule(newOperator(w, false)) {
			w.Fail("the simulator has not noticed the lost change")
		}
	})
}

// If a node that has not restarted could have noticed the rollback, a random schedule does not accept a lost change.
func TestLostChangeOfTheVotersNeedsRestartedPeers(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, upToDate, demoted := roles(w)
		backup := powerOffAndDemote(w, leader, demoted)

		w.BlockTCP(upToDate)
		leader.RollBack(backup)
		demoted.Start()
		w.awaitLeader(upToDate)
		w.Sleep(time.Second)
		if w.isVoterChangeLost() {
			w.Fail("the change counts as lost, although %s remembers the change", upToDate.Name)
		}
		w.judgeOnlySafety()
	})
}

// A voter is rolled back to before two promotions, and reaches only a voter that has missed both. The two are a quorum
// of the configuration that they know, but must not take the group from its holder.
func TestRollbackPastTwoVoterChanges(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		holder, repair := rollBackPastTwoVoterChanges(w)
		w.Sleep(30 * time.Second)
		if !holder.Holds("g1") {
			w.Fail("%s has lost the group, although it reaches a quorum", holder.Name)
		}
		repair()
		w.Settle()
		w.SameState()
	})
}

// backupAsOnlyVoter returns a backup from a time when the leader was the only voter. Afterwards all hosts vote again.
func backupAsOnlyVoter(w *World, leader *Host) Snapshot {
	setRoles := func(role string) {
		for _, h := range w.Hosts(leader) {
			mustCall(leader, api.RoleRequest{Node: h.Name, Role: role})
		}
		w.Sleep(5 * time.Second)
	}
	setRoles("learner")
	backup := leader.Snapshot()
	setRoles("voter")
	return backup
}

// The leader is rolled back to a time when it was the only voter, so it needs no other vote to be elected. It must neither
// serve beside the holder nor replace the newer log of the others.
func TestRollbackToBeingTheOnlyVoter(t *testing.T) {
	need.Time(t)
	for seed := range uint64(6) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			leader := w.awaitLeader()
			others := w.Hosts(leader)
			w.Move("g1", leader)
			backup := backupAsOnlyVoter(w, leader)
			w.Move("g1", others[0])
			mustCall(leader, api.DrainRequest{Node: others[1].Name, On: true})

			switch seed % 3 {
			case 0:
				leader.RollBack(backup)
				w.stays("g1", others[0], 30*time.Second)
			case 1: // The first query fails.
				repair := w.BlockTCP(leader)
				leader.RollBack(backup)
				w.stays("g1", others[0], 700*time.Millisecond)
				repair()
				w.stays("g1", others[0], 30*time.Second)
			case 2: // The others have forgotten what the leader reported about its disk.
				leader.PowerOff()
				crashAndRestart(others...)
				leader.RollBack(backup)
				w.Sleep(30 * time.Second)
			}
			w.Rejoined()
			w.SameState()
			if !nodeStatus(leader, others[1]).Drained {
				w.Fail("an acknowledged command was lost")
			}
		})
	}
}

// After a rollback, a node that takes itself for the only voter does not know which voters must respond to its query at
// startup. So it must not elect a peer either, because that peer may lack what the node has committed with a third voter.
func TestFormerOnlyVoterElectsNoLaggingPeer(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, upToDate, lagging := roles(w)
		backup := backupAsOnlyVoter(w, leader)
		reconnectLagging := w.Isolate(lagging)
		mustCall(leader, api.PauseRequest{On: true})

		leader.PowerOff()
		upToDate.PowerOff()
		reconnectLagging()
		leader.RollBack(backup)
		w.Sleep(20 * time.Second)
		if elected := w.Leader(); elected != nil {
			w.Fail("%s was elected without an acknowledged command", elected.Name)
		}
	})
}

// One of two voters is rolled back in a partition to a time when it was the only voter, and leads alone. It learns of the
// rollback only at its next start. The remedy that its status names must still restore the service.
func TestRecoverAfterFormerOnlyVoterLedAlone(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		rolledBack := w.Leader()
		backup := backupAsOnlyVoter(w, rolledBack)
		for range 3 { // The peer's term has to stay ahead of the one in which the node leads alone.
			crashAndRestart(w.Hosts()...)
			w.Settle()
		}

		repair := w.Isolate(rolledBack)
		rolledBack.RollBack(backup)
		w.Within(settleTimeout, rolledBack.Name+" serves alone", func() bool { return rolledBack.Holds("g1") })
		w.Sleep(time.Second)
		rolledBack.PowerOff()
		repair()
		newOperator(w, false).finish()
		w.Settle()
		w.SameState()
	})
}

// rollBackPastTwoVoterChanges leaves five hosts partitioned, and both sides with a majority of the voters that they know.
// The holder of g1 is on the side that is right.
func rollBackPastTwoVoterChanges(w *World) (holder *Host, repair func()) {
	leader, holder, _ := roles(w)
	others := w.Hosts(leader, holder)
	lagging, promoted := others[0], others[1:]
	setRoles := func(role string) {
		for _, h := range promoted {
			mustCall(leader, api.RoleRequest{Node: h.Name, Role: role})
		}
	}
	setRoles("learner")
	backup := leader.Snapshot()
	w.Sleep(time.Minute)
	reconnect := w.Isolate(lagging)
	setRoles("voter")
	w.Sleep(5 * time.Second)

	repair = w.Partition([]*Host{leader, lagging}, w.Hosts(leader, lagging))
	reconnect()
	leader.RollBack(backup)
	return holder, repair
}

// A host is reinstalled and joins again. Later its disk is rolled back to a backup from before that. The host says that it
// is no longer the member, and the remedy works.
//
// If the backup has a snapshot of the log, the host starts with a state in which it is the member, and gets a lease.
func TestBackupFromFormerMembership(t *testing.T) {
	for _, logBytes := range []int{0, 1 << 10} {
		playBackupFromFormerMembership(t, Setup{Hosts: 3, Groups: 1, LogBytes: logBytes})
	}
}

func playBackupFromFormerMembership(t *testing.T, setup Setup) {
	Play(t, setup, func(w *World) {
		leader, _, h := roles(w)
		w.Sleep(time.Second)
		backup := h.Snapshot()
		w.Reinstall(h, leader)
		w.Rejoined()
		h.RollBack(backup)
		w.Within(settleTimeout, h.Name+" names the problem", func() bool {
			return warns(h, condition.NodeRemoved, "data directory")
		})
		mustCall(leader, api.RemoveRequest{Node: h.Name})
		w.joinWith(h, w.token(leader))
		w.Rejoined()
	})
}

// The only voter is rolled back in a partition and leads alone. The learner has applied entries that the voter has lost, and
// may have compacted them. The learner must notice that and rejoin. Promoting the learner before then would cost the quorum.
func TestLearnerRejoinsAnOnlyVoterThatWasRolledBack(t *testing.T) {
	for _, logBytes := range []int{0, 1 << 10} {
		for _, lostCommands := range []int{10, 40} {
			t.Run(fmt.Sprintf("log of %d bytes, %d lost commands", logBytes, lostCommands), func(t *testing.T) {
				Play(t, Setup{Hosts: 2, Groups: 1, LogBytes: logBytes}, func(w *World) { rollBackOnlyVoter(w, lostCommands) })
			})
		}
	}
}

func rollBackOnlyVoter(w *World, lostCommands int) {
	voter := w.Leader()
	learner := w.Hosts(voter)[0]
	mustCall(voter, api.RoleRequest{Node: learner.Name, Role: "learner"})
	mustCall(voter, api.DrainRequest{Node: learner.Name, On: true}) // The group has to return to the voter.
	w.Sleep(5 * time.Second)
	backup := voter.Snapshot()
	for range lostCommands / 2 {
		mustCall(voter, api.PauseRequest{On: true})
		mustCall(voter, api.PauseRequest{On: false})
		w.Sleep(time.Second)
	}

	repair := w.BlockTCP(learner)
	voter.RollBack(backup)
	w.Within(settleTimeout, voter.Name+" serves alone", func() bool { return voter.Holds("g1") })
	mustCall(voter, api.RoleRequest{Node: learner.Name, Role: "auto"})
	w.Sleep(3 * time.Second) // until the leader may change the voters
	repair()
	w.stays("g1", voter, 30*time.Second)
	w.SameState()
	if role := nodeStatus(voter, learner).Role; role != "voter" {
		w.Fail("%s is still a %s", learner.Name, role)
	}
}
