package world

import (
	"testing"
	"time"

	"vipd/cluster/state"
)

// farWitness plays with two hosts, and a witness without rights that is 100 ms away there and back.
func farWitness(t *testing.T, scenario func(w *World, holder, other, witness *Host)) {
	t.Helper()
	Play(t, Setup{Hosts: 3, Groups: 1, Witness: true}, func(w *World) {
		a, b, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.Delay([]*Host{witness}, []*Host{a, b}, 50*time.Millisecond)
		w.Delay([]*Host{a, b}, []*Host{witness}, 50*time.Millisecond)
		w.Move("g1", a)
		scenario(w, a, b, witness)
	})
}

// back starts a host, and waits until all three can do without any other one: a voter that has booted promises nothing at first.
func (w *World) startAndSettle(h *Host) {
	h.Start()
	w.Rejoined()
	w.Sleep(5 * time.Second)
}

// The witness holds nothing, and leads only while nobody else can.
func TestWitnessDoesNotLead(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		leads := func(who ...*Host) func() bool {
			return func() bool {
				leader := w.Leader()
				for _, h := range who {
					if leader == h {
						return true
					}
				}
				return false
			}
		}
		for range 4 { // the witness is elected in some of them
			w.Within(settleTimeout, "a host leads", leads(holder, other))
			leader := w.Leader()
			leader.PowerOff()
			w.Within(settleTimeout, "the other host leads", leads(w.Hosts(leader, witness)...))
			w.startAndSettle(leader)
		}
		w.Within(settleTimeout, "a host leads", leads(holder, other))
	})
}

// Whichever of the three dies, the address answers.
func TestWitnessIsFar(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		witness.PowerOff()
		w.stays("g1", holder, 5*time.Second)
		w.startAndSettle(witness)
		other.PowerOff()
		w.stays("g1", holder, 5*time.Second)
		w.startAndSettle(other)
		mend := w.CutPath(holder, other)
		w.stays("g1", holder, 5*time.Second)
		mend()
		w.startAndSettle(other)
		holder.PowerOff()
		w.HeldWithin(failover + 200*time.Millisecond) // the witness is 100 ms away
		w.stays("g1", other, 5*time.Second)
	})
}

// The name of the witness stands for another address. The hosts reach it there, also when one of them has died.
func TestWitnessIsRenumbered(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		w.Renumber("192.0.2.2")
		w.stays("g1", holder, 90*time.Second)
		w.Rejoined()
		holder.PowerOff()
		w.HeldWithin(failover + 200*time.Millisecond) // the witness is 100 ms away
		w.stays("g1", other, 5*time.Second)
	})
}

// Both hosts have died, one after the other. The one that died first returns, and the witness has to tell it what it missed.
func TestHostFindsOnlyTheWitness(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1, Witness: true}, func(w *World) {
		first, second := w.Host("b"), w.Host("a")
		first.PowerOff()
		w.Sleep(time.Second)
		second.PowerOff()
		w.Sleep(time.Second)
		first.Start()
		w.HeldWithin(10 * time.Second)
	})
}

// The witness boots, and does not know yet that one of the hosts dies at that moment. The other one leads on, and soon has its group again.
func TestHostDiesWhileTheWitnessBoots(t *testing.T) {
	farWitness(t, func(w *World, a, b, witness *Host) {
		w.startAndSettle(witness)
		for range 3 {
			w.Within(settleTimeout, "a host leads", func() bool { l := w.Leader(); return l == a || l == b })
			leader := w.Leader()
			other := w.Hosts(leader, witness)[0]
			w.Move("g1", leader)
			witness.PowerOff()
			w.Sleep(3 * time.Second)
			witness.Start()
			other.PowerOff()
			w.Sleep(state.LAN.Lease)
			w.HeldWithin(10 * time.Second) // an election, which may need a second attempt
			w.startAndSettle(other)
			w.Sleep(5 * time.Second)
		}
	})
}
