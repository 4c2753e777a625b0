package world

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// failover limits the downtime after a failure under the default profile: one lease and a small margin.
const failover = 1050 * time.Millisecond

// failures are the possible failures of a host. Each function returns one that repairs it.
var failures = []struct {
	name string
	fail func(*World, *Host) (mend func())
}{
	{"kill -9", func(_ *World, h *Host) func() { h.Kill(); return h.Start }},
	{"power off", func(_ *World, h *Host) func() { h.PowerOff(); return h.Start }},
	{"suspended", func(_ *World, h *Host) func() { h.Halt(); return h.Continue }},
	{"cut off", (*World).Isolate},
	{"nothing arrives at it", func(w *World, h *Host) func() { return w.CutDirection(w.Hosts(h), []*Host{h}) }},
	{"nothing arrives from it", func(w *World, h *Host) func() { return w.CutDirection([]*Host{h}, w.Hosts(h)) }},
}

// eachFailure runs a scenario with each failure, for the leader and for another host.
func eachFailure(t *testing.T, scenario func(w *World, fails *Host, fail func() (mend func()))) {
	for _, f := range failures {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, leader %v", f.name, leads), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
					leader, fails, _ := roles(w)
					if leads {
						fails = leader
					}
					scenario(w, fails, func() func() { return f.fail(w, fails) })
				})
			})
		}
	}
}

// stays fails the scenario if a host stops answering for a group within a time.
func (w *World) stays(group string, holder *Host, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); w.Sleep(time.Millisecond) {
		if !holder.Holds(group) {
			w.Fail("%s no longer answers for %s, although nothing happened to it", holder.Name, group)
		}
	}
}

// After each kind of failure of a group's holder, another host soon answers for it and keeps it.
func TestHolderFails(t *testing.T) {
	eachFailure(t, func(w *World, holder *Host, fail func() func()) {
		w.Move("g1", holder)
		w.Sleep(time.Second)
		mend := fail()
		w.Within(failover, "another host serves", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
		next := w.Holder("g1")
		w.stays("g1", next, time.Second)
		mend()
		w.stays("g1", next, 5*time.Second)
	})
}

// After each kind of failure of a host without a group, the holder continues to answer, and can still be replaced.
func TestBystanderFails(t *testing.T) {
	eachFailure(t, func(w *World, bystander *Host, fail func() func()) {
		holder := w.Hosts(bystander)[0]
		w.Move("g1", holder)
		w.Sleep(time.Second)
		mend := fail()
		w.stays("g1", holder, 2*time.Second)
		w.Move("g1", w.Hosts(bystander, holder)[0])
		w.Move("g1", holder)
		mend()
		w.stays("g1", holder, 5*time.Second)
	})
}

// One direction between any two hosts fails. All groups still have a holder.
func TestOneWayIsLost(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		for _, from := range w.Hosts() {
			for _, to := range w.Hosts(from) {
				mend := w.CutDirection([]*Host{from}, []*Host{to})
				w.Sleep(time.Second)
				w.HeldWithin(failover)
				mend()
				w.Sleep(2 * time.Second)
				w.HeldWithin(failover)
			}
		}
	})
}

// For each partition into two parts, the majority soon has all groups.
func TestPartitions(t *testing.T) {
	for _, hosts := range []int{3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: hosts}, func(w *World) {
			for sides := 1; sides < 1<<hosts; sides++ {
				var minority []*Host
				for i, h := range w.Hosts() {
					if sides&(1<<i) != 0 {
						minority = append(minority, h)
					}
				}
				if 2*len(minority) > hosts {
					continue
				}
				majority := w.Hosts(minority...)
				there, back := w.CutDirection(minority, majority), w.CutDirection(majority, minority)
				w.Within(2*failover, "the majority has all groups", func() bool { return holdsAll(w, majority) })
				there()
				back()
				w.Sleep(3 * time.Second)
				w.HeldWithin(failover)
				for i, h := range w.Hosts() { // so that the next minority has something to lose
					w.Move(fmt.Sprint("g", i+1), h)
				}
			}
		})
	}
}

// holdsAll reports whether the given hosts hold all groups.
func holdsAll(w *World, hosts []*Host) bool {
	held := 0
	for i := range w.setup.Groups {
		for _, h := range hosts {
			if h.Holds(fmt.Sprint("g", i+1)) {
				held++
			}
		}
	}
	return held == w.setup.Groups
}

