package world

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// A failover waits for neither a disk nor a leader, so it takes one lease however slow the disks are.
func TestFailoverWaitsForNoDisk(t *testing.T) {
	need.Time(t)
	const hangs = time.Hour
	for _, latency := range []time.Duration{time.Millisecond, 100 * time.Millisecond, time.Second, hangs} {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v, leader %t", latency, leads), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
					holder, other, _ := roles(w)
					if !leads {
						holder = other
					}
					w.Move("g1", holder)
					w.Sleep(2 * time.Second)
					for _, h := range w.hosts {
						h.SlowDisk(latency)
					}
					w.Sleep(time.Second)
					w.Isolate(holder)
					w.awaitTakeover("g1", holder, failoverTime)
					for _, h := range w.hosts {
						h.SlowDisk(0)
					}
				})
			})
		}
	}
}

// All hosts boot at once with slow disks, as after a power failure. The election timeout must allow for the syncs.
func TestStartWithSlowDisks(t *testing.T) {
	need.Time(t)
	for latency, limit := range map[time.Duration]time.Duration{
		700 * time.Millisecond:  30 * time.Second,
		1500 * time.Millisecond: 60 * time.Second,
	} {
		for seed := range uint64(4) {
			Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
				w.judgeOnlySafety()
				for _, h := range w.hosts {
					h.SlowDisk(latency)
					h.PowerOff()
				}
				var starts sync.WaitGroup
				for _, h := range w.hosts {
					starts.Go(h.Start)
				}
				w.HeldWithin(limit)
				starts.Wait()
			})
		}
	}
}

// A host whose disk hangs cannot learn that it was assigned a group. The leader passes it over, even if it is
// preferred.
func TestHostWithHungDiskIsPassedOver(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, hangs := roles(w)
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{hangs.Name: 200}
		w.apply(leader, g)
		hangs.SlowDisk(time.Hour)
		w.Within(15*time.Second, "the status reports the disk", func() bool {
			return warns(leader, condition.DiskHung, hangs.Name)
		})
		if _, err := call(leader, api.DrainRequest{Node: holder.Name, On: true}); err != nil || !leader.Holds("g1") {
			w.Fail("the drain does not move the group to %s: %v", leader.Name, err)
		}
		expectRefusal(leader, api.MoveRequest{Group: "g1", Node: hangs.Name}, "its disk is hung")
		expectRefusal(leader, api.DrainRequest{Node: leader.Name, On: true}, "g1 would be down")
		g.Priority++
		result, err := call(leader, api.ApplyRequest{Groups: []state.Group{g}})
		if err != nil || !strings.Contains(strings.Join(result.Warnings, " "), "a node has not applied the change") {
			w.Fail("apply returns the warnings %q and the error %v", result.Warnings, err)
		}
		hangs.SlowDisk(0)
		w.Within(10*time.Second, "the warning ends", func() bool { return !warns(leader, condition.DiskHung, "") })
	})
}

// A standby whose disk has failed cannot learn that the leader has assigned it a group. It still takes over from a
// holder whose service is down.
func TestStandbyWithFailedDiskReplacesFailingHolder(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := w.awaitLeader(w.Host("c"))
		standby := w.Hosts(holder, w.Host("c"))[0]
		g := groupsOf(w.setup)[0]
		g.Checks = []state.CheckUse{{Name: ServiceCheck().Name}}
		w.applyWithCheck(holder, g, ServiceCheck())
		w.Sleep(checkFailoverTime) // until both hosts have run the check
		w.Move("g1", holder)
		w.Sleep(2 * time.Second)

		standby.FullDisk(true)
		w.Within(settleTimeout, "the disk has failed", func() bool { return warns(holder, condition.DiskFailed, "") })
		holder.SetService(false)
		w.awaitHolder("g1", standby, checkFailoverTime)
		w.stays("g1", standby, 5*time.Second)
	})
}

// The same holds if the holder's switch port drops the address, although the leader reassigns the group at once.
func TestStandbyWithFailedDiskReplacesUnreachableHolder(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.expect(filteredPort)
		enableProbes(w)
		holder := w.awaitLeader(w.Host("c"))
		standby := w.Hosts(holder, w.Host("c"))[0]
		w.Move("g1", holder)
		w.Sleep(2 * time.Second)

		standby.FullDisk(true)
		w.FilterVIPs(holder)
		w.awaitHolder("g1", standby, 2*portFailoverTime)
		w.stays("g1", standby, 10*time.Second)
	})
}

// A voter whose disk was full for a moment grants longer leases again afterwards. Here the holder needs that voter.
func TestLeaseGrowsAfterFullDisk(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		holder := w.Holder("g1")
		voter := w.Hosts(holder)[0]
		repair := voter.RefuseWrites("voter")
		setProfile(w, voter, state.Fast)
		w.awaitLog("cannot store the maximum lease")
		repair()
		setProfile(w, voter, state.WAN)
		w.Within(recoveryTime, "the holder has the longer lease", func() bool {
			return -holder.Node().RunningMember().Lease.SinceLeaseExpiry() > state.LAN.Lease
		})
	})
}

// A node that has just booted may know no members, not even itself. Its disk can be the reason why no leader is elected.
func TestFailedDiskIsReportedWithoutALeader(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		a.PowerOff()
		b.PowerOff()
		a.Start()
		w.Sleep(time.Second)
		a.FullDisk(true)
		b.Start()
		w.Within(recoveryTime, "a reports its disk", func() bool { return warns(a, condition.DiskFailed, "no space left") })
	})
}
