package world

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

var twoLinks = linked(withWitness(serviceNetwork, web()), serviceNetwork, managementNetwork)

// awaitHealth waits until the cluster is healthy in every respect.
func (w *World) awaitHealth() {
	if found := w.awaitRecovery(nil, damping); len(found) > 0 {
		w.Fail("the cluster is not healthy: %q", found)
	}
}

// ipLinks returns the interfaces of a host's IP links to a peer that are up.
func ipLinks(h, peer *Host) (interfaces []string) {
	for _, l := range mustCall(h, api.StatusRequest{}).Links {
		if l.Peer == peer.Name && l.Up && !l.Frames {
			interfaces = append(interfaces, l.Interface)
		}
	}
	return slices.Sorted(slices.Values(interfaces))
}

// Raft keeps its leader when either link between two hosts fails, although its connections were on that link.
func TestRaftSurvivesTheLossOfALink(t *testing.T) {
	pair := linked(Setup{Hosts: 2, Network: secondNetwork, Spec: specOf(web("probe: false"))}, secondNetwork, managementNetwork)
	Play(t, pair, func(w *World) {
		w.expect()
		w.Sleep(10 * time.Second)
		leader := w.awaitLeader()
		term := leader.Node().RunningMember().Raft.Term()
		for phase := range time.Duration(8) {
			network := pair.Links[phase%2]
			w.Sleep(3*time.Second + phase*70*time.Millisecond)
			repair := w.CutCable(w.hosts[phase/2%2], network)
			w.Sleep(statusDelay)
			for _, h := range w.hosts {
				w.token(h)
				if list := mustCall(h, api.StatusRequest{}).Conditions; !list.Has(condition.LinkDown, h.Name) {
					w.Fail("%s does not report that %s is down: %v", h.Name, network, list)
				}
			}
			repair()
		}
		if now := leader.Node().RunningMember().Raft.Term(); now != term {
			w.Fail("the term has risen from %d to %d", term, now)
		}
	})
}

// After a power failure, one switch may stay off.
func TestColdStartWithoutTheFirstLink(t *testing.T) {
	Play(t, linked(Setup{Hosts: 3, Spec: specOf(web())}, managementNetwork, secondNetwork), func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(5 * time.Second)
		for _, h := range w.hosts {
			h.PowerOff()
		}
		w.RebootSwitch(managementNetwork)
		for _, h := range w.hosts {
			h.Start()
		}
		w.Rejoined()
	})
}

// A holder that keeps its lease through a second link hands over as in a planned move.
func TestPulledCableCostsAHandover(t *testing.T) {
	for name, setup := range map[string]Setup{"two links": twoLinks, "frames": withWitness(serviceNetwork, web(), outer())} {
		for _, first := range []victim{theHolder, leadingHolder} {
			t.Run(fmt.Sprint(name, ", ", first), func(t *testing.T) {
				Play(t, setup, func(w *World) {
					w.expect(plannedMove)
					holder := everydaySetup{}.prepare(w, first)[theHolder]
					w.Sleep(5 * time.Second)
					w.PullCable(holder, serviceNetwork)
					w.stays("g1", w.awaitTakeover("g1", holder, 20*time.Millisecond), 20*time.Second)
				})
			})
		}
	}
}

// The witness is off, and the standby loses the cable that the cluster uses. The clients' network still connects the hosts.
func TestFramesCompleteAQuorum(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.expect(harmless)
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		w.hosts[2].PowerOff()
		w.Sleep(5 * time.Second)
		w.PullCable(w.Hosts(holder)[0], managementNetwork)
		w.stays("g1", holder, time.Minute)
	})
}

