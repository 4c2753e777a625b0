package world

import (
	"context"
	"slices"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// withdrawn makes a voter withdraw the holder's lease, by a short interruption of their connection.
func interruptRenewals(w *World, holder, voter *Host) {
	mend := w.CutPath(holder, voter)
	w.Sleep(time.Second)
	mend()
	w.Sleep(time.Second)
}

// An upgrade under a restart-hold is undone: the data directory is put back from the copy that was made before. It has what
// the restart-hold saved again, and a state in which the node has a group that it released since.
func TestHoldIsPutBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 15*time.Second)
		holder.Stop()
		before := holder.Snapshot()
		holder.Start()
		w.Sleep(time.Second)
		for range 50 { // more entries than Raft sends at once
			w.Move("g2", holder)
			w.Move("g2", third)
		}
		w.Move("g1", third)
		w.Sleep(time.Second)
		holder.Kill()
		holder.RestoreDataDir(before)
		w.Sleep(40 * time.Second) // it has joined anew, and votes
		w.Hosts(holder, third)[0].PowerOff()
		w.Sleep(time.Second)
		w.HeldWithin(time.Second)
	})
}

// A voter was reinstalled, so it does not know its withdrawals, and grants the same lease again. Its earlier withdrawal
// must not count when another voter does not hear the holder.
func TestReinstalledVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, voter := roles(w)
		interruptRenewals(w, holder, voter)
		w.Reinstall(voter, w.Hosts(voter)[0])
		w.Sleep(15 * time.Second) // it votes
		w.CutPath(holder, leader)
		w.Sleep(2 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// The same applies if the voter's disk was restored from a snapshot. Since it has also lost votes and log entries, the
// host joins again.
func TestVoterThatWasSetBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, voter := roles(w)
		before := voter.Snapshot()
		interruptRenewals(w, holder, voter)
		voter.RollBack(before)
		w.Sleep(10 * time.Second) // it has caught up, and votes again
		w.CutPath(holder, leader)
		w.Sleep(2 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// A voter is lost for good, and the disk of another one was set back. That one waits for the lost one's answer until an operator takes the
// lost one out of the cluster. If there is no leader any more, that takes a recovery.
func TestOneIsLostAndOneIsSetBack(t *testing.T) {
	for _, leads := range []bool{true, false} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, back, lost := roles(w)
			before := back.Snapshot()
			w.Move("g1", leader)
			w.Sleep(2 * time.Second)
			for _, h := range w.Hosts() {
				h.excuse(true)
			}
			lost.PowerOff()
			back.RollBack(before)
			w.Within(5*time.Second, back.Name+" says what it waits for", func() bool { return warns(back, condition.NoQuorum, "waiting for the voters that are down") })
			if !leads {
				leader.Kill()
				leader.Start()
				w.Sleep(5 * time.Second)
			}
			_, err := call(leader, api.RemoveRequest{Node: lost.Name, Force: true})
			if err != nil {
				_, err = call(leader, api.RecoverRequest{Yes: true, Lost: []string{lost.Name}, DownFor: time.Minute})
			}
			if err != nil {
				w.Fail("%v", err)
			}
			w.Within(settleTimeout, "somebody answers", func() bool { return w.Holder("g1") != nil })
		})
	}
}

// A leader dies just after another voter has restarted. That voter can replace it at once.
func TestLeaderDiesWhileAnotherVoterStarts(t *testing.T) {
	for after := 20 * time.Millisecond; after <= 320*time.Millisecond; after += 60 * time.Millisecond {
		t.Run(after.String(), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, _, voter := roles(w)
				w.Move("g1", leader)
				w.Sleep(time.Second)
				voter.Kill()
				voter.Start()
				w.Sleep(after)
				leader.PowerOff()
				w.HeldWithin(failover + 500*time.Millisecond)
			})
		})
	}
}

// The disks of two of three voters are restored at once, as after a failure of the machine that both run on. The third has everything.
func TestTwoOfThreeVotersAreSetBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, b, c := roles(w)
		beforeB, beforeC := b.Snapshot(), c.Snapshot()
		w.Move("g1", leader)
		w.Sleep(2 * time.Second)
		b.RollBack(beforeB)
		c.RollBack(beforeC)
		w.HeldWithin(5 * time.Second)
		w.Sleep(30 * time.Second) // they have joined anew, and vote
		leader.PowerOff()
		w.HeldWithin(failover)
	})
}

