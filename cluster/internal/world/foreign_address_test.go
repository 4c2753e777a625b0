package world

import (
	"testing"
	"time"
)

// An operator adds a group's address to all hosts. Still only the holder serves it.
func TestAddressAddedManually(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, third := roles(w)
		for _, h := range w.Hosts() {
			h.AddAddress("10.0.1.1/24")
		}
		w.Sleep(time.Second)
		w.Move("g1", third)
		w.awaitHolder("g1", third, time.Second)
		third.Kill()
		w.HeldWithin(failoverTime)
		third.Start()
		w.Sleep(time.Second)
		w.HeldWithin(time.Second)
	})
}

// A host has an address from another program, and that address then becomes a virtual IP. The host stops serving it
// before the new holder starts.
func TestExistingAddressBecomesVirtual(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.apply(leader)
		w.Within(time.Second, "no host serves g1", func() bool { return w.Holder("g1") == nil })
		third.AddAddress("10.0.1.1/24")
		w.awaitHolder("g1", third, time.Second)
		time.AfterFunc(300*time.Millisecond, w.CutPath(leader, third)) // it learns of the change after the others
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{holder.Name: 200}
		w.apply(leader, g)
		w.awaitHolder("g1", holder, time.Second)
	})
}

// A host's own network configuration contains a virtual IP, for example after a migration from other software. The host
// boots while it is partitioned, and must not serve the address.
func TestHostBootsWithAVirtualIP(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, _, third := roles(w)
		third.PowerOff()
		w.Isolate(third)
		third.Start()
		third.AddAddress("10.0.1.1/24")
		w.Sleep(2 * time.Second)
	})
}
