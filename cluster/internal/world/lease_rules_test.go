package world

import (
	"context"
	"sync"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/state"
)

// Each of these scenarios causes a situation that one rule of the promise is for.

// lapse is longer than any promise of the lan profile.
const grantExpiry = 1100 * time.Millisecond

// provoke runs a scenario several times, with different delays.
func withSeeds(t *testing.T, hosts int, scenario func(w *World, leader, holder *Host, others []*Host)) {
	for seed := range uint64(3) {
		Play(t, Setup{Hosts: hosts, Groups: 1, Seed: seed + 1}, func(w *World) {
			leader, holder, _ := roles(w)
			scenario(w, leader, holder, w.Hosts(leader, holder))
			w.Sleep(2 * time.Second)
		})
	}
}

// A holder is stopped for longer than its lease. When it continues, grants are waiting for it.
func TestHaltedHolder(t *testing.T) {
	withSeeds(t, 3, func(w *World, _, holder *Host, _ []*Host) {
		w.BlockTCP(holder)
		holder.Halt()
		w.Sleep(grantExpiry)
		holder.Continue()
	})
}

// The voters' grants reach the holder late, and then the holder is cut off. The promises started earlier.
func TestSlowGrants(t *testing.T) {
	withSeeds(t, 3, func(w *World, _, holder *Host, _ []*Host) {
		w.Delay(w.Hosts(holder), []*Host{holder}, 100*time.Millisecond)
		w.Sleep(2 * time.Second)
		w.Isolate(holder)
	})
}

// Two of five voters do not hear the holder and withdraw its lease. Then they hear it again, but a third one does not.
func TestVotersDeafInTurn(t *testing.T) {
	withSeeds(t, 5, func(w *World, _, holder *Host, others []*Host) {
		w.BlockTCP(holder)
		mend := w.CutDirection([]*Host{holder}, others[:2])
		w.Sleep(grantExpiry)
		mend()
		w.CutDirection([]*Host{holder}, others[2:])
	})
}

// All voters except the holder and the leader are killed and restart. They no longer hear the holder.
func TestVotersRestartAtOnce(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(5 * time.Second)
		w.BlockTCP(holder)
		w.CutDirection([]*Host{holder}, others)
		restart(others)
	})
}

func restart(hosts []*Host) {
	for _, h := range hosts {
		h.Kill()
		h.Start()
	}
}

func setProfile(w *World, at *Host, p state.Profile) {
	w.useProfile(p)
	w.Command(at, "profile "+p.Name, func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.ProfileRequest{Set: &p})
		return err
	})
}

// The leases become shorter. The holder does not learn that, and the voters restart.
func TestShorterLeases(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(5 * time.Second)
		w.BlockTCP(holder)
		setProfile(w, leader, state.LAN)
		w.Sleep(50 * time.Millisecond)
		w.CutDirection([]*Host{holder}, others)
		restart(others)
		w.Sleep(3 * time.Second)
	})
}

// Two of five voters, one of them the leader, withdraw the holder's lease. Then the number of voters is reduced to
// three, including these two. The holder and another voter do not learn that.
func TestFewerVoters(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		demote(w, leader, others[0], holder)
		w.Sleep(commandTimeout)
	})
}

// The holder's clocks run as slowly as allowed, and those of all others as fast as allowed. When the others no longer
// hear the holder, its daemon is stopped, so only the kernel ends its lease.
func TestSlowClock(t *testing.T) {
	withSeeds(t, 3, func(w *World, leader, holder *Host, _ []*Host) {
		setProfile(w, leader, state.WAN)
		for _, h := range w.Hosts() {
			if h == holder {
				h.SetClockRates(1, 0.875)
			} else {
				h.SetClockRates(1.01, 1.125)
			}
		}
		w.Sleep(5 * time.Second)
		w.Isolate(holder)
		holder.Halt()
		w.Sleep(2 * time.Second)
	})
}

func restartHold(w *World, h *Host, d time.Duration) {
	w.leaseOf(d)
	w.Command(h, "restart-hold", func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.RestartHoldRequest{Duration: d})
		return err
	})
}

