package world

import (
	"testing"
	"time"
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
