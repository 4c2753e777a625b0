package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

const (
	// listAge is how long a connection must have been open for the next node in line to know of it.
	listAge = 1100 * time.Millisecond
	// tickleDelay is how long after the new holder serves the address a client may have to wait for its reset.
	tickleDelay = 100 * time.Millisecond
)

// connectedCluster plays a scenario on two hosts and a witness, and on three hosts. A client has been connected to the
// holder of g1 for a while.
func connectedCluster(t *testing.T, change func(*state.Group), scenario func(w *World, holder *Host, c *Connection)) {
	for _, setup := range []Setup{{Hosts: 3, Groups: 1, Witness: true}, {Hosts: 3, Groups: 1}} {
		Play(t, setup, func(w *World) {
			groups := groupsOf(setup)
			change(&groups[0])
			mustCall(w.Host("a"), api.ApplyRequest{Groups: groups})
			w.Move("g1", w.Host("b"))
			c := w.Connect(addressOf(0))
			w.Sleep(listAge)
			scenario(w, w.Host("b"), c)
		})
	}
}

func unchanged(*state.Group) {}

func TestWaitingClientIsResetAfterAFailover(t *testing.T) {
	need.Time(t)
	for name, fault := range map[string]func(*World, *Host){
		"power loss":    func(_ *World, h *Host) { h.PowerOff() },
		"killed daemon": func(_ *World, h *Host) { h.Kill() },
		"hung daemon":   func(_ *World, h *Host) { h.Halt() },
		"partition":     func(w *World, h *Host) { w.Isolate(h) },
	} {
		t.Run(name, func(t *testing.T) {
			connectedCluster(t, unchanged, func(w *World, holder *Host, c *Connection) {
				fault(w, holder)
				w.awaitTakeover("g1", holder, failoverTime)
				w.Within(tickleDelay, "the client is reset", c.IsReset)
			})
		})
	}
}

// With a check that only a database's primary passes, nobody is in line until a replica has been promoted.
func TestWaitingClientIsResetByAPromotedReplica(t *testing.T) {
	setup := Setup{Hosts: 3, Groups: 1}
	Play(t, setup, func(w *World) {
		primary, replica := w.Host("a"), w.Host("c")
		for _, h := range w.Hosts(primary) {
			h.SetService(false)
		}
		groups := groupsOf(setup)
		groups[0].Checks = []state.CheckUse{{Name: "service"}}
		mustCall(primary, api.ApplyRequest{Groups: groups, Checks: []state.Check{ServiceCheck()}})
		w.Sleep(10 * time.Second)
		c := w.Connect(addressOf(0))
		w.Sleep(listAge)
		primary.PowerOff()
		w.Sleep(30 * time.Second)
		replica.SetService(true)
		w.awaitTakeover("g1", primary, settleTimeout)
		w.Within(tickleDelay, "the client is reset", c.IsReset)
	})
}

// After a planned move, even a client that has only just connected is told.
func TestAllClientsAreResetAfterAPlannedMove(t *testing.T) {
	need.Time(t)
	for name, move := range map[string]func(*World, *Host){
		"move":                func(w *World, _ *Host) { w.Move("g1", w.Host("a")) },
		"move past the line":  func(w *World, _ *Host) { w.Move("g1", lastHostInLine(w)) },
		"stop":                func(_ *World, h *Host) { h.Stop() },
		"stop and power loss": func(_ *World, h *Host) { h.Stop(); h.PowerOff() },
	} {
		t.Run(name, func(t *testing.T) {
			connectedCluster(t, unchanged, func(w *World, holder *Host, old *Connection) {
				recent := w.Connect(addressOf(0))
				move(w, holder)
				w.awaitTakeover("g1", holder, time.Second)
				w.Within(tickleDelay, "both clients are reset", func() bool { return old.IsReset() && recent.IsReset() })
				w.Within(time.Second, "the old holder closes its socket", func() bool { return !old.IsOpenOnServer() })
			})
		})
	}
}

func lastHostInLine(w *World) *Host {
	line := mustCall(w.Host("a"), api.StatusRequest{}).Groups[0].Next
	return w.Host(line[len(line)-1])
}

// The old holder catches up with what it could not do while it was away.
func TestOldHolderClosesItsSocketsWhenItReturns(t *testing.T) {
	need.Time(t)
	for name, fault := range map[string]func(*World, *Host) (repair func()){
		"partition":     (*World).Isolate,
		"killed daemon": func(_ *World, h *Host) func() { h.Kill(); return h.Start },
	} {
		t.Run(name, func(t *testing.T) {
			connectedCluster(t, unchanged, func(w *World, holder *Host, _ *Connection) {
				recent := w.Connect(addressOf(0))
				repair := fault(w, holder)
				w.awaitTakeover("g1", holder, failoverTime)
				w.Sleep(10 * time.Second)
				repair()
				w.Within(settleTimeout, "the unlisted client is reset, and its socket is closed", func() bool {
					return recent.IsReset() && !recent.IsOpenOnServer()
				})
			})
		})
	}
}

// The list follows the line: a standby that has restarted gets it again, and so does the standby of a new holder.
func TestClientsAreResetAfterTheLineHasChanged(t *testing.T) {
	need.Time(t)
	connectedCluster(t, unchanged, func(w *World, holder *Host, c *Connection) {
		for range 2 {
			for _, h := range w.Hosts(holder) {
				crashAndRestart(h)
				w.Rejoined()
				w.Sleep(10 * time.Second)
			}
			holder.PowerOff()
			next := w.awaitTakeover("g1", holder, failoverTime)
			w.Within(tickleDelay, "the client is reset", c.IsReset)
			holder.Start()
			w.Rejoined()
			w.Sleep(10 * time.Second)
			w.Move("g1", next)
			holder = next
			c = w.Connect(addressOf(0))
		}
	})
}

func TestConnectionsSurviveWhileTheHolderStays(t *testing.T) {
	need.Time(t)
	for name, disturb := range map[string]func(*World, *Host){
		"loss of quorum": func(w *World, holder *Host) {
			others := w.Hosts(holder)
			repairs := []func(){w.Isolate(others[0]), w.Isolate(others[1])}
			w.Sleep(3 * time.Second)
			for _, repair := range repairs {
				repair()
			}
		},
		"restart-hold": func(w *World, holder *Host) {
			restartHold(w, holder, 10*time.Second)
			holder.Stop()
			w.Sleep(2 * time.Second)
			holder.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			connectedCluster(t, unchanged, func(w *World, holder *Host, c *Connection) {
				disturb(w, holder)
				w.Sleep(20 * time.Second)
				if !holder.Holds("g1") || c.IsReset() || !c.IsOpenOnServer() {
					w.Fail("holds: %t, reset: %t, open: %t", holder.Holds("g1"), c.IsReset(), c.IsOpenOnServer())
				}
			})
		})
	}
}

func TestKeptConnectionsSurviveAMove(t *testing.T) {
	keep := func(g *state.Group) { g.KeepConnections = true }
	connectedCluster(t, keep, func(w *World, _ *Host, c *Connection) {
		w.Move("g1", w.Host("a"))
		w.Sleep(10 * time.Second)
		if c.IsReset() || !c.IsOpenOnServer() {
			w.Fail("reset: %t, open: %t", c.IsReset(), c.IsOpenOnServer())
		}
	})
}
