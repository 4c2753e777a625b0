package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/need"
)

// appendUncommittedMoves gives a host log entries that are never committed, and returns that host. The entries come
// from a leader that reaches no other follower. The host then restarts, and asks that leader what is committed.
func appendUncommittedMoves(w *World) (restarted *Host) {
	oldLeader, _, _ := roles(w)
	restarted = w.Hosts(oldLeader)[0]
	rest := w.Hosts(oldLeader, restarted)
	w.Move("g1", rest[0])
	repair := w.CutDirection([]*Host{oldLeader}, rest)
	for range 20 {
		w.inBackground(func() {
			_, _ = callWithin(settleTimeout, oldLeader, api.MoveRequest{Group: "g1", Node: restarted.Name})
		})
	}
	w.Sleep(100 * time.Millisecond)
	w.failFor(time.Second, kill, restarted)
	w.Sleep(5 * time.Second)
	repair()
	w.Sleep(settleTimeout) // until all moves have timed out
	w.Rejoined()
	return restarted
}

// A move that was never committed has no effect, even if the holder's daemon is stopped later.
func TestUncommittedMove(t *testing.T) {
	need.Time(t)
	for _, hosts := range []int{4, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			restarted := appendUncommittedMoves(w)
			holder := w.Hosts(w.Leader(), restarted)[0]
			w.Move("g1", holder)
			holder.Halt()
			w.Move("g1", restarted)
			holder.Continue()
			w.SameState()
		})
	}
}
