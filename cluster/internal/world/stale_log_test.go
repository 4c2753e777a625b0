package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
)

// staleLog gives a host entries that are never committed. A leader that most others do not hear any more is told to do something. Its
// log reaches one more host, which restarts then, and asks that leader what is committed.
func staleLog(w *World) (restarted *Host) {
	former, _, _ := roles(w)
	restarted = w.Hosts(former)[0]
	rest := w.Hosts(former, restarted)
	w.Move("g1", rest[0])
	mend := w.CutDirection([]*Host{former}, rest)
	for range 20 {
		go w.Command(former, "gives up a move", func(ctx context.Context, node *cluster.Node) error {
			_, _ = api.Call(ctx, node, api.MoveRequest{Group: "g1", Node: restarted.Name})
			return nil
		})
	}
	w.Sleep(100 * time.Millisecond)
	restarted.Kill()
	w.Sleep(time.Second)
	restarted.Start()
	w.Sleep(5 * time.Second)
	mend()
	w.Sleep(settleTimeout) // nobody waits for the moves any more
	w.Rejoined()
	return restarted
}

// What was never committed gives no addresses to anybody, also when the holder's daemon is halted.
func TestUncommittedMove(t *testing.T) {
	for _, hosts := range []int{4, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			restarted := staleLog(w)
			holder := w.Hosts(w.Leader(), restarted)[0]
			w.Move("g1", holder)
			holder.Halt()
			w.Move("g1", restarted)
			holder.Continue()
			w.SameState()
		})
	}
}

// A host that was restarted under a restart-hold answers by earlier promises, while it knows nothing new. What it says must not be taken for
// the cluster's state: no member is missing, and no backup empty.
func TestCommandsDuringHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		_, holder, third := roles(w)
		restartHold(w, holder, 5*time.Second)
		w.Isolate(holder)
		holder.Stop()
		holder.Start()
		w.Command(holder, "make a backup", func(ctx context.Context, node *cluster.Node) error {
			backup, err := api.Call(ctx, node, api.BackupRequest{})
			if len(backup.Groups) != 2 {
				w.Fail("the backup has the groups %v", backup.Groups)
			}
			return err
		})
		if result, err := call(holder, api.RemoveRequest{Node: third.Name}); err == nil {
			w.Fail("%s is removed: %+v", third.Name, result)
		}
	})
}
