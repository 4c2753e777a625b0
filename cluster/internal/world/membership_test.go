package world

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// A dead voter is replaced by the learner, is removed, joins again and becomes a witness. Another voter is removed
// while it is alive. The holder is never interrupted.
func TestVotersAreReplaced(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		learner, leader := w.learner(), w.Leader()
		voters := w.Hosts(learner, leader)
		victim, other := voters[0], voters[1]
		w.Move("g1", leader)
		began := time.Now()

		mustCall(leader, api.VotersRequest{ReplaceAfter: new(time.Second)})
		expectRefusal(leader, api.RemoveRequest{Node: victim.Name}, "alive")
		victim.Kill()
		w.Within(settleTimeout, "the learner replaces the dead voter", func() bool {
			return role(leader, learner) == "voter" && role(leader, victim) == "learner"
		})
		mustCall(learner, api.RemoveRequest{Node: victim.Name, Force: true})
		w.expectNoMember(leader, victim)
		victim.Start()
		w.Within(settleTimeout, "the removed host says so", func() bool { return warns(victim, condition.NodeRemoved, "") })
		w.joinWith(victim, w.token(leader))
		mustCall(leader, api.RoleRequest{Node: victim.Name, Role: "witness"})
		w.Within(settleTimeout, victim.Name+" is a witness", func() bool { return role(leader, victim) == "witness" })
		mustCall(leader, api.RemoveRequest{Node: other.Name, Force: true})
		expectRefusal(other, api.DrainRequest{Node: leader.Name, On: true}, "")

		if all := w.outages("g1", began); len(all) > 0 || !leader.Holds("g1") {
			w.Fail("the holder was interrupted: %v", all)
		}
	})
}

func (w *World) expectNoMember(at, h *Host) {
	if got := role(at, h); got != "" {
		w.Fail("%s is a %s, although it was removed", h.Name, got)
	}
}

// A change of its labels does not bring a removed host back.
func TestRemovedHostChangesLabels(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		mustCall(leader, api.RemoveRequest{Node: third.Name, Force: true})
		third.Node().SetLabels(map[string]string{"rack": "b"})
		w.Sleep(10 * time.Second)
		w.expectNoMember(leader, third)
	})
}

// A host that is removed while its join is stuck behind a firewall stays removed, and can join later.
func TestJoiningHostIsRemoved(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		mustCall(third, api.LeaveRequest{})
		repair := w.BlockNewConnections(third)
		token := w.token(leader)
		expectRefusal(third, api.JoinRequest{Token: token}, "check that one is reachable")
		mustCall(leader, api.RemoveRequest{Node: third.Name, Force: true})
		w.Sleep(5 * time.Second)
		w.expectNoMember(leader, third)
		repair()
		w.joinWith(third, token)
	})
}

// A removed holder loses its groups, even if it never learns of its removal.
func TestRemovedHolderThatCannotBeTold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		leader, holder, _ := roles(w)
		w.BlockTCP(holder)
		mustCall(leader, api.RemoveRequest{Node: holder.Name, Force: true})
		w.HeldWithin(time.Second)
	})
}

// Gossip takes many seconds to notice that a host has died. An operator can remove the host before that.
func TestRemoveHostThatHasJustDied(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		dead := w.learner()
		dead.PowerOff()
		w.Sleep(2 * state.LAN.Lease)
		mustCall(w.Leader(), api.RemoveRequest{Node: dead.Name})
	})
}

// The only voter can be removed, because another host is promoted first.
func TestOnlyVoterIsRemoved(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		c := w.Host("c")
		mustCall(c, api.RoleRequest{Node: "a", Role: "learner"})
		mustCall(c, api.RoleRequest{Node: "b", Role: "learner"})
		mustCall(c, api.RoleRequest{Node: "b", Role: "auto"})
		w.touch(c)
		mustCall(w.Host("a"), api.RemoveRequest{Node: "c", Force: true})
	})
}

