package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// The tests of package promise show that each rule of the lease protocol is needed. The scenarios in this file show that
// the daemon gives the rules the right inputs. Most of them assert nothing, because split brain fails every scenario.

// grantExpiry is longer than any grant under the default profile.
const grantExpiry = 1100 * time.Millisecond

// withSeeds runs a scenario several times, with different network delays.
func withSeeds(t *testing.T, hosts int, scenario func(w *World, leader, holder *Host, others []*Host)) {
	for seed := range uint64(3) {
		Play(t, Setup{Hosts: hosts, Groups: 1, Seed: seed + 1}, func(w *World) {
			w.judgeOnlySafety()
			leader, holder, _ := roles(w)
			scenario(w, leader, holder, w.Hosts(leader, holder))
			w.Sleep(2 * time.Second)
		})
	}
}

// demote asks the leader to make learners of several hosts at once. It does not wait for the result.
func demote(w *World, leader *Host, hosts ...*Host) {
	for _, h := range hosts {
		w.inBackground(func() { try(leader, api.RoleRequest{Node: h.Name, Role: "learner"}) })
	}
}

// A holder is stopped for longer than its lease. When it continues, old grants are waiting in its socket.
func TestStaleGrantsAfterSIGSTOP(t *testing.T) {
	withSeeds(t, 3, func(w *World, _, holder *Host, _ []*Host) {
		w.BlockTCP(holder)
		w.failFor(grantExpiry, halt, holder)
	})
}

// Grants reach the holder late, and then the holder is partitioned. Its lease counts from the request, not from the
// response.
func TestDelayedGrants(t *testing.T) {
	withSeeds(t, 3, func(w *World, _, holder *Host, _ []*Host) {
		w.Delay(w.Hosts(holder), []*Host{holder}, 100*time.Millisecond)
		w.Sleep(2 * time.Second)
		w.Isolate(holder)
	})
}

// Two of five voters miss the holder's renewals and end its sessions. Then they are reconnected, and a third voter
// misses the renewals.
func TestVotersExpireSessionsInTurn(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, _, holder *Host, others []*Host) {
		w.BlockTCP(holder)
		repair := w.CutDirection([]*Host{holder}, others[:2])
		w.Sleep(grantExpiry)
		repair()
		w.CutDirection([]*Host{holder}, others[2:])
	})
}

// Three of five voters restart and receive no more renewals from the holder. They must honor their earlier grants.
func TestQuorumOfVotersRestarts(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(5 * time.Second)
		w.BlockTCP(holder)
		w.CutDirection([]*Host{holder}, others)
		crashAndRestart(others...)
	})
}

// As above, but the profile has just become shorter without the holder's knowledge.
func TestVotersRestartAfterShorterProfile(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(5 * time.Second)
		w.BlockTCP(holder)
		setProfile(w, leader, state.LAN)
		w.Sleep(50 * time.Millisecond)
		w.CutDirection([]*Host{holder}, others)
		crashAndRestart(others...)
		w.Sleep(3 * time.Second)
	})
}

// As above, but the holder has a restart-hold, and its daemon is stopped.
func TestVotersRestartDuringRestartHold(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, _, holder *Host, others []*Host) {
		restartHold(w, holder, 3*time.Second)
		w.BlockTCP(holder)
		w.CutDirection([]*Host{holder}, others)
		holder.Halt()
		crashAndRestart(others...)
		w.Sleep(3 * time.Second)
	})
}

// The holder's clocks run as slowly as allowed, and all others as fast as allowed. The holder is partitioned and its
// daemon is stopped, so only the kernel ends its lease.
func TestMaximumClockDrift(t *testing.T) {
	withSeeds(t, 3, func(w *World, leader, holder *Host, _ []*Host) {
		setProfile(w, leader, state.WAN)
		holder.SetClockRates(1, 0.875)
		for _, h := range w.Hosts(holder) {
			h.SetClockRates(1.01, 1.125)
		}
		w.Sleep(5 * time.Second)
		w.Isolate(holder)
		holder.Halt()
		w.Sleep(2 * time.Second)
	})
}

// Two of five voters, including the leader, have ended the holder's sessions. Then the voters are reduced to three, of
// which these two are a quorum. The holder and another voter never learn of that.
func TestFewerVoters(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		demote(w, leader, others[0], holder)
		w.Sleep(commandTimeout)
	})
}

// Like TestFewerVoters, but the holder has a restart-hold from the two demoted voters and from one that remains.
func TestFewerVotersDuringRestartHold(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		restartHold(w, holder, 6*time.Second)
		w.Sleep(1500 * time.Millisecond)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		demote(w, leader, others[0], holder)
		w.Sleep(2 * commandTimeout)
	})
}

