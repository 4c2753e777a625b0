package promise

import (
	"net/netip"
	"testing"
	"time"
)

// A new holder has to know whether the cluster served the address before. If not, an outside host may be using it.
func TestVacant(t *testing.T) {
	for seed := range uint64(20) {
		w := newCluster(seed, lan, 5, 5, 1)
		w.run(2 * time.Second)
		if !w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "nobody had the address, and the first holder is told otherwise")
		}
		w.answering(w.addresses[0])[0].die()
		w.run(time.Second)
		if w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "a host took the address of another one, and is not told")
		}
		// The member that should have a new address is dead. Several others try at the same time.
		x := netip.MustParseAddr("10.1.0.0")
		for _, h := range w.hosts {
			if !h.up {
				w.decide(x, w.someOrder(h.id), 100*time.Microsecond)
			}
		}
		w.run(time.Second)
		if len(w.answering(x)) != 1 || !w.vacant[x] {
			w.fatal(t, seed, "nobody had the new address, and its first holder is told otherwise")
		}
	}
}

// Voters that started after the holder acquired the address must still tell its successor that it is not vacant.
func TestVacantAfterVotersStarted(t *testing.T) {
	for seed := range uint64(20) {
		w := newCluster(seed, lan, 5, 5, 1)
		w.run(2 * time.Second)
		w.answering(w.addresses[0])[0].die()
		w.run(time.Second)
		holder := w.answering(w.addresses[0])[0]
		for _, h := range w.hosts {
			if h.up && h != holder {
				h.restart(ms, false)
				w.run(time.Second)
			}
		}
		holder.die()
		w.run(time.Second)
		if w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "a host took the address of another one, and is not told")
		}
	}
}
