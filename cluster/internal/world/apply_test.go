package world

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

func prefix(group int) netip.Prefix { return netip.PrefixFrom(addressOf(group), 24) }

// A specification that no host could serve is refused, and the running one is not disturbed. Hosts that are down or
// unreachable do not delay the answer.
func TestApplyRefusesWhatNoHostCanServe(t *testing.T) {
	need.Time(t)
	tests := []struct {
		name   string
		change func(*state.Group)
		want   string
	}{
		{
			name: "a mistyped interface",
			change: func(g *state.Group) {
				g.Interface = "eht0"
				g.Addresses[0].Interface = "eht0"
			},
			want: "groups[g1].interface: no node could hold g1 (",
		},
		{
			name: "a second address on a missing interface",
			change: func(g *state.Group) {
				g.Addresses = append(g.Addresses, state.Address{Prefix: prefix(5), Interface: "eth0.20"})
			},
			want: "create eth0.20 on the hosts",
		},
		{
			name:   "an address that another host uses",
			change: func(g *state.Group) { g.Addresses[0].Prefix = prefix(7) },
			want:   "groups[g1].addresses[0]: 10.0.1.8 is in use by the host 02:09:09:09:09:09",
		},
		{
			name:   "a check that fails everywhere",
			change: func(g *state.Group) { g.Checks = []state.CheckUse{{Name: "uplink"}} },
			want:   "check uplink fails (it has no interface eth9)",
		},
		{
			name:   "only unknown nodes",
			change: func(g *state.Group) { g.Nodes = []string{"z"} },
			want:   "the group's `nodes` do not name it",
		},
	}
	uplink := state.Check{Name: "uplink", Interface: "eth9", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}

	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		w.Occupy(7)
		holder := w.Holder("g1")
		others := w.Hosts(holder)
		others[0].PowerOff()
		w.BlockNewConnections(others[1])
		w.Sleep(time.Second)

		good := groupsOf(w.setup)[0]
		good.Probe = true
		for _, tt := range tests {
			g := good
			g.Addresses = slices.Clone(good.Addresses)
			tt.change(&g)
			groups, checks := []state.Group{g}, []state.Check{uplink}
			for _, request := range []api.ApplyRequest{
				{Groups: groups, Checks: checks},
				{Groups: groups, Checks: checks, DryRun: true},
				{Groups: groups, Checks: checks, Partial: true},
			} {
				_, err := callWithin(5*time.Second, others[2], request)
				if err == nil || !strings.Contains(err.Error(), tt.want) {
					w.Fail("apply with %s: got error %v, want one that contains %q", tt.name, err, tt.want)
				}
			}
			if !holder.Holds("g1") {
				w.Fail("apply with %s took a working address down", tt.name)
			}
		}

		good.Addresses = append(good.Addresses, state.Address{Prefix: prefix(5), Interface: "eth0"})
		if _, err := callWithin(5*time.Second, others[2], api.ApplyRequest{Groups: []state.Group{good}}); err != nil {
			w.Fail("apply of a valid specification: %v", err)
		}
	})
}

// During a pause, a new member of a `together` set goes to the holder of the set. If that host is excluded from the new
// group, apply reports that the group has no holder.
func TestGroupJoinsTogetherSetDuringPause(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		leader, holder, third := roles(w)
		set := groupsOf(w.setup)
		for i := range set {
			set[i].Together = "s"
		}
		set[2].Nodes = []string{leader.Name, third.Name}
		w.apply(leader, set[:1]...)
		mustCall(leader, api.PauseRequest{On: true})
		w.Sleep(time.Second)

		w.apply(leader, set[:2]...)
		if !holder.Holds("g2") {
			w.Fail("%s does not serve the new group", holder.Name)
		}
		result := mustCall(leader, api.ApplyRequest{Groups: set, Force: true})
		if len(result.Unheld) != 1 || !strings.Contains(result.Unheld[0], "failover is paused") {
			w.Fail("apply reports %q as unheld, want g3 because of the pause", result.Unheld)
		}
	})
}

// When a command returns, it is in effect on all hosts, including slow ones. The next line of a script can rely on it.
func TestCommandsTakeEffectBeforeTheyReturn(t *testing.T) {
	t.Run("apply", func(t *testing.T) {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, holder, _ := roles(w)
			w.Delay([]*Host{leader}, []*Host{holder}, 30*time.Millisecond)
			w.apply(leader)
			w.expectNoHolder("g1", "apply has deleted it")
		})
	})
	t.Run("pause", func(t *testing.T) {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, holder, third := roles(w)
			w.Delay([]*Host{leader}, []*Host{third}, 30*time.Millisecond)
			mustCall(leader, api.PauseRequest{On: true})
			holder.Kill()
			w.Sleep(2 * failoverTime)
			w.expectNoHolder("g1", "failover is paused")
		})
	})
}

// A successor that learns late of a group's deletion does not take the address over when the holder releases it.
func TestDeletedAddressDoesNotComeBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, lagging := roles(w)
		w.Sleep(2 * time.Second)
		lagging.SlowDisk(2 * time.Second)
		watched := w.inBackground(func() {
			w.Within(time.Second, "the holder releases g1", func() bool { return !holder.Holds("g1") })
			for range 300 {
				w.Sleep(10 * time.Millisecond)
				w.expectNoHolder("g1", "apply has deleted it")
			}
		})
		w.apply(leader)
		<-watched
		lagging.SlowDisk(0)
		w.apply(leader, groupsOf(w.setup)...)
	})
}