// A partition ends at any moment during a takeover, while an operator moves another group.
func TestHealsDuringTakeover(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		for after := 790 * time.Millisecond; after <= 1140*time.Millisecond; after += 11 * time.Millisecond {
			alone := w.Hosts()[int(after/time.Millisecond)%3]
			others := w.Hosts(alone)
			w.Move("g1", alone)
			w.Move("g2", others[0])
			w.Sleep(time.Second)
			mend := w.Isolate(alone)
			w.Sleep(after)
			mend()
			others[0].try("move g2", func(ctx context.Context, node api.Daemon) error {
				_, err := api.Call(ctx, node, api.MoveRequest{Group: "g2", Node: others[1].Name})
				return err
			})
			w.HeldWithin(failover)
			w.Sleep(2 * time.Second)
		}
	})
}

// shortest is the shortest lease that the benchmarks measure.
var shortest = state.Profile{Name: "custom", Renew: 5 * time.Millisecond, Lease: 22 * time.Millisecond, Margin: 5 * time.Millisecond}

// The profile changes while a group is held. The holder continues to answer, and the next failover has the timing of
// the new profile.
func TestProfileChanges(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, p := range []state.Profile{state.Fast, shortest, state.WAN, state.LAN} {
			w.Settle()
			holder := w.Holder("g1")
			setProfile(w, w.Hosts(holder)[0], p)
			w.stays("g1", holder, 5*time.Second)
			holder.Kill()
			w.Within(p.Lease+100*time.Millisecond, "another host serves", func() bool { return w.Holder("g1") != nil })
			holder.Start()
			w.Sleep(5 * time.Second)
		}
	})
}

// If a host does not return during its restart-hold, it is replaced when the restart-hold ends, and not earlier.
func TestHoldRunsOut(t *testing.T) {
	const lasts = 6 * time.Second
	for _, end := range []func(*Host){(*Host).Stop, (*Host).Kill} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			_, holder, _ := roles(w)
			restartHold(w, holder, lasts)
			end(holder)
			w.stays("g1", holder, lasts*3/4) // its own part is shorter than what the voters promise
			w.Within(lasts/2, "another host serves", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
		})
	}
}

// The network of all hosts fails for a moment. Connections go on only if each group returns to the host that had it.
func TestNetworkFailsForAMoment(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 6}, func(w *World) {
		holders := func() (list []string) {
			for i := range w.setup.Groups {
				list = append(list, w.Holder(fmt.Sprint("g", i+1)).Name)
			}
			return list
		}
		w.Sleep(3 * time.Second)
		before := holders()
		for range 5 {
			var mend []func()
			for _, h := range w.Hosts() {
				mend = append(mend, w.Isolate(h))
			}
			w.Sleep(2 * time.Second)
			for _, do := range mend {
				do()
			}
			w.HeldWithin(3 * time.Second)
			w.Sleep(3 * time.Second)
			if now := holders(); !slices.Equal(before, now) {
				w.Fail("the groups were on %v, and are on %v", before, now)
			}
		}
	})
}

// TCP sends again after ever longer pauses. A host that is connected again does not wait for the next of them. Nor does it blame the others for
// the connections that failed meanwhile, for which the leader would make way.
func TestHostIsBackSoonAfterACut(t *testing.T) {
	for _, cut := range []time.Duration{3500 * time.Millisecond, 7 * time.Second} {
		Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
			learner, leader := w.learner(), w.Leader()
			for _, h := range []*Host{learner, w.Hosts(learner, leader)[0]} {
				// Between two heartbeats. If only an answer is lost, the leader has nothing to send again, and waits for up to 11 s.
				w.Sleep(time.Until(loop.NextBeat(time.Now(), state.LAN.Renew)) + state.LAN.Renew/2)
				mend := w.Isolate(h)
				w.Sleep(cut)
				mend()
				w.Sleep(200 * time.Millisecond) // it has a lease again
				if warns(leader, condition.TCPBlocked, h.Name+" cannot open") {
					w.Fail("%s blames a firewall", h.Name)
				}
				w.Within(2800*time.Millisecond, "the leader counts on "+h.Name, func() bool { return w.statusAt(leader).Groups[0].Standbys+1 == 4 })
				w.Sleep(3 * time.Second)
				if w.Leader() != leader {
					w.Fail("%s does not lead any more", leader.Name)
				}
			}
		})
	}
}

// After a short time without a majority, the holder does not first ask the network whether somebody else has its address.
func TestShortOutageIsNotFollowedByAProbe(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		g := groupsOf(w.setup)[0]
		g.Probe = true
		w.apply(w.Leader(), g)
		w.Sleep(3 * time.Second)
		hosts := w.Hosts()
		one, other := w.Isolate(hosts[0]), w.Isolate(hosts[1])
		w.Sleep(state.LAN.Lease + 200*time.Millisecond)
		one()
		other()
		w.HeldWithin(200 * time.Millisecond)
		w.Sleep(5 * time.Second)
		holder := w.Holder("g1")
		w.Isolate(holder)
		w.Within(failover, "nor does the next holder", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
	})
}
