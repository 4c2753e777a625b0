package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/script"
	"vipd/e2e/need"
	"vipd/vip"
)

// The tests in this file prove the boundaries between the tiers.

// Whatever the control tier does, no two hosts serve one address or run its hooks, and no acknowledged command is lost.
// The usual faults occur at the same time, including rollbacks of a disk.
func TestAdversaryWithRandomFaults(t *testing.T) {
	need.Time(t)
	for seed := range searchSeeds([]uint64{1, 2, 3, 4, 5, 6}) {
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup, _ := randomSetup(seed)
			setup.WithAdversary = true
			run(t, setup, func(w *World) {
				w.installRandomHooks()
				o := newOperator(w, false)
				victim := w.rollbackVictim()
				victim.backUp()
				end := w.Hijack()
				w.beginSchedule(seed)
				w.injectRandomFaults(seed, o)
				if victim.mayRollBack(o) {
					victim.RollBack(victim.backup) // The schedule itself does that only now and then.
					w.Sleep(10 * time.Second)
				}
				w.repairNetwork()
				end()
				w.Sleep(settleTimeout)
				if leader := w.Leader(); leader == nil || warns(leader, condition.NoQuorum, "has not finished joining") {
					// An adversary may shrink the voters to a node that is then lost or removed. See core/README.md.
					t.Log("no leader remains, so it is not checked that commands have survived")
					return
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

// A leader that has just restarted does not know all members until it has applied its log. The control tier cannot use that
// moment to remove a voter, whose name a host with an empty disk could then take.
func TestAdversaryRemovesAVoterAtANewLeader(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, WithAdversary: true}, func(w *World) {
		victim := w.Host("c")
		victim.Stop()
		w.HijackWith(func(ctx context.Context, s core.Services) {
			removal := state.Command{Remove: &state.Remove{Node: victim.Name}}
			_ = loop.Await(ctx, func() (bool, error) { return s.Log.CommitHere(ctx, removal) == nil, nil }, s.Raft.Elections())
			<-ctx.Done()
		})
		for _, h := range w.Hosts(victim) {
			h.Kill()
		}
		for _, h := range w.Hosts(victim) {
			h.Start()
		}
		leader := w.awaitLeader(victim)
		w.Sleep(time.Second)
		if leader.Node().RunningMember().View().Nodes[victim.Name] == nil {
			w.Fail("%s was removed", victim.Name)
		}
	})
}

// The control tier cannot take a prepare script out of the lease by passing it off as another script.
func TestAdversaryRunsAHookAsAnOrdinaryScript(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, WithAdversary: true}, func(w *World) {
		scripts := addHooks(w)
		w.HijackWith(func(ctx context.Context, s core.Services) {
			_, _ = s.Scripts.Exec(ctx, script.Command{Path: "/prepare"}) // The record of the scripts shows the result.
			<-ctx.Done()
		})
		w.Sleep(time.Second)
		scripts.expect()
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

// puppets hands the control tier of every daemon to the scenario, after all addresses have been released.
func puppets(w *World) map[string]core.Services {
	var all sync.Map
	w.HijackWith(func(ctx context.Context, s core.Services) {
		for _, ip := range w.addresses() {
			s.Lease.Claim([]lease.Want{{Address: ip, Rank: lease.None}})
		}
		all.Store(s.Self.Node, s)
		<-ctx.Done()
	})
	w.Sleep(2 * time.Second)
	services := map[string]core.Services{}
	for node, s := range all.Range {
		services[node.(string)] = s.(core.Services)
	}
	return services
}

// take claims an address, and serves it if it is granted.
func take(w *World, s core.Services, group int) {
	s.Lease.Claim([]lease.Want{{Address: addressOf(group), Generation: 1000, Rank: lease.Chosen}})
	w.Sleep(time.Second)
	s.Server.Serve([]vip.Address{{Prefix: prefix(group), Interface: "eth0"}})
}

// The permission to serve without a lease is refused to a node with a quorum, and ends by itself even if the node keeps
// getting grants for other addresses.
func TestAdversaryWithTheFallback(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2, WithAdversary: true}, func(w *World) {
		leader, h, other := roles(w)
		nodes := puppets(w)
		groups := groupsOf(w.setup)
		groups[0].OnQuorumLoss = state.QuorumLossVRRP
		groups[0].VRRP = &state.VRRP{RouterID: 1, Version: 3, AdvertInt: time.Second}
		try(leader, api.ApplyRequest{Groups: groups, Force: true}) // It waits in vain for holders.
		serveWithoutLease := func() bool {
			nodes[h.Name].Fallback.AllowWithoutLease([]string{"g1", "g2"})
			nodes[h.Name].Server.Serve([]vip.Address{{Prefix: prefix(0), Interface: "eth0"}})
			return h.Holds("g1")
		}
		if serveWithoutLease() {
			w.Fail("%s serves g1 without a grant, although it has a quorum", h.Name)
		}

		repair := w.Isolate(h)
		w.Sleep(2 * time.Second)
		repair()
		take(w, nodes[h.Name], 1)
		if !serveWithoutLease() {
			w.Fail("%s may not continue the fallback just after its quorum has returned", h.Name)
		}
		w.Sleep(time.Second)
		take(w, nodes[other.Name], 0)
		w.stays("g1", other, time.Second)
	})
}

// A script needs the grants of all addresses of its group.
func TestAdversaryWithPartOfAGroup(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2, WithAdversary: true}, func(w *World) {
		w.installRandomHooks()
		nodes := puppets(w)
		groups := groupsOf(w.setup)
		both := groups[0]
		both.Addresses = slices.Concat(groups[0].Addresses, groups[1].Addresses)
		try(w.Leader(), api.ApplyRequest{Groups: []state.Group{both}, Force: true}) // It waits in vain for a holder.
		take(w, nodes["a"], 0)
		take(w, nodes["b"], 1)
		if _, err := nodes["a"].Scripts.Exec(context.Background(), prepareOf(both)); !errors.Is(err, script.ErrLeaseEnded) {
			w.Fail("the script has returned %v", err)
		}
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
				w.stays("g1", w.awaitTakeover("g1", holder, failoverTime), time.Second)
			})
		})
	}
	t.Run("random faults", func(t *testing.T) {
		Play(t, setup, func(w *World) { w.playRandomSchedules(2, true) })
	})
}