// The disks of all voters are restored, and only a host that does not vote has everything. The cluster continues from that one.
func TestAllVotersAreSetBack(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		spare := w.learner()
		before := map[*Host]Snapshot{}
		for _, h := range w.Hosts(spare) {
			before[h] = h.Snapshot()
			h.excuse(true)
		}
		w.Move("g1", spare)
		w.Sleep(2 * time.Second)
		for h, then := range before {
			h.RollBack(then)
		}
		w.Sleep(10 * time.Second)
		if _, err := call(spare, api.RecoverRequest{Yes: true, DownFor: time.Minute}); err != nil {
			w.Fail("%v", err)
		}
		w.Settle()
	})
}

// A host with damaged data joins again automatically, and votes again.
func TestDamagedDisk(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, voter := roles(w)
		files := voter.Snapshot()
		for name := range files.files {
			if name == "voter" {
				files.files[name].Data = []byte("nonsense")
			}
		}
		voter.RollBack(files)
		w.Sleep(30 * time.Second)
		w.Isolate(w.Holder("g1")) // which takes the others
		w.HeldWithin(failover)
	})
}

// Both of two voters are required for a decision, also for removing the one that has lost data.
func TestOneOfTwoVotersIsSetBack(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		before := b.Snapshot()
		w.Move("g1", a)
		w.Move("g1", b)
		w.Sleep(2 * time.Second)
		b.RollBack(before)
		w.Sleep(30 * time.Second)
		w.Settle()
		a.Kill()
		a.Start()
		w.Settle()
	})
}

func TestAllStartAgain(t *testing.T) {
	for _, hosts := range []int{1, 2, 3} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			w.Sleep(time.Second)
			for _, h := range w.Hosts() {
				h.PowerOff()
			}
			for _, h := range w.Hosts() {
				h.Start()
			}
			w.Settle()
		})
	}
}

// The disk of a voter is restored to a state before it granted a long lease. Half of the other voters do not hear the
// holder, whose daemon is restarting. The lease remains valid.
func TestVoterForgetsALongLease(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		others := w.Hosts(holder)
		deaf, hear := others[:2], others[2:]
		w.cut([]*Host{holder}, deaf, true)
		w.Within(10*time.Second, "a host that all hear leads", func() bool { return slices.Contains(hear, w.Leader()) })
		w.Sleep(time.Second)
		voter := hear[0]
		if voter == w.Leader() {
			voter = hear[1]
		}
		before := voter.Snapshot()
		restartHold(w, holder, 6*time.Second)
		holder.Halt()
		voter.RollBack(before)
		w.Sleep(6 * time.Second)
	})
}

// Two leaders of one term: others elect one without the host that led before. Then it is switched on again, while one of these voters is
// restored from an older backup, and the leader is cut off.
func TestVoteIsForgotten(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		first, _, _ := roles(w)
		backups := map[*Host]Snapshot{}
		for _, h := range w.Hosts(first) {
			backups[h] = h.Snapshot()
		}
		first.PowerOff()
		w.Within(settleTimeout, "another leads", func() bool { return w.Leader() != nil && w.Leader() != first })
		second := w.Leader()
		voter := w.Hosts(first, second)[0]
		w.Move("g1", second)
		w.Move("g2", second)
		w.Sleep(time.Second)
		mend := w.Isolate(second)
		voter.RollBack(backups[voter])
		first.Start()
		w.Sleep(4 * time.Second)
		mend()
		w.Rejoined()
		w.Move("g1", w.Leader())
		w.Sleep(30 * time.Second) // who has the log of the minority finds out, and joins again
		w.Rejoined()
		for _, h := range w.Hosts() {
			w.Move("g1", h)
		}
		w.SameState()
	})
}

// A voter gets its disk from before two changes of the voters, and reaches only a host that missed both. Together they are a majority of the
// voters that they know.
func TestVoterIsSetBackBeforeTwoChanges(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		others := w.Hosts(leader, holder)
		give := func(role string, hosts ...*Host) {
			for _, h := range hosts {
				w.Command(leader, h.Name+" becomes a "+role, func(ctx context.Context, node *cluster.Node) error {
					_, err := api.Call(ctx, node, api.RoleRequest{Node: h.Name, Role: role})
					return err
				})
			}
		}
		behind, added := others[0], others[1:]
		give("learner", added...)
		lastWeek := leader.Snapshot()
		w.Sleep(time.Minute)
		mend := w.Isolate(behind)
		give("voter", added...)
		w.Sleep(5 * time.Second)
		mend2 := w.cut([]*Host{leader}, append([]*Host{holder}, added...), true)
		mend3 := w.cut([]*Host{behind}, append([]*Host{holder}, added...), true)
		mend()
		leader.RollBack(lastWeek)
		w.Sleep(30 * time.Second)
		if !holder.Holds("g1") {
			w.Fail("%s, which most voters hear, does not hold the group", holder.Name)
		}
		mend2()
		mend3()
		w.Settle()
		w.SameState()
	})
}
