package world

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/storage"
)

// recoverAsAdvised does what `vipctl recover` tells an operator to do, starting on the given host: it moves to the host
// with the newest log, and declares the unreachable members lost. It returns the host that continues.
func recoverAsAdvised(w *World, at *Host) *Host {
	plan, err := call(at, api.RecoverRequest{})
	if err != nil && strings.Contains(err.Error(), " has a newer log") {
		name, _, _ := strings.Cut(err.Error(), " has a newer log")
		at = w.Host(name)
		plan, err = call(at, api.RecoverRequest{})
	}
	if err == nil {
		_, err = call(at, api.RecoverRequest{Yes: true, Lost: plan.Unconfirmed, DownFor: time.Minute})
	}
	if err != nil {
		w.Fail("recover on %s: %v", at.Name, err)
	}
	w.Within(settleTimeout, at.Name+" serves the group", func() bool { return at.Holds("g1") })
	return at
}

// rejoinAsAdvised runs `vipctl token` on a member and `vipctl join` on a host that a recovery has dropped.
func rejoinAsAdvised(w *World, member, h *Host) {
	w.Sleep(10 * time.Second)
	if _, err := callWithin(time.Minute, h, api.JoinRequest{Token: w.token(member)}); err != nil {
		w.Fail("join on %s: %v", h.Name, err)
	}
}

// Two of three voters are lost for good, and an operator recovers the cluster from the third. Then one of the lost
// hosts returns.
func TestRecoverFromOneVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, survivor := roles(w)
		leader.PowerOff()
		holder.PowerOff()
		w.Sleep(5 * time.Second) // until the survivor has given up on the leader
		request := api.RecoverRequest{Yes: true, Lost: []string{leader.Name}, DownFor: 40 * time.Second}
		expectRefusal(survivor, request, "name each with --lost")
		request.Lost = append(request.Lost, holder.Name)
		restartHoldEnd := time.Now().Add(state.MaxLease - request.DownFor)
		mustCall(survivor, request)
		w.Sleep(time.Until(restartHoldEnd))
		w.expectNoHolder("g1", "a lost host may still have a restart-hold")
		if !warns(survivor, condition.GroupDown, "earlier leases") {
			w.Fail("status does not explain the wait: %v", mustCall(survivor, api.StatusRequest{}).Conditions)
		}
		w.awaitHolder("g1", survivor, 10*time.Second)
		holder.Start()
		w.stays("g1", survivor, 10*time.Second)
	})
}

// The holder and the leader are lost during a pause, which outlasts the recovery. The operator must be told, because the
// group stays down until the pause ends.
func TestRecoveryReportsAPause(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, survivor := roles(w)
		mustCall(leader, api.PauseRequest{On: true})
		leader.PowerOff()
		holder.PowerOff()
		w.Sleep(5 * time.Second) // until the survivor has given up on the leader

		request := api.RecoverRequest{Lost: []string{leader.Name, holder.Name}, DownFor: time.Minute}
		if plan := mustCall(survivor, request); plan.Paused == nil {
			w.Fail("the plan does not report the pause")
		}
		request.Yes = true
		if result := mustCall(survivor, request); result.Paused == nil {
			w.Fail("the result does not report the pause")
		}
		w.Sleep(10 * time.Second)
		w.expectNoHolder("g1", "automatic failover is still paused")

		mustCall(survivor, api.PauseRequest{})
		w.awaitHolder("g1", survivor, 10*time.Second)
	})
}

