package world

import (
	"fmt"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/need"
)

// The tests in this file prove the boundaries between the tiers.

// Whatever the control tier does, no two hosts serve one address or run its hooks, and no acknowledged command is lost.
// The usual faults occur at the same time, including rollbacks of a disk.
func TestAdversaryWithRandomFaults(t *testing.T) {
	need.Time(t)
	for seed := range searchSeeds([]uint64{1, 2, 3, 4, 5, 6}) {
		replay := replayCommand(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup, _ := randomSetup(seed)
			setup.WithAdversary = true
			run(t, setup, func(w *World) {
				w.installRandomHooks()
				o := newOperator(w, false)
				end := w.Hijack()
				w.beginSchedule(seed)
				w.injectRandomFaults(seed, o)
				w.repairNetwork()
				end()
				w.Sleep(settleTimeout)
				if w.Leader() == nil {
					return // An adversary may shrink the voters to a node that is then lost. That is only an outage.
				}
				o.undo["failover is not paused"] = func(at *Host) bool { return o.pause(at, false) }
				w.recoverFromSchedule(o)
			}).report(t, replay)
		})
	}
}

// Two hosts believe that they are a majority of the voters, because one has missed two changes of the voters and the
// other has forgotten them. Random faults hardly ever get there.
func TestAdversaryAfterRollbackPastTwoVoterChanges(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 5, Groups: 1, WithAdversary: true}, func(w *World) {
		rollBackPastTwoVoterChanges(w)
		w.Hijack()
		w.Sleep(30 * time.Second)
	})
}

// The core guards every address, even one that is new while the control tier does not cooperate.
func TestAdversaryWithAddressesAddedManually(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, WithAdversary: true}, func(w *World) {
		leader := w.awaitLeader()
		w.apply(leader)
		w.Sleep(time.Second)
		w.Hijack()
		w.Within(time.Minute, "the group is applied", func() bool {
			try(leader, api.ApplyRequest{Groups: groupsOf(w.setup), Force: true})
			spec, err := call(leader, api.SpecRequest{})
			return err == nil && len(spec.Groups) > 0
		})
		w.Sleep(5 * time.Second)
		for _, h := range w.Hosts() {
			h.AddAddress("10.0.1.1/24")
		}
		w.Within(time.Minute, "an adversary serves g1", func() bool { return w.Holder("g1") != nil })
		w.Sleep(10 * time.Second)
	})
}

// Without the status tier, all three guarantees still hold.
func TestFailoverWithoutStatus(t *testing.T) {
	need.Time(t)
	setup := Setup{Hosts: 3, Groups: 3, Witness: true, WithoutStatus: true}
	for _, failure := range failures {
		t.Run(failure.name, func(t *testing.T) {
			Play(t, setup, func(w *World) {
				holder := w.Holder("g1")
				failure.inject(w, holder)
				w.stays("g1", w.awaitTakeover("g1", holder, failover), time.Second)
			})
		})
	}
	t.Run("random faults", func(t *testing.T) {
		Play(t, setup, func(w *World) { w.playRandomSchedules(2, true) })
	})
}
