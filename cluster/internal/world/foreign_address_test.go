package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/state"
)

// A group's address is added manually to several hosts. Still only the holder answers.
func TestAddressAddedByHand(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, third := roles(w)
		for _, h := range w.Hosts() {
			h.AddAddress("10.0.1.1/24")
		}
		w.Sleep(time.Second)
		w.Move("g1", third)
		w.Within(time.Second, "the group moves", func() bool { return third.Holds("g1") && !holder.Holds("g1") })
		third.Kill()
		w.HeldWithin(failover)
		third.Start()
		w.Sleep(time.Second)
		w.HeldWithin(time.Second)
	})
}

// A host already has an address from another program. It answers until the address belongs to the cluster, and stops
// before another host starts.
func TestAddressThatAHostHadBefore(t *testing.T) {
	apply := func(w *World, at *Host, groups ...state.Group) {
		w.Command(at, "apply", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups})
			return err
		})
	}
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		apply(w, leader)
		w.Within(time.Second, "nobody answers", func() bool { return w.Holder("g1") == nil })
		third.AddAddress("10.0.1.1/24")
		w.Within(time.Second, "the host answers by itself", func() bool { return third.Holds("g1") })
		time.AfterFunc(300*time.Millisecond, w.CutPath(leader, third)) // it hears of it after the others
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{holder.Name: 200}
		apply(w, leader, g)
		w.Within(time.Second, "the cluster has it", func() bool { return holder.Holds("g1") })
	})
}
