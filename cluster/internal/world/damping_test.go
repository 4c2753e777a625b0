package world

import (
	"fmt"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// applyWithCheck replaces the specification with one group and one check.
func (w *World) applyWithCheck(at *Host, g state.Group, check state.Check) {
	mustCall(at, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{check}})
}

// preferHost makes g1 prefer one host, and subtracts 20 from the priority of any host whose service is down.
func preferHost(w *World, preferred *Host) {
	g := groupsOf(w.setup)[0]
	g.Priorities = map[string]int{preferred.Name: formedPriority + 10}
	g.Preempt = true
	g.Checks = []state.CheckUse{{Name: ServiceCheck().Name, Weight: -20}}
	w.applyWithCheck(preferred, g, ServiceCheck())
	w.awaitHolder("g1", preferred, 5*time.Second)
	w.Sleep(placementTime) // until the others are in line with the new check
}

// When the failed holder was also the leader, the failure and the takeover are two log entries. They are one loss, so
// the host is not damped and gets the group back.
func TestOneFailureIsNotFlapping(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder := w.awaitLeader(w.Host("c"))
		preferHost(w, holder)
		w.failFor(10*time.Second, powerOff, holder)
		w.awaitHolder("g1", holder, 15*time.Second)
	})
}

// A host that really flapped is damped, but it still takes the group from a holder whose service is down.
func TestDampedHostReplacesHolderWithFailingCheck(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		flapper, other := w.Host("a"), w.Host("b")
		preferHost(w, flapper)
		for range 2 {
			w.awaitHolder("g1", flapper, 5*time.Second)
			flapper.SetService(false)
			w.awaitHolder("g1", other, 5*time.Second)
			flapper.SetService(true)
		}
		w.stays("g1", other, 10*time.Second)
		other.SetService(false)
		w.awaitHolder("g1", flapper, 3*time.Second)
	})
}

// Damping protects every group of a host, however many there are.
func TestManyGroupsAreDamped(t *testing.T) {
	var groups []string
	for i := 1; i <= 100; i++ {
		groups = append(groups, fmt.Sprintf("- {name: g%d, interface: eth0, addresses: [10.0.1.%[1]d/24], checks: [http], priorities: {a: 150}}\n", i))
	}
	Play(t, withWitness(serviceNetwork, groups...), func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		for range 2 {
			w.awaitHolder("g99", a, settleTimeout)
			a.SetService(false)
			w.awaitHolder("g99", b, checkFailoverTime)
			w.Sleep(time.Second)
			a.SetService(true)
		}
		w.stays("g99", b, 15*time.Second)
	})
}
