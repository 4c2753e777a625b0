package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// A dead daemon hands over like one that was stopped, also if it was the leader.
func TestDeadDaemonHandsOver(t *testing.T) {
	for name, setup := range map[string]Setup{"three hosts": {Hosts: 3, Groups: 1}, "a learner": {Hosts: 4, Groups: 1}} {
		t.Run(name, func(t *testing.T) {
			Play(t, setup, func(w *World) {
				for _, holder := range w.Hosts() {
					w.Move("g1", holder)
					w.Sleep(2 * time.Second)
					holder.Kill()
					w.awaitTakeover("g1", holder, handoverTime)
					holder.Start()
					w.Rejoined()
				}
			})
		})
	}
}

// Where no other node would take over at once, the kernel goes on serving for the rest of the lease.
func TestDeadDaemonKeepsServing(t *testing.T) {
	for name, prepare := range map[string]func(w *World, holder *Host){
		"the others would have no quorum": func(w *World, holder *Host) { w.Hosts(holder)[0].PowerOff() },
		"the others are drained": func(w *World, holder *Host) {
			for _, h := range w.Hosts(holder) {
				mustCall(holder, api.DrainRequest{Node: h.Name, On: true})
			}
		},
		"moves are paused": func(_ *World, holder *Host) { mustCall(holder, api.PauseRequest{On: true}) },
		"a restart-hold":   func(_ *World, holder *Host) { mustCall(holder, api.RestartHoldRequest{Duration: 20 * time.Second}) },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				holder := w.Holder("g1")
				prepare(w, holder)
				w.Sleep(6 * time.Second)
				holder.Kill()
				w.stays("g1", holder, 500*time.Millisecond)
			})
		})
	}
}

// Nobody can tell when the last child of a script is dead, so the voters are not told.
func TestNoWillWhileAScriptRuns(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		var running *Host
		w.Install("/slow", func(ctx context.Context, h *Host) error {
			running = h
			loop.Sleep(ctx, 3*time.Second)
			return nil
		})
		g := groupsOf(w.setup)[0]
		g.Release = &state.Hook{Path: "/slow", Timeout: time.Minute}
		holder := w.Holder("g1")
		mustCall(holder, api.ApplyRequest{Groups: []state.Group{g}})
		w.Sleep(2 * time.Second)
		w.inBackground(func() { try(holder, api.MoveRequest{Group: "g1", Node: w.Hosts(holder)[0].Name}) })
		w.Within(time.Second, "the release script runs", func() bool { return running == holder })
		w.Sleep(time.Second)
		holder.Kill()
		w.Sleep(500 * time.Millisecond)
		for _, h := range w.Hosts(holder) {
			if h.Holds("g1") {
				w.Fail("%s has taken over before the lease has ended", h.Name)
			}
		}
		w.awaitTakeover("g1", holder, failoverTime)
	})
}

// A daemon that is running serves its clients until its lease ends.
func TestPartitionedHolderUsesItsWholeLease(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		holder := w.Holder("g1")
		began := time.Now()
		w.Isolate(holder)
		w.awaitTakeover("g1", holder, failoverTime)
		if outages := w.outages("g1", began); len(outages) != 1 || outages[0].to.Sub(outages[0].from) > 40*time.Millisecond {
			w.Fail("the outages are %+v", outages)
		}
	})
}
