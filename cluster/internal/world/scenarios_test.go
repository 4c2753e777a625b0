package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/state"
)

// A holder that is cut off is replaced within a lease, and has released its group when it is reconnected.
func TestCutOffHolder(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		holder := w.Holder("g1")
		mend := w.Isolate(holder)
		w.Within(failover, "another host serves", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
		mend()
		w.Sleep(time.Second)
		w.HeldWithin(time.Second)
	})
}

// An operator sends a move to a node that does not yet know the current holder. The command succeeds when the group has
// moved.
func TestMoveByOldView(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, third := roles(w)
		mend := w.BlockTCP(third)
		for _, to := range []*Host{leader, third} {
			w.Move("g1", to)
			if !to.Holds("g1") {
				w.Fail("%s does not answer when the operator is told that the group was moved there", to.Name)
			}
			mend()
		}
	})
}

// roles returns the leader, a holder of g1 that is not the leader, and a third host.
func roles(w *World) (leader, holder, third *Host) {
	w.Within(settleTimeout, "there is a leader", func() bool { leader = w.Leader(); return leader != nil })
	holder, third = w.Hosts(leader)[0], w.Hosts(leader)[1]
	w.Move("g1", holder)
	w.Within(time.Second, "the leader leads on", func() bool { return w.Leader() == leader })
	return leader, holder, third
}

// Adjustments of the system time do not affect leases.
func TestCorrectedClock(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		holder.SetClockRates(1, 0.9)
		w.Sleep(time.Second)
		w.Isolate(holder)
		w.HeldWithin(failover)
	})
}

// A machine that was paused stops answering when the voters answer its next renewal.
func TestPausedHolder(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.BlockTCP(holder) // it has to hear of it from the voters, not from the log
		w.CutDirection([]*Host{leader}, []*Host{holder})
		holder.Pause()
		w.HeldWithin(failover)
		w.Sleep(time.Second)
		holder.Resume()
		w.Within(state.LAN.Renew+10*time.Millisecond, "the paused holder lets go", func() bool { return !holder.Holds("g1") })
	})
}

// A host that was removed from the cluster stops, even if no other host can tell it.
func TestRemovedHostThatDoesNotHearOfIt(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.BlockTCP(holder)
		w.Command(leader, "remove "+holder.Name, func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.RemoveRequest{Node: holder.Name, Force: true})
			return err
		})
		w.HeldWithin(time.Second)
	})
}

// The only host with the newest voters in its log is killed and restarts. No other host can be elected.
func TestOnlyOneKnowsTheNewestVoters(t *testing.T) {
	for seed := range uint64(5) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed + 1}, func(w *World) {
			leader, out, stays := roles(w)
			mend := w.BlockTCP(stays)
			leader.try("remove "+out.Name, func(ctx context.Context, node api.Daemon) error {
				_, err := api.Call(ctx, node, api.RemoveRequest{Node: out.Name, Force: true})
				return err
			})
			leader.Kill()
			mend()
			w.Sleep(time.Second)
			leader.Start()
			w.HeldWithin(3 * time.Second)
		})
	}
}