// When an address passes to a group that is assigned to another host, its holder hands it over. That is not a failover, although
// the holder has all addresses of that group for a moment.
func TestAddressPassesToAnotherGroup(t *testing.T) {
	for _, swaps := range []bool{false, true} {
		Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
			first, second := w.Host("a"), w.Host("b")
			groups := groupsOf(w.setup)
			groups[0].Priorities = map[string]int{first.Name: 200}
			groups[1].Priorities = map[string]int{second.Name: 200}
			before := slices.Clone(groups)
			if swaps {
				before[0].Addresses, before[1].Addresses = before[1].Addresses, before[0].Addresses
			} else {
				before[0].Addresses = slices.Concat(groups[0].Addresses, groups[1].Addresses)
				before = before[:1]
			}
			w.judgeOnlySafety() // The other checks expect each address in its own group.
			w.apply(first, before...)
			for i, g := range before {
				mustCall(first, api.MoveRequest{Group: g.Name, Node: w.hosts[i].Name})
			}
			w.Sleep(5 * time.Second)

			second.SlowDisk(100 * time.Millisecond) // It learns of the change last.
			since := time.Now()
			w.apply(first, groups...)
			w.Sleep(5 * time.Second)
			w.stays("g1", first, time.Second)
			w.stays("g2", second, time.Second)
			for _, e := range first.Node().RunningMember().View().History {
				if !e.At.Before(since) && e.Fault {
					w.Fail("the history has a fault: %+v", e)
				}
			}
		})
	}
}

// A holder that learns of the change last must not take the claim to one of its former addresses for a move of its whole group.
func TestOtherAddressesStayWhenOnePassesToAnotherGroup(t *testing.T) {
	for _, release := range []*state.Hook{nil, {Path: "/release", Timeout: time.Second}} {
		for lagging := range 2 {
			t.Run(fmt.Sprint("release script ", release != nil, ", lagging host ", lagging), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
					w.judgeOnlySafety() // The judge expects each address in its own group.
					groups := groupsOf(w.setup)
					for i := range groups {
						extra := state.Address{Prefix: prefix(10 + i), Interface: serviceNetwork}
						groups[i].Addresses = append(groups[i].Addresses, extra)
						groups[i].Release = release
					}
					w.apply(w.hosts[0], groups...)
					for i, g := range groups {
						mustCall(w.hosts[0], api.MoveRequest{Group: g.Name, Node: w.hosts[i].Name})
					}
					w.Sleep(5 * time.Second)

					w.hosts[lagging].SlowDisk(100 * time.Millisecond)
					since := time.Now()
					first, second := slices.Clone(groups[0].Addresses), slices.Clone(groups[1].Addresses)
					first[1], second[1] = second[1], first[1]
					groups[0].Addresses, groups[1].Addresses = first, second
					w.apply(w.hosts[0], groups...)
					w.Sleep(5 * time.Second)
					for i, g := range groups {
						if outages := w.outages(g.Name, since); len(outages) > 0 {
							w.Fail("the first address of %s was down: %+v", g.Name, outages)
						}
						if holder := w.holder(g.Addresses[1].Prefix.Addr()); holder != w.hosts[i] {
							w.Fail("the new address of %s is not on %s", g.Name, w.hosts[i].Name)
						}
					}
					for _, e := range eventsAt(w.hosts[0], since) {
						if e.Kind == state.EventHolder {
							w.Fail("the history has a move: %+v", e)
						}
					}
				})
			})
		}
	}
}

// A lease that is too short for the round trip to the voters is refused, because no node could hold it.
func TestProfileThatCostsTheQuorumIsRefused(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.Move("g1", holder)
		w.Delay([]*Host{witness}, w.Hosts(witness), 300*time.Millisecond)
		w.Sleep(10 * time.Second)
		standby.Stop()
		w.awaitLeader(standby)
		_, err := call(holder, api.ProfileRequest{Set: new(state.Fast)})
		if err == nil || !strings.Contains(err.Error(), "the round trip to c takes") {
			w.Fail("changing to the profile fast: %v", err)
		}
		w.stays("g1", holder, 5*time.Second)
	})
}

// A group keeps its assignment when its address is replaced. If the new address cannot be served, no node may report
// the group as held.
func TestReplacedAddressIsReportedAsUnheld(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		w.Occupy(7)
		learner := w.learner()
		holder := w.Hosts(learner, w.Leader())[0]
		w.Move("g1", holder)
		w.Delay([]*Host{holder}, []*Host{learner}, 20*time.Millisecond) // the holder's reports arrive last
		g := groupsOf(w.setup)[0]
		g.Probe = true
		g.Addresses[0].Prefix = prefix(7)
		for _, at := range w.Hosts() {
			result, err := call(at, api.ApplyRequest{Groups: []state.Group{g}, Force: true})
			if len(result.Unheld) == 0 {
				w.Fail("apply on %s reports the group as held (error: %v)", at.Name, err)
			}
			for range 30 {
				w.Sleep(100 * time.Millisecond)
				for _, h := range w.Hosts() {
					if w.statusAt(h).Groups[0].Holder != "" {
						w.Fail("the status on %s reports the group as held", h.Name)
					}
				}
			}
			w.apply(at, groupsOf(w.setup)...)
			w.Sleep(time.Second)
		}
	})
}