// A holder has a long lease, and its daemon is stopped. The voters restart and do not hear it.
func TestMaxLeaseIsRemembered(t *testing.T) {
	withSeeds(t, 5, func(w *World, _, holder *Host, others []*Host) {
		restartHold(w, holder, 3*time.Second)
		w.BlockTCP(holder)
		w.CutDirection([]*Host{holder}, others)
		holder.Halt()
		restart(others)
		w.Sleep(3 * time.Second)
	})
}

// Like TestFewerVoters, but the holder has a long lease from the voters that are removed and from one that stays.
func TestFewerVotersDuringHold(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		restartHold(w, holder, 6*time.Second)
		w.Sleep(1500 * time.Millisecond)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		demote(w, leader, others[0], holder)
		w.Sleep(2 * commandTimeout)
	})
}

// Like TestFewerVotersDuringHold, but the operator has asked for a shorter time meanwhile. What was promised lasts.
func TestFewerVotersDuringShortenedHold(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(grantExpiry)
		restartHold(w, holder, 12*time.Second)
		restartHold(w, holder, 1500*time.Millisecond)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		demote(w, leader, others[0], holder)
		w.Sleep(12 * time.Second)
	})
}

// The first of two voters is removed during a long lease, which two others have withdrawn. The second one is removed as
// soon as the long lease no longer counts.
func TestFewerVotersAtTheEndOfHold(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		setProfile(w, leader, state.WAN)
		w.Sleep(10 * time.Second)
		mend := w.CutDirection([]*Host{holder}, []*Host{leader, others[1]})
		w.Sleep(state.WAN.Lease + grantExpiry)
		mend()
		restartHold(w, holder, 6*time.Second)
		w.Sleep(4 * time.Second)
		restartHold(w, holder, 6*time.Second) // the voters need not get ready for it again
		demote(w, leader, others[0], holder)
		w.Sleep(2500 * time.Millisecond)
		w.Within(6*time.Second, "the long lease is written off", func() bool { return !warns(leader, condition.RestartHold, "") })
		w.BlockTCP(holder)
		w.Sleep(2 * commandTimeout)
	})
}

// An operator requests a long lease for a holder that can only send datagrams. Then the number of voters is reduced.
func TestHoldThatNobodyKnowsOf(t *testing.T) {
	withSeeds(t, 5, func(w *World, leader, holder *Host, others []*Host) {
		w.CutDirection([]*Host{holder}, []*Host{leader})
		w.CutDirection([]*Host{holder, others[0], others[2]}, []*Host{others[1]}) // so that nobody is better placed to lead
		w.Sleep(grantExpiry)
		w.BlockTCP(holder)
		w.BlockTCP(others[0])
		w.leaseOf(6 * time.Second)
		go holder.try("restart-hold", func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.RestartHoldRequest{Duration: 6 * time.Second})
			return err
		})
		w.Sleep(time.Second)
		demote(w, leader, others[0], holder)
		w.Sleep(2 * commandTimeout)
	})
}

// leaveVoters removes the vote of several hosts, with simultaneous requests to the leader's node.
func demote(w *World, leader *Host, hosts ...*Host) {
	for _, h := range hosts {
		go leader.try(h.Name+" does not vote", func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.RoleRequest{Node: h.Name, Role: "learner"})
			return err
		})
	}
}

// A holder releases a group because of a command, and then its daemon restarts during a long lease. The state on its
// disk is older than that command, and it receives no newer one.
func TestOldViewDuringHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		var commands sync.WaitGroup
		pause := func(on bool) { _, _ = api.Call(context.Background(), leader.Node(), api.PauseRequest{On: on}) }
		for range 1100 { // enough for a snapshot
			commands.Go(func() { pause(true) })
		}
		commands.Wait()
		pause(false)
		w.Sleep(4 * time.Minute) // until there is one
		restartHold(w, holder, 5*time.Second)
		w.Move("g1", leader)
		holder.Stop()
		w.BlockTCP(holder)
		holder.Start()
		w.Sleep(5 * time.Second)
	})
}
