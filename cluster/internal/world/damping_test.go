package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/state"
)

// preferHost makes g1 prefer one host, and subtracts 20 from the priority of any host whose service is down.
func preferHost(w *World, preferred *Host) {
	g := groupsOf(w.setup)[0]
	g.Priority = 100
	g.Priorities = map[string]int{preferred.Name: 110}
	g.Preempt = true
	g.Damping = nil
	g.Checks = []state.CheckUse{{Name: ServiceCheck().Name, Weight: -20}}
	w.Command(preferred, "apply", func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{ServiceCheck()}})
		return err
	})
	w.Within(5*time.Second, "the preferred host holds g1", func() bool { return preferred.Holds("g1") })
}

// When the failed holder was also the leader, the failure and the takeover are two log entries. They are one loss, so
// the host is not damped and gets the group back.
func TestOneFailureIsNotFlapping(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, Witness: true}, func(w *World) {
		w.Within(settleTimeout, "there is a leader", func() bool { return w.Leader() != nil })
		holder := w.Leader()
		preferHost(w, holder)
		holder.PowerOff()
		w.Sleep(10 * time.Second)
		holder.Start()
		w.Within(15*time.Second, "the group returns", func() bool { return holder.Holds("g1") })
	})
}

// A host that really flapped is damped, but it still takes the group from a holder whose service is down.
func TestDampedHostReplacesHolderWithFailingCheck(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, Witness: true}, func(w *World) {
		flapper, other := w.Host("a"), w.Host("b")
		preferHost(w, flapper)
		for range 2 {
			w.Within(5*time.Second, "the preferred host holds g1", func() bool { return flapper.Holds("g1") })
			flapper.SetService(false)
			w.Within(5*time.Second, "g1 leaves the failed service", func() bool { return other.Holds("g1") })
			flapper.SetService(true)
		}
		w.Sleep(10 * time.Second)
		if !other.Holds("g1") {
			w.Fail("the group returned to a flapping host")
		}
		other.SetService(false)
		w.Within(3*time.Second, "g1 moves to the only working service", func() bool { return flapper.Holds("g1") })
	})
}