// The only voter restarts after it has begun to leave, and before its replacement is promoted. It has to grant leases
// again, because a learner is not promoted without one.
func TestOnlyVoterRestartsWhileLeaving(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		voter, learner := withOneVoter(w)
		learner.PowerOff()
		expectRefusal(voter, api.LeaveRequest{Force: true}, "out of Raft's configuration")
		voter.PowerOff()
		voter.Start()
		learner.Start()
		w.Within(settleTimeout, learner.Name+" serves as the only member", func() bool {
			return learner.Holds("g1") && role(learner, learner) == "voter" && role(learner, voter) == ""
		})
	})
}

// withOneVoter makes the follower of a cluster of two a learner.
func withOneVoter(w *World) (voter, learner *Host) {
	voter = w.awaitLeader()
	learner = w.Hosts(voter)[0]
	mustCall(voter, api.RoleRequest{Node: learner.Name, Role: "learner"})
	return voter, learner
}

// If the only other host is a learner by the operator's choice, it is promoted all the same.
func TestLastLearnerIsPromoted(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		voter, learner := withOneVoter(w)
		mustCall(learner, api.RemoveRequest{Node: voter.Name, Force: true})
		w.awaitLeader(voter)
		w.Move("g1", learner)
	})
}

// A witness cannot lead, so an operator cannot make both hosts of a pair learners.
func TestWitnessIsNeverTheOnlyVoter(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		first, second := w.fullNodes()[0], w.fullNodes()[1]
		mustCall(first, api.RoleRequest{Node: first.Name, Role: "learner"})
		_, err := call(second, api.RoleRequest{Node: second.Name, Role: "learner"})
		if err == nil || !strings.Contains(err.Error(), "a witness cannot lead") {
			w.Fail("making the second host a learner: %v", err)
		}
	})
}

// The holder cannot become a witness while the only other host is drained. It can once that host is eligible again.
func TestLastEligibleHostDoesNotBecomeAWitness(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		holder, drained := w.Host("a"), w.Host("b")
		mustCall(holder, api.DrainRequest{Node: drained.Name, On: true, Force: true})
		_, err := call(holder, api.RoleRequest{Node: holder.Name, Role: "witness"})
		if err == nil || !strings.Contains(err.Error(), "g1 would be down") {
			w.Fail("making the holder a witness: %v", err)
		}
		mustCall(holder, api.DrainRequest{Node: drained.Name})
		w.Settle()
		mustCall(holder, api.RoleRequest{Node: holder.Name, Role: "witness"})
		w.Within(time.Second, "the other host takes over", func() bool { return drained.Holds("g1") })
	})
}

// A new host with the name of a dead one knows nothing about that host's failure, and must not rewrite it.
func TestReplacementDoesNotExplainItsPredecessor(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.Sleep(5 * time.Second) // A failure right after the start of the cluster counts as part of that outage.
		holder.PowerOff()
		w.Sleep(5 * time.Second)
		mustCall(leader, api.RemoveRequest{Node: holder.Name})
		holder.Wipe()
		holder.Start()
		w.joinWith(holder, w.token(leader))
		w.Sleep(5 * time.Second)
		blamesFailure := func(e *state.Event) bool { return e.From == holder.Name && e.Why.Cause == state.NodeFailed }
		if !slices.ContainsFunc(leader.Node().RunningMember().View().History, blamesFailure) {
			w.Fail("the history no longer says that %s stopped responding", holder.Name)
		}
	})
}

// A join tries all members that the token names. Here one is down, and one is partitioned and does not know the token.
func TestJoinSkipsUnavailableMembers(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 6, Groups: 1}, func(w *World) {
		partitioned, issuer, joining := w.Host("a"), w.Host("b"), w.Host("f")
		mustCall(joining, api.LeaveRequest{})
		w.Partition([]*Host{partitioned}, w.Hosts(partitioned, joining))
		w.awaitLeader(partitioned)
		token := w.token(issuer)
		issuer.Stop()
		if _, err := callWithin(joinTimeout, joining, api.JoinRequest{Token: token}); err != nil {
			w.Fail("join: %v", err)
		}
	})
}

