package world

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

func prefix(group int) netip.Prefix { return netip.PrefixFrom(addressOf(group), 24) }

// A specification that no host can hold is refused, and what works goes on working. Hosts that are off, or answer nobody, block nothing.
func TestApplyWhatNobodyCanHold(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		free := w.Occupy(7)
		defer free()
		holder := w.Holder("g1")
		others := w.Hosts(holder)
		others[0].PowerOff()
		defer w.BlockNewConnections(others[1])()
		w.Sleep(time.Second)
		apply := func(r api.ApplyRequest) string {
			began := time.Now()
			_, err := api.Call(context.Background(), others[2].Node(), r)
			if took := time.Since(began); took > 5*time.Second {
				w.Fail("apply takes %v", took)
			}
			if err == nil {
				return ""
			}
			return err.Error()
		}
		uplink := state.Check{Name: "uplink", Interface: "eth9", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}
		good := groupsOf(w.setup)[0]
		good.Probe = true
		for _, tt := range []struct {
			what string
			make func(*state.Group)
			want string
		}{
			{"a mistyped interface", func(g *state.Group) { g.Interface, g.Addresses[0].Interface = "eht0", "eht0" },
				"groups[g1].interface: no node could hold g1 ("},
			{"another address, on an interface that nobody has", func(g *state.Group) {
				g.Addresses = append(g.Addresses, state.Address{Prefix: prefix(5), Interface: "eth0.20"})
			}, "create eth0.20 on the hosts"},
			{"an address that a host outside has", func(g *state.Group) { g.Addresses[0].Prefix = prefix(7) },
				"groups[g1].addresses[0]: 10.0.1.8 is in use by the host 02:09:09:09:09:09"},
			{"a check that succeeds nowhere", func(g *state.Group) { g.Checks = []state.CheckUse{{Name: "uplink"}} }, "check uplink fails: it has no interface eth9"},
			{"no node that is there", func(g *state.Group) { g.Nodes = []string{"z"} }, "the group's `nodes` do not name it"},
		} {
			g := good
			g.Addresses = append([]state.Address{}, good.Addresses...)
			tt.make(&g)
			next := api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{uplink}}
			dry, partial := next, next
			dry.DryRun, partial.Partial = true, true
			for _, r := range []api.ApplyRequest{next, dry, partial} {
				if got := apply(r); !strings.Contains(got, tt.want) {
					w.Fail("apply of %s says %q, want %q", tt.what, got, tt.want)
				}
			}
			if !holder.Holds("g1") {
				w.Fail("%s takes a working address down", tt.what)
			}
		}
		good.Addresses = append(good.Addresses, state.Address{Prefix: prefix(5), Interface: "eth0"})
		if got := apply(api.ApplyRequest{Groups: []state.Group{good}}); got != "" {
			w.Fail("apply of what is right says %q", got)
		}
	})
}

// While moves are paused, a group that is new in a set goes to the host that has the others. If that host cannot have it, apply says so.
func TestNewInASetDuringPause(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 3}, func(w *World) {
		leader, holder, third := roles(w)
		set := groupsOf(w.setup)
		for i := range set {
			set[i].Together = "s"
		}
		set[2].Nodes = []string{leader.Name, third.Name}
		_, err := call(leader, api.ApplyRequest{Groups: set[:1]})
		_, err1 := call(leader, api.PauseRequest{On: true})
		w.Sleep(time.Second)
		_, err2 := call(leader, api.ApplyRequest{Groups: set[:2]})
		if err := errors.Join(err, err1, err2); err != nil || !holder.Holds("g2") {
			w.Fail("%s does not have the new group: %v", holder.Name, err)
		}
		said, err := call(leader, api.ApplyRequest{Groups: set, Force: true})
		if err != nil || len(said.Unheld) != 1 || !strings.Contains(said.Unheld[0], "failover is paused") {
			w.Fail("of a group that cannot be there, apply says %q: %v", said.Unheld, err)
		}
	})
}

// What comes after a command in a script can rely on it, also on a host that hears of it late.
func TestCommandsAreInForceEverywhere(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		defer w.Delay([]*Host{leader}, []*Host{holder}, 30*time.Millisecond)()
		if _, err := call(leader, api.ApplyRequest{}); err != nil || holder.Holds("g1") {
			w.Fail("%s still has a group that apply has deleted: %v", holder.Name, err)
		}
	})
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		defer w.Delay([]*Host{leader}, []*Host{third}, 30*time.Millisecond)()
		if _, err := call(leader, api.PauseRequest{On: true}); err != nil {
			w.Fail("pause: %v", err)
		}
		holder.Stop()
		w.Sleep(time.Second)
		if next := w.Holder("g1"); next != nil {
			w.Fail("%s takes the group over during a pause", next.Name)
		}
	})
}

// The next in line hears late that a group was deleted. It does not take the address when the holder gives that up.
func TestDeletedAddressDoesNotComeBack(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, lags := roles(w)
		w.Sleep(2 * time.Second)
		lags.SlowDisk(2 * time.Second)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			w.Within(time.Second, "the holder gives it up", func() bool { return !holder.Holds("g1") })
			for range 300 {
				if w.Sleep(10 * time.Millisecond); w.Holder("g1") != nil {
					t.Errorf("%s answers for the deleted address", w.Holder("g1").Name)
					return
				}
			}
		})
		if _, err := call(leader, api.ApplyRequest{}); err != nil {
			w.Fail("apply: %v", err)
		}
		watcher.Wait()
		lags.SlowDisk(0)
		if _, err := call(leader, api.ApplyRequest{Groups: groupsOf(w.setup)}); err != nil {
			w.Fail("apply: %v", err)
		}
	})
}

// A group keeps its holder and its serial when its address is replaced. If nobody answers for the new one, all nodes say so.
func TestNewAddressThatNobodyHas(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		defer w.Occupy(7)()
		learner := w.learner()
		holder := w.Hosts(learner, w.Leader())[0]
		w.Move("g1", holder)
		w.Delay([]*Host{holder}, []*Host{learner}, 20*time.Millisecond) // the other voters say first that it has the specification
		g := groupsOf(w.setup)[0]
		g.Probe, g.Addresses[0].Prefix = true, prefix(7)
		for _, at := range w.Hosts() {
			if said, err := call(at, api.ApplyRequest{Groups: []state.Group{g}, Force: true}); len(said.Unheld) == 0 {
				w.Fail("apply at %s says that it is held: %v", at.Name, err)
			}
			for range 30 {
				w.Sleep(100 * time.Millisecond)
				for _, h := range w.Hosts() {
					if w.statusAt(h).Groups[0].Holder != "" {
						w.Fail("%s says that it is held", h.Name)
					}
				}
			}
			w.apply(at, groupsOf(w.setup)...)
			w.Sleep(time.Second)
		}
	})
}
