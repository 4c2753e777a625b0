package world

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/need"
)

// Under a restart-hold, the addresses are served while no daemon runs. Afterwards a failover is as fast as before, even
// if a voter that granted the long lease has just restarted.
func TestRestartHoldKeepsAddresses(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 10*time.Second)
		holder.Stop()
		w.stays("g1", holder, 3*time.Second)
		holder.Start()
		w.stays("g1", holder, 30*time.Second)
		crashAndRestart(third)
		w.Sleep(time.Second)
		holder.Kill()
		w.awaitTakeover("g1", holder, failoverTime)
	})
}

// A host that does not return during its restart-hold is replaced when the hold ends, and not earlier.
func TestRestartHoldExpires(t *testing.T) {
	const duration = 6 * time.Second
	for _, end := range []func(*Host){(*Host).Stop, (*Host).Kill} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			_, holder, _ := roles(w)
			restartHold(w, holder, duration)
			end(holder)
			w.stays("g1", holder, duration*3/4) // the fence closes before the grants expire
			w.awaitTakeover("g1", holder, duration/2)
		})
	}
}

// A restart-hold that has succeeded covers the addresses, and not only the lease. Here the voter that completes the
// address's quorum is slow, so the lease is extended first by a quorum that does not grant the address.
func TestRestartHoldExtendsTheFence(t *testing.T) {
	need.Time(t)
	for _, sinceReboot := range []time.Duration{0, 300 * time.Millisecond, time.Second, 3 * time.Second} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader, holder, third := roles(w)
			w.failFor(2*time.Second, powerOff, holder)
			w.Rejoined()
			w.Within(settleTimeout, "the group moves back", func() bool {
				return try(leader, api.MoveRequest{Group: "g1", Node: holder.Name})
			})
			w.Delay([]*Host{third}, []*Host{holder}, 100*time.Millisecond)
			w.Sleep(sinceReboot)
			restartHold(w, holder, 20*time.Second)
			holder.Kill()
			w.stays("g1", holder, 15*time.Second)
		})
	}
}

// A leader that stops under a restart-hold offers the leadership to a voter that has just become unreachable. The hold
// runs out meanwhile, so the group has to be handed over after all.
func TestRestartHoldEndsDuringTheStop(t *testing.T) {
	for i := range 2 {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader := w.awaitLeader()
			w.Move("g1", leader)
			restartHold(w, leader, 2500*time.Millisecond)
			deaf := w.Hosts(leader)[i]
			w.CutDirection([]*Host{leader}, []*Host{deaf})
			leader.Stop()
			for range 15 {
				w.HeldWithin(50 * time.Millisecond)
				w.Sleep(100 * time.Millisecond)
			}
		})
	}
}

// A daemon that cannot leave its lease to the next process hands its group over, as it would without a restart-hold.
func TestRestartHoldOnAFullDisk(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := w.Host("a")
		w.Move("g1", holder)
		restartHold(w, holder, 20*time.Second)
		holder.FullDisk(true)
		holder.Stop()
		w.awaitTakeover("g1", holder, plannedDowntime)
	})
}

// The documented upgrade of a standby must not delay a failover that follows it.
func TestFailoverAfterRestartHoldOfAStandby(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, standby := roles(w)
		restartHold(w, standby, 20*time.Second)
		standby.Stop()
		standby.Start()
		w.Rejoined()
		w.Sleep(2 * time.Second)
		holder.PowerOff()
		w.HeldWithin(failoverTime)
	})
}

// Host a and the witness are a quorum, whatever b's restart-hold does.
func TestRestartHoldDoesNotInterruptTheOtherHost(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2, Witness: true}, func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		w.Move("g1", a)
		w.Move("g2", b)
		restartHold(w, b, 20*time.Second)
		w.Sleep(6 * time.Second)
		b.Stop()
		w.stays("g1", a, 16*time.Second)
	})
}