// Both hosts of a pair are lost and one is restored from a backup, while the witness has kept running. The recovery
// must keep the changes that only the witness has, even if the witness does not vote.
func TestPairIsRestoredBesideItsWitness(t *testing.T) {
	for _, role := range []string{"witness", "learner"} {
		t.Run(role, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1, Witness: true}, func(w *World) {
				w.judgeOnlySafety()
				a, b, witness := w.Host("a"), w.Host("b"), w.Host("c")
				mustCall(a, api.RoleRequest{Node: witness.Name, Role: role})
				backup := a.Snapshot()
				w.Move("g1", b)
				w.Move("g1", a)
				limit := 3
				mustCall(a, api.VotersRequest{Limit: &limit})
				w.Sleep(5 * time.Second)
				b.PowerOff()
				a.RollBack(backup)
				w.Sleep(10 * time.Second)
				recoverAsAdvised(w, a)
				if voting, err := call(a, api.VotersRequest{}); err != nil || voting.Limit != limit {
					w.Fail("the change after the backup was lost: %+v, %v", voting, err)
				}
				rejoinAsAdvised(w, a, witness)
			})
		})
	}
}

// editDataDir stops a host, lets edit change its data directory, and starts the host again.
func editDataDir(w *World, h *Host, edit func(*storage.Dir) error) {
	h.Stop()
	dir, err := storage.OpenOn(h.disk, h.disk.path)
	if err == nil {
		err = errors.Join(edit(dir), dir.Close())
	}
	if err != nil {
		w.Fail("edit the data directory of %s: %v", h.Name, err)
	}
	h.Start()
}

// Every node believes that it was superseded, but no later generation exists.
func TestRecoverSupersededNodes(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		for _, h := range w.Hosts() {
			editDataDir(w, h, func(dir *storage.Dir) error {
				return dir.ChangeIdentity(func(id *storage.Identity) {
					id.Superseded = membership.NextClusterID(id.ClusterID, "0000")
				})
			})
		}
		rejoinAsAdvised(w, recoverAsAdvised(w, w.Host("a")), w.Host("b"))
	})
}

// No version can read the last log entry. Recovery mode starts the daemon without applying it.
func TestRecoverFromUnreadableEntry(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		for _, h := range w.Hosts() {
			editDataDir(w, h, func(dir *storage.Dir) error {
				stores, err := dir.OpenRaft(consensus.Logger(slog.New(slog.DiscardHandler)))
				if err != nil {
					return err
				}
				var last raft.Log
				index, _ := stores.Logs.LastIndex()
				return errors.Join(
					stores.Logs.GetLog(index, &last),
					stores.Logs.StoreLog(&raft.Log{Index: index + 1, Term: last.Term, Data: []byte(`{"v":999}`)}),
					stores.Close(),
					os.WriteFile(dir.RecoveryModeFile(), nil, 0o600))
			})
		}
		rejoinAsAdvised(w, recoverAsAdvised(w, w.Host("a")), w.Host("b"))
		w.Move("g1", w.Host("b"))
	})
}

// A drained host finds its data damaged and rejoins by itself. It must stay drained, and keep a copy of its log.
func TestDrainSurvivesAutomaticRejoin(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		leader, _, drained := roles(w)
		mustCall(leader, api.DrainRequest{Node: drained.Name, On: true})
		damageVoterFile(drained)
		w.Sleep(20 * time.Second)
		w.Rejoined()
		if !nodeStatus(leader, drained).Drained {
			w.Fail("%s is no longer drained", drained.Name)
		}
		if _, err := os.Stat(filepath.Join(drained.disk.path, "raft.discarded", "raft.db")); err != nil {
			w.Fail("no copy of the log: %v", err)
		}
	})
}

// The disks of both standbys stop accepting writes. The holder must not notice, and the standbys resume afterwards.
func TestFailedDisksKeepGrantingLeases(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		holder := w.Holder("g1")
		standbys := w.Hosts(holder)
		for _, h := range standbys {
			h.FullDisk(true)
		}
		w.stays("g1", holder, 20*time.Second)
		if status, _ := call(holder, api.StatusRequest{}); !status.Conditions.Has(condition.DiskFailed, standbys[0].Name) {
			w.Fail("the status does not report the failed disk: %+v", status.Conditions)
		}
		for _, h := range standbys {
			h.FullDisk(false)
		}
		w.stays("g1", holder, 20*time.Second)
		w.Move("g1", standbys[0])
	})
}
