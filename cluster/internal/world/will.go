package world

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"vipd/cluster/platform"
)

// willDelay is how long the helper process takes to execute a will.
const willDelay = 3 * time.Millisecond

// Leave implements platform.Will.
func (h *helper) Leave(datagrams []platform.Datagram) error {
	return h.daemon.call(func() error {
		h.will = datagrams
		return nil
	})
}

// executeWill hands over after the daemon's death, unless the host has lost power or started another daemon first. Beside an
// adversary, the helper may die after any step, and the network replays the datagrams for a long time.
func (h *helper) executeWill(boot int) {
	host, w := h.daemon.host, h.daemon.host.world
	if len(h.will) == 0 || !host.on || host.boots != boot || host.newest != h.daemon || host.isPaused() {
		return
	}
	send := func() {
		for _, d := range h.will {
			w.network.send(packet{d.Payload, netip.AddrPortFrom(d.From, 1)}, w.network.translate(d.To))
		}
	}
	shut := func() {
		if host.fence != nil {
			w.change(host, func() { host.fence.until = 0 })
		}
	}
	steps := []func(){host.revokePermit, shut, h.removeAddresses, send}
	if w.setup.WithAdversary {
		replay := func() { w.after(rand.N(10*time.Second), send) }
		steps = append(steps, replay, replay)
		steps = steps[:min(rand.N(2*len(steps)), len(steps))]
	}
	w.note("the helper on %s executes the will", host.Name)
	for _, step := range steps {
		step()
	}
}