// The holder's kernel is still serving under a restart-hold when the other hosts reboot. They must not grant the address
// before the hold has ended.
func TestVotersRebootDuringRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		restartHold(w, holder, 15*time.Second)
		holder.Stop()
		w.failFor(0, powerOff, w.Hosts(holder)...)
		w.Sleep(12 * time.Second)
	})
}

// The same holds if an operator recovers the cluster on a host that knows nothing of the restart-hold.
func TestRecoveryDuringRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, survivor := roles(w)
		w.Isolate(survivor)
		restartHold(w, holder, 20*time.Second)
		holder.Stop()
		leader.PowerOff()
		w.Sleep(4 * time.Second)
		mustCall(survivor, api.RecoverRequest{Yes: true, Lost: []string{leader.Name, holder.Name}})
		w.Sleep(12 * time.Second)
	})
}

// A voter that leaves during the restart-hold of another node says what it is waiting for.
func TestLeaveDuringRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 10*time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
		defer cancel()
		var lastProgress string
		if _, err := third.Node().Leave(ctx, api.LeaveRequest{}, func(text string) { lastProgress = text }); err != nil {
			w.Fail("leave: %v", err)
		}
		if want := "10s for the end of the restart-hold of " + holder.Name; !strings.Contains(lastProgress, want) {
			w.Fail("the last progress message is %q, want one that contains %q", lastProgress, want)
		}
	})
}

// A daemon that restarts under a restart-hold and is partitioned serves by its old grants, but has an outdated view.
// Commands must not mistake that view for the cluster's state.
func TestCommandsOnIsolatedHostDuringRestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 5*time.Second)
		w.Isolate(holder)
		holder.Stop()
		holder.Start()
		if backup := mustCall(holder, api.BackupRequest{}); len(backup.Groups) != 2 {
			w.Fail("the backup has the groups %v, want two", backup.Groups)
		}
		expectRefusal(holder, api.RemoveRequest{Node: third.Name}, "")
	})
}

// A holder releases a group on command, and then restarts under a restart-hold. The snapshot on its disk is older than
// that command, and it cannot catch up. It must not serve the group again.
func TestOldSnapshotDuringRestartHold(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		var commands sync.WaitGroup
		for range 1100 { // enough entries for a snapshot
			commands.Go(func() { _, _ = api.Call(context.Background(), leader.Node(), api.PauseRequest{On: true}) })
		}
		commands.Wait()
		mustCall(leader, api.PauseRequest{})
		w.Sleep(4 * time.Minute) // until Raft has taken the snapshot
		restartHold(w, holder, 5*time.Second)
		w.Move("g1", leader)
		holder.Stop()
		w.BlockTCP(holder)
		holder.Start()
		w.Sleep(5 * time.Second)
	})
}

// An operator undoes an upgrade by restoring a copy of the data directory that was made under a restart-hold. The copy
// contains the saved lease, and assigns the node a group that it has released since.
func TestDataDirFromRestartHoldIsRestored(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 15*time.Second)
		holder.Stop()
		backup := holder.Snapshot()
		holder.Start()
		w.Sleep(time.Second)
		for range 50 { // more entries than Raft sends in one batch
			w.Move("g2", holder)
			w.Move("g2", third)
		}
		w.Move("g1", third)
		w.Sleep(time.Second)
		holder.Kill()
		holder.RestoreDataDir(backup)
		w.Sleep(40 * time.Second) // until it has rejoined and votes
		w.Hosts(holder, third)[0].PowerOff()
		w.Sleep(time.Second)
		w.HeldWithin(time.Second)
	})
}

// A node that is joining is not in its own view yet. It must refuse a restart-hold, and not panic.
func TestRestartHoldWhileJoining(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, joining := roles(w)
		joined := w.inBackground(func() { w.Reinstall(joining, leader) })
		for range 3000 {
			try(joining, api.RestartHoldRequest{}) // too short, so it never has an effect
			w.Sleep(time.Millisecond)
		}
		<-joined
	})
}
