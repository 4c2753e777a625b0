package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

var manualFailback = []string{"failback: manual", "preempt: true"}

func TestStaleHostWaitsForAnOperator(t *testing.T) {
	playWithHooks(t, manualFailback, func(w *World, a, b *Host, log *hookLog) {
		w.failFor(10*time.Second, powerOff, a)
		w.Sleep(10 * time.Second)
		log.expect("b prepare after a", "a release late")
		if !warns(a, condition.StaleHost, "a may not hold g1") || !warns(a, condition.SinglePointOfFailure, "g1") {
			w.Fail("the status does not show the missing redundancy")
		}
		if try(b, api.DrainRequest{Node: "b", On: true, DryRun: true}) || try(b, api.MoveRequest{Group: "g1", Node: "a"}) {
			w.Fail("a command counts on the stale host")
		}

		for _, h := range w.hosts {
			h.PowerOff()
		}
		for _, h := range w.Hosts(b) {
			h.Start()
		}
		w.Sleep(time.Minute)
		log.expect()
		b.Start()
		w.awaitHolder("g1", b, settleTimeout)
		log.expect("b release late", "b prepare after b")

		mustCall(b, api.ReadmitRequest{Group: "g1", Node: "a"})
		w.awaitHolder("g1", a, 2*time.Minute)
		log.expect("b release", "a prepare after b")
		if w.Sleep(time.Second); !warns(a, condition.StaleHost, "b may not hold g1") {
			w.Fail("a planned move has left its source eligible")
		}
	})
}

// The new holder dies in its prepare script, and the old one never gets the log entries about it.
func TestUnfinishedTakeoverMakesTheHolderStale(t *testing.T) {
	playWithHooks(t, manualFailback, func(w *World, a, b *Host, log *hookLog) {
		w.BlockTCP(a)
		w.Sleep(10 * time.Second)
		repair := w.Isolate(a)
		w.Within(settleTimeout, "b prepares", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(b.hooks) > 0
		})
		b.PowerOff()
		repair()
		w.Sleep(time.Minute)
		log.expect("a release late", "b prepare after a")
	})
}

func TestHolderThatNoOneReplacedIsNotStale(t *testing.T) {
	playWithHooks(t, manualFailback, func(w *World, a, _ *Host, log *hookLog) {
		repair := w.RebootSwitch(serviceNetwork)
		w.Sleep(15 * time.Second)
		repair()
		w.awaitHolder("g1", a, settleTimeout)
		w.Within(settleTimeout, "the status is OK", func() bool { return w.statusAt(a).Health == api.OK })
		log.expect("a release late", "a prepare after a")
	})
}

func TestRenamedGroupKeepsItsStaleHosts(t *testing.T) {
	playWithHooks(t, manualFailback, func(w *World, a, b *Host, log *hookLog) {
		w.Move("g1", b)
		log.expect("a release", "b prepare after a")
		groups := mustCall(b, api.SpecRequest{}).Groups
		groups[0].Name = "db"
		mustCall(b, api.ApplyRequest{Groups: groups, Prune: true})
		w.Sleep(10 * time.Second)
		log.expect("b release late", "b prepare after b")
	})
}