// An operator cancels a join at any moment, and then repeats it with the same token.
func TestJoinIsCanceledAndRepeated(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader := w.awaitLeader()
		joining := w.Hosts(leader)[0]
		for timeout := time.Millisecond; timeout < joinTimeout; timeout *= 2 {
			mustCall(joining, api.LeaveRequest{})
			token := w.token(leader)
			if _, err := callWithin(timeout, joining, api.JoinRequest{Token: token}); err == nil {
				return
			}
			w.Sleep(time.Second) // a member may still be admitting the host
			w.joinWith(joining, token)
		}
		w.Fail("no join succeeded at the first attempt")
	})
}

// A node that is both leader and holder leaves the cluster and joins again.
func TestLeaderLeaves(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, _ := roles(w)
		w.Move("g1", leader)
		expectHandover(w, leader, func() { mustCall(leader, api.LeaveRequest{}) })
		w.Sleep(5 * time.Second)
		w.joinWith(leader, w.token(w.Hosts(leader)[0]))
		w.Move("g1", leader)
	})
}

func TestHolderLeavesDuringPause(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		_, holder, _ := roles(w)
		mustCall(holder, api.PauseRequest{On: true})
		expectHandover(w, holder, func() { mustCall(holder, api.LeaveRequest{}) })
		w.stays("g1", w.Holder("g1"), 5*time.Second)
	})
}

// A pause does not keep a group on a holder that an operator has made a witness, which can no longer serve it.
func TestHolderBecomesAWitnessDuringPause(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		leader, holder, _ := roles(w)
		mustCall(leader, api.PauseRequest{On: true})
		mustCall(leader, api.RoleRequest{Node: holder.Name, Role: "witness"})
		w.Within(handoverTime, "another host serves g1", func() bool { return w.Holder("g1") != nil && !holder.Holds("g1") })
	})
}

// One of two voters leaves, whether it is the leader or not. The remaining host keeps its group.
func TestOneOfTwoVotersLeaves(t *testing.T) {
	for _, leads := range []bool{true, false} {
		Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
			leaving := w.awaitLeader()
			if !leads {
				leaving = w.Hosts(leaving)[0]
			}
			remaining := w.Hosts(leaving)[0]
			w.Move("g1", remaining)
			mustCall(leaving, api.LeaveRequest{})
			w.stays("g1", remaining, 5*time.Second)
		})
	}
}

// The leader's disk fails as it writes the removal of the only other voter. That voter must keep its data until the
// removal is committed, because the leader needs its vote to be elected again.
func TestLeaveWaitsUntilTheRemovalIsCommitted(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		crashAndRestart(w.Hosts()...)
		leader := w.awaitLeader() // A new leader waits for one lease before it changes the voters.
		leaving := w.Hosts(leader)[0]
		w.Sleep(200 * time.Millisecond)

		left := w.inBackground(func() {
			if _, err := callWithin(settleTimeout, leaving, api.LeaveRequest{}); err != nil {
				w.Fail("leave: %v", err)
			}
		})
		w.Sleep(300 * time.Millisecond)
		leader.FullDisk(true)
		w.Sleep(3 * time.Second)
		leader.FullDisk(false)
		<-left
		w.Within(settleTimeout, "the remaining host commits a command", func() bool {
			return try(leader, api.SpecRequest{Consistent: true})
		})
	})
}

// A leaving host is still writing an earlier entry when the leader removes it, so Raft never sends it the removal.
func TestHostWithSlowDiskLeaves(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, slow := roles(w)
		ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
		defer cancel()
		_, err := slow.Node().Leave(ctx, api.LeaveRequest{}, func(step string) {
			if step == "leaving the cluster" {
				slow.SlowDisk(200 * time.Millisecond)
				try(leader, api.SpecRequest{Consistent: true}) // appends an entry
			}
		})
		if err != nil {
			w.Fail("leave: %v", err)
		}
	})
}

