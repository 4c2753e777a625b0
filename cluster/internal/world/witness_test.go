package world

import (
	"fmt"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// farFailover is the limit for a failover that needs a witness 100 ms away.
var farFailover = failoverTime + 200*time.Millisecond

// startAndSettle starts a host, and waits until its startup wait is over and the cluster tolerates a failure again.
func (w *World) startAndSettle(h *Host) {
	h.Start()
	w.Rejoined()
	w.Sleep(5 * time.Second)
}

// A witness that wins an election transfers leadership to a host.
func TestWitnessDoesNotStayLeader(t *testing.T) {
	farWitness(t, func(w *World, _, _, witness *Host) {
		for range 4 { // the witness wins some of these elections
			leader := w.awaitLeader(witness)
			leader.PowerOff()
			w.awaitLeader(leader, witness)
			w.startAndSettle(leader)
		}
		w.awaitLeader(witness)
	})
}

// Three witnesses would fill all three votes of a cluster of four. The only host keeps its vote and stays the leader.
func TestOnlyHostLeadsThreeWitnesses(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		host := w.Holder("g1")
		for _, h := range w.Hosts(host) {
			mustCall(host, api.RoleRequest{Node: h.Name, Role: "witness"})
		}
		w.Sleep(voterChangeTime)
		for end := time.Now().Add(voterChangeTime); time.Now().Before(end); w.Sleep(time.Millisecond) {
			if w.Leader() != host {
				w.Fail("%s, the only host, is not the leader", host.Name)
			}
		}
	})
}

// The cluster survives the failure of any one node, although the witness is far away.
func TestFarWitness(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		for _, h := range []*Host{witness, other} {
			h.PowerOff()
			w.stays("g1", holder, 5*time.Second)
			w.startAndSettle(h)
		}
		repair := w.CutPath(holder, other)
		w.stays("g1", holder, 5*time.Second)
		repair()
		w.startAndSettle(other)
		holder.PowerOff()
		w.HeldWithin(farFailover)
		w.stays("g1", other, 5*time.Second)
	})
}

// The witness's host name resolves to a new address. The hosts follow it, so a later failover still has a quorum.
func TestWitnessIsRenumbered(t *testing.T) {
	need.Time(t)
	farWitness(t, func(w *World, holder, other, _ *Host) {
		w.Renumber("192.0.2.2")
		w.stays("g1", holder, 90*time.Second)
		w.Rejoined()
		holder.PowerOff()
		w.HeldWithin(farFailover)
		w.stays("g1", other, 5*time.Second)
	})
}

// Both hosts die, one after the other. The first one returns, and has to catch up from the witness's log.
func TestHostCatchesUpFromWitness(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		first, second := w.Host("b"), w.Host("a")
		first.PowerOff()
		w.Sleep(time.Second)
		second.PowerOff()
		w.Sleep(time.Second)
		first.Start()
		w.HeldWithin(10 * time.Second)
	})
}

// The standby dies at the moment when the witness boots. The holder gets its group back after the startup wait.
func TestStandbyDiesWhileWitnessBoots(t *testing.T) {
	farWitness(t, func(w *World, _, _, witness *Host) {
		w.judgeOnlySafety()
		w.startAndSettle(witness)
		for range 3 {
			leader := w.awaitLeader(witness)
			standby := w.Hosts(leader, witness)[0]
			w.Move("g1", leader)
			w.failFor(3*time.Second, powerOff, witness)
			standby.PowerOff()
			w.Sleep(state.LAN.Lease)
			w.HeldWithin(10 * time.Second) // an election, which may need a second attempt
			w.startAndSettle(standby)
			w.Sleep(5 * time.Second)
		}
	})
}

// The hosts reach only the witness, so no quorum can tell the holder of the other host's claim. The group still moves, after
// one lease and without an outage.
func TestPlannedMoveAcrossACutLink(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := w.Holder("g1")
		standby := w.Hosts(holder, w.Host("c"))[0]
		w.CutPath(holder, standby)
		w.Sleep(5 * time.Second)
		mustCall(holder, api.DrainRequest{Node: holder.Name, On: true})
		w.awaitHolder("g1", standby, handoverTime)
		w.stays("g1", standby, 10*time.Second)
	})
}

// With the link between the hosts cut, only the witness can tell the holder of the standby's claim. After a failed check, the
// group therefore moves one lease later than usual.
func TestFailedCheckAcrossACutLink(t *testing.T) {
	for _, weight := range []int{0, -20} {
		t.Run(fmt.Sprint("weight ", weight), func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				w.expect(failedCheck, failover)
				holder, standby := useServiceCheck(w, func(g *state.Group) {
					g.Checks[0].Weight = weight
					g.Preempt = weight != 0
				})
				w.CutPath(holder, standby)
				w.Sleep(recoveryTime + 600*time.Millisecond) // until just after a run of the check
				holder.SetService(false)
				w.awaitHolder("g1", standby, ServiceCheck().Interval+failoverTime+state.LAN.Renew)
				w.stays("g1", standby, 10*time.Second)
			})
		})
	}
}
