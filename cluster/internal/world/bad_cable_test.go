package world

import (
	"testing"
	"time"

	"vipd/cluster/condition"
)

// Two hosts cannot tell whose cable is bad, but only one of them also loses the witness's renewals.
func TestWitnessTellsWhoseCableIsBad(t *testing.T) {
	for name, victim := range map[string]int{"holder": 0, "standby": 1, "witness": 2} {
		t.Run(name, func(t *testing.T) {
			Play(t, withWitness(serviceNetwork, web()), func(w *World) {
				w.judgeOnlySafety()
				w.Sleep(10 * time.Second)
				holder := w.Holder("g1")
				hosts := append([]*Host{holder}, w.Hosts(holder)...)
				w.DamageCable(hosts[victim], serviceNetwork, 0.3)
				if victim == 0 {
					w.Sleep(45 * time.Second)
					holder = hosts[1]
				}
				w.stays("g1", holder, 2*time.Minute)
			})
		})
	}
}

// The hellos of a daemon that is not running are not lost frames.
func TestRestartsOfAPeerAreNoBadCable(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		a, b := w.Host("a"), w.Host("b")
		for range 6 {
			w.failFor(1500*time.Millisecond, kill, a)
			w.Sleep(3 * time.Second)
			if status := w.statusAt(b); status.Conditions.Has(condition.FramesLost, "b") {
				w.Fail("b says %q", status.Conditions)
			}
		}
	})
}