// A host that has left loses power while `vipctl leave` is repeated. Its daemon starts again, whichever write was the last.
func TestPowerLossDuringRepeatedLeave(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, LogBytes: 4096}, func(w *World) {
		for after := 50 * time.Millisecond; after < time.Second; after += 50 * time.Millisecond {
			h := w.Host("c")
			mustCall(h, api.LeaveRequest{})
			h.SlowDisk(130 * time.Millisecond)
			interrupted := w.inBackground(func() { try(h, api.LeaveRequest{}) })
			w.Sleep(after)
			h.PowerOff()
			<-interrupted
			h.SlowDisk(0)
			h.Start()
			w.joinWith(h, w.token(w.Host("a")))
		}
	})
}

// A partitioned host cannot leave. It remains a member, and can hold groups again when the partition has healed.
func TestLeaveFailsWithoutQuorum(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, h := roles(w)
		repair := w.Isolate(h)
		w.Sleep(time.Second)
		expectRefusal(h, api.LeaveRequest{}, "leave the cluster")
		repair()
		w.Rejoined()
		w.Move("g1", h)
	})
}

// A joining host receives the log in batches, and the first batches predate the witness that is sending them.
func TestHostJoinsWhileAWitnessLeads(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		a, b, witness := w.Host("a"), w.Host("b"), w.Host("c")
		mustCall(a, api.RemoveRequest{Node: witness.Name, Force: true})
		for i := range 200 {
			mustCall(a, api.PauseRequest{On: i%2 == 0})
		}
		w.joinWith(witness, w.token(a))
		mustCall(b, api.RoleRequest{Node: b.Name, Role: "learner"})
		mustCall(b, api.RemoveRequest{Node: a.Name, Force: true}) // The witness is now the only voter.
		a.Wipe()
		a.Start()
		w.joinWith(a, w.token(b))
	})
}

// A new host waits out the longest lease in use before it grants any. The holder would lose its quorum if that host were
// promoted during the wait, which outlasts the restart-hold that has caused it.
func TestJoinAtTheEndOfRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		holder := w.awaitLeader()
		other := w.Hosts(holder)[0]
		w.Move("g1", holder)
		mustCall(other, api.LeaveRequest{})
		restartHold(w, holder, 5*time.Second)
		w.Sleep(4 * time.Second)
		token := w.token(holder)
		w.inBackground(func() { w.joinWith(other, token) })
		w.stays("g1", holder, 10*time.Second)
		if role := nodeStatus(holder, other).Role; role != "voter" {
			w.Fail("%s is a %s", other.Name, role)
		}
	})
}

// A host with the role learner votes while no other host does. When another one joins, it hands over its vote, and the
// witness is not the only voter in between.
func TestLastLearnerIsDemotedAfterAJoin(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		a, b, witness := w.Host("a"), w.Host("b"), w.Host("c")
		mustCall(b, api.RoleRequest{Node: b.Name, Role: "learner"})
		mustCall(b, api.RemoveRequest{Node: a.Name, Force: true})
		w.Within(settleTimeout, "b leads", func() bool { return w.Leader() == b })
		a.Wipe()
		a.Start()
		joined := w.inBackground(func() {
			w.joinWith(a, w.token(b))
			if role := nodeStatus(a, a).Role; role != "voter" {
				w.Fail("a has joined as a %s", role)
			}
		})
		view := witness.Node().RunningMember().View
		w.Within(settleTimeout, "b is a learner", func() bool { return !view().Votes(b.Name) })
		if !view().Votes(a.Name) {
			w.Fail("the witness is the only voter")
		}
		<-joined
	})
}

// A host that returns is put in line although another one stays silent for its whole restart-hold.
func TestHostReturnsDuringRestartHoldOfAnother(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader := w.awaitLeader()
		others := w.Hosts(leader)
		holder, returning, silent := others[0], others[1], others[2]
		w.Move("g1", holder)
		for _, h := range w.Hosts(holder) {
			mustCall(leader, api.DrainRequest{Node: h.Name, On: true})
		}
		restartHold(w, silent, 30*time.Second)
		silent.PowerOff()
		w.Sleep(2 * time.Second)
		mustCall(leader, api.DrainRequest{Node: returning.Name})
		w.Sleep(placementTime)
		w.BlockTCP(leader)
		holder.PowerOff()
		w.awaitHolder("g1", returning, failoverTime)
	})
}