// Links can be added, reordered and removed without a move, also the one by which the cluster knows a node.
func TestLinksChangeUnderARestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Network: serviceNetwork, Spec: specOf(web())}, func(w *World) {
		w.expect(harmless)
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		for _, links := range [][]string{
			{serviceNetwork, managementNetwork}, {managementNetwork, secondNetwork, serviceNetwork}, {secondNetwork, serviceNetwork}, {serviceNetwork},
		} {
			for _, h := range w.hosts {
				restartHold(w, h, 10*time.Second)
				h.Stop()
				w.fault(func() { h.links = links }, "%s listens on %v", h.Name, links)
				h.Start()
				w.stays("g1", holder, 15*time.Second)
			}
			w.awaitHealth()
			want := slices.Sorted(slices.Values(links))
			if got := ipLinks(holder, w.Hosts(holder)[0]); len(links) > 1 && !slices.Equal(got, want) || len(links) == 1 && got != nil {
				w.Fail("the links are on %v, want %v", got, want)
			}
		}
	})
}

// The cable that fails also carries Raft, so no leader can reunite the set.
func TestSetMovesAsOneWithoutALeader(t *testing.T) {
	Play(t, Setup{Hosts: 2, Network: serviceNetwork, Spec: specOf(router()...)}, func(w *World) {
		w.expect(plannedMove)
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		w.PullCable(holder, serviceNetwork)
		next := w.awaitTakeover("g1", holder, 20*time.Millisecond)
		w.Within(20*time.Millisecond, "g2 follows", func() bool { return w.holder(netip.MustParseAddr("10.1.1.2")) == next })
	})
}

// Each host lists a second address, but the two are on different networks, as after a typing error.
func TestPairNeedsALinkThatExists(t *testing.T) {
	pair := linked(Setup{Hosts: 2, Network: serviceNetwork, Spec: specOf(web(fallsBack))}, serviceNetwork, managementNetwork)
	Play(t, pair, func(w *World) {
		w.expect(harmless)
		w.Sleep(10 * time.Second)
		warns := func(h *Host) bool { return mustCall(h, api.StatusRequest{}).Conditions.Has(condition.TwoVoters, "") }
		if slices.ContainsFunc(w.hosts, warns) {
			w.Fail("a pair with a second link is told that it needs a witness")
		}
		h := w.hosts[1]
		restartHold(w, h, 10*time.Second)
		h.Stop()
		w.fault(func() { h.links = []string{serviceNetwork, secondNetwork} }, "%s listens on the wrong network", h.Name)
		h.Start()
		w.Within(15*time.Second, "both hosts warn", func() bool { return warns(w.hosts[0]) && w.hosts[1].Node() != nil && warns(h) })
	})
}

// The history dates the outage from the last hello, and so shows the operator that the failover was as quick as documented.
func TestHistoryOfASilentCut(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(10 * time.Second)
		holder, since := w.Holder("g1"), time.Now()
		w.CutCable(holder, serviceNetwork)
		next := w.awaitTakeover("g1", holder, 1500*time.Millisecond)
		took := time.Since(since)
		w.Sleep(5 * time.Second)
		events := eventsAt(next, since)
		i := slices.IndexFunc(events, func(e *state.Event) bool { return e.Kind == state.EventHolder })
		if i < 0 {
			w.Fail("the history lacks the failover")
		} else if recorded := events[i].Duration; recorded > took+700*time.Millisecond {
			w.Fail("the failover took %v, but the history has %v", took, recorded)
		}
	})
}

// A daemon that starts has no report with the holder's MAC address, so the holder's frames have to find it.
func TestRestartedHostIsReachedThroughFrames(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.judgeOnlySafety()
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		standby := w.Hosts(holder)[0]
		w.PullCable(holder, managementNetwork)
		w.Sleep(5 * time.Second)
		standby.Stop()
		w.Sleep(10 * time.Second)
		standby.Start()
		w.Within(5*time.Second, "the holder has its lease again", func() bool { return holder.Node().RunningMember().Lease.HasLease() })
	})
}

// A daemon that starts has forgotten that its port is dead, and must not preempt before it has found that out again.
func TestRestartedHostDoesNotPreemptThroughADeadPort(t *testing.T) {
	Play(t, withWitness(managementNetwork, web()), func(w *World) {
		w.expect(deadPort)
		a, b := w.Host("a"), w.Host("b")
		w.awaitHealth()
		w.Unplug(a)
		w.awaitHolder("g1", b, 2*time.Second)
		a.Stop()
		a.Start()
		w.stays("g1", b, 10*time.Second)
	})
}
