package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
)

// After an outage of the whole cluster, an address that another host has taken meanwhile is not held. A failover asks nobody.
func TestAddressInUseAfterOutage(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		groups := groupsOf(w.setup)
		groups[0].Probe = true
		w.Command(w.Host("a"), "apply", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups})
			return err
		})
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		holder.Kill()
		w.Within(failover, "another host serves", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
		for _, h := range w.hosts {
			h.PowerOff()
		}
		free := w.Occupy(0)
		for _, h := range w.hosts {
			h.Start()
		}
		w.Sleep(5 * time.Second)
		if h := w.Holder("g1"); h != nil {
			w.Fail("%s holds an address that another host has", h.Name)
		}
		free()
		w.HeldWithin(4 * time.Second)
	})
}

// An address that is new to the cluster is not held while a host outside has it, also if its holder dies meanwhile.
func TestNewAddressInUse(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		free := w.Occupy(1)
		w.mu.Lock()
		w.setup.Groups, w.gaps.lastServed[addressOf(1)] = 2, time.Now()
		w.mu.Unlock()
		groups := groupsOf(w.setup)
		groups[1].Probe = true
		w.Command(w.Host("a"), "apply", func(ctx context.Context, node *cluster.Node) error {
			result, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups, Force: true})
			if err == nil && len(result.Unheld) != 1 {
				w.Fail("apply says %+v", result)
			}
			return err
		})
		w.hosts[0].Kill()
		w.Sleep(3 * time.Second)
		if h := w.Holder("g2"); h != nil {
			w.Fail("%s holds an address that another host has", h.Name)
		}
		free()
		w.HeldWithin(4 * time.Second)
	})
}

// A group is moved while its holder still asks the network for the new address, so two members ask at the same moment. The second
// one does not take the first one for a host outside, and has the address as soon as it has asked.
func TestMembersAskAtTheSameMoment(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.mu.Lock()
		w.setup.Groups, w.gaps.lastServed[addressOf(1)] = 2, time.Now()
		w.mu.Unlock()
		groups := groupsOf(w.setup)
		groups[1].Probe, groups[1].Priorities = true, map[string]int{"a": 150}
		go w.Host("b").try("apply", func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups, Force: true})
			return err
		})
		w.Sleep(200 * time.Millisecond)
		moved := time.Now()
		w.Move("g2", w.Host("c"))
		w.Within(time.Second, "c has the address", func() bool { return w.Host("c").Holds("g2") })
		if took := time.Since(moved); took > 600*time.Millisecond {
			w.Fail("c took the address after %v: it has asked twice", took)
		}
	})
}
