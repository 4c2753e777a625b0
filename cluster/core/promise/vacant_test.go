package promise

import (
	"net/netip"
	"testing"
	"time"
)

// A new holder has to know whether the cluster served the address before. If not, an outside host may be using it.
func TestVacant(t *testing.T) {
	for seed := range uint64(20) {
		w := newCluster(seed, fast, 5, 5, 1)
		w.run(2 * time.Second)
		if !w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "the first holder acquired the address as used")
		}
		w.servers(w.addresses[0])[0].die()
		w.run(time.Second)
		if w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "the successor acquired the address as vacant")
		}
		// A new address is assigned to the dead host, so several successors compete for it.
		x := netip.MustParseAddr("10.1.0.0")
		for _, h := range w.hosts {
			if !h.up {
				w.assign(x, w.randomOrder(h.id), 100*time.Microsecond)
			}
		}
		w.run(time.Second)
		if len(w.servers(x)) != 1 || !w.vacant[x] {
			w.fatal(t, seed, "the first holder of the new address did not acquire it as vacant")
		}
	}
}

// Voters that started after the holder acquired the address must still tell its successor that it is not vacant.
func TestNotVacantAfterVotersReboot(t *testing.T) {
	for seed := range uint64(20) {
		w := newCluster(seed, fast, 5, 5, 1)
		w.run(2 * time.Second)
		w.servers(w.addresses[0])[0].die()
		w.run(time.Second)
		holder := w.servers(w.addresses[0])[0]
		for _, h := range w.hosts {
			if h.up && h != holder {
				h.restart(ms, false)
				w.run(time.Second)
			}
		}
		holder.die()
		w.run(time.Second)
		if w.vacant[w.addresses[0]] {
			w.fatal(t, seed, "the successor acquired the address as vacant")
		}
	}
}