// As above, but the operator has shortened the restart-hold meanwhile. The longer grants still stand.
func TestFewerVotersDuringShortenedRestartHold(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		restartHold(w, holder, 12*time.Second)
		restartHold(w, holder, 1500*time.Millisecond)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		demote(w, leader, others[0], holder)
		w.Sleep(12 * time.Second)
	})
}

// The first of two voters is demoted during a restart-hold, and the second as soon as the log says that the hold is
// over. The holder's last grants from the original voters are still running then.
func TestFewerVotersAtTheEndOfRestartHold(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(10 * time.Second)
		repair := w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(state.WAN.Lease + grantExpiry)
		repair()
		restartHold(w, holder, 6*time.Second)
		w.Sleep(4 * time.Second)
		restartHold(w, holder, 6*time.Second) // the voters' disks already have this lease
		demote(w, leader, others[0], holder)
		w.Sleep(2500 * time.Millisecond)
		w.Within(6*time.Second, "the restart-hold is over", func() bool { return !warns(leader, condition.RestartHold, "") })
		w.BlockTCP(holder)
		w.Sleep(2 * commandTimeout)
	})
}

// An operator requests a restart-hold on a holder that cannot commit it, and then the voters are reduced. The holder
// must not get a long lease that the leader does not know of.
func TestUncommittedRestartHold(t *testing.T) {
	need.Time(t)
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader})
		w.CutDirection([]*Host{holder, others[0], others[2]}, []*Host{others[1]}) // so that the leader stays
		w.Sleep(grantExpiry)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		w.allowLease(6 * time.Second)
		w.inBackground(func() { try(holder, api.RestartHoldRequest{Duration: 6 * time.Second}) })
		w.Sleep(time.Second)
		demote(w, leader, others[0], holder)
		w.Sleep(2 * commandTimeout)
	})
}

// A holder gives up an address a little before its grants expire. That head start shrinks with the lease, or it would
// exceed what a slow voter's renewals leave.
func TestSlowVoterAfterTheLeaseWasShortened(t *testing.T) {
	need.Time(t)
	for phase := range 5 {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			holder := w.awaitLeader()
			w.Move("g1", holder)
			rebooting, slow := w.Hosts(holder)[0], w.Hosts(holder)[1]
			w.Delay([]*Host{slow}, []*Host{holder}, 40*time.Millisecond)
			w.Sleep(5*time.Second + time.Duration(phase)*20*time.Millisecond)
			setProfile(w, holder, state.Fast)
			rebooting.PowerOff()
			rebooting.Start()
			w.stays("g1", holder, 3*time.Second)
		})
	}
}

// The holder depends on a distant witness, because the standby is in its startup wait. Its last long lease then gives way to
// short ones, which leave little more than a renewal interval.
func TestShorterProfileWithADistantWitness(t *testing.T) {
	need.Time(t)
	for phase := range time.Duration(4) {
		Play(t, pairWithWitness, func(w *World) {
			holder := w.Host("a")
			witness := []*Host{w.Host("c")}
			w.Move("g1", holder)
			setProfile(w, holder, state.WAN)
			w.delayBothWays(w.fullNodes(), witness, 45*time.Millisecond)
			w.Sleep(5*time.Second + phase*25*time.Millisecond)
			w.Host("b").PowerOff()
			w.Host("b").Start()
			setProfile(w, holder, state.Fast)
			w.stays("g1", holder, 5*time.Second)
		})
	}
}

// A voter has missed the change to a faster profile, and restarts just as the holder fails. The failover needs that voter, and
// must not wait for the long lease of the old profile.
func TestLaggingVoterRestartsDuringFailover(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		leader := w.awaitLeader()
		witness := w.Host("c")
		holder := w.Hosts(leader, witness)[0]
		w.Move("g1", holder)
		setProfile(w, leader, state.WAN)
		w.Sleep(placementTime)
		unblock := w.BlockTCP(witness)
		setProfile(w, leader, state.Fast)
		w.Sleep(2 * state.WAN.Lease)

		holder.PowerOff()
		witness.Kill()
		unblock()
		witness.Start()
		w.Within(state.WAN.Lease/3, "the standby serves", func() bool { return leader.Holds("g1") })
	})
}

// A long lease that was tried once must not slow down every later boot.
func TestEarlierLongLeaseIsForgotten(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		long := state.Profile{Name: "custom", Renew: time.Second, Lease: 15 * time.Second, Margin: state.LAN.Margin}
		for _, profile := range []state.Profile{long, state.LAN} {
			setProfile(w, w.Leader(), profile)
			w.Sleep(time.Second)
		}
		w.Sleep(long.Lease + 3*time.Second)
		w.rebootAll()
		w.HeldWithin(8 * time.Second)
	})
}
