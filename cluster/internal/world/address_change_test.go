package world

import (
	"fmt"
	"testing"
	"time"

	"vipd/storage"
)

// The upgrade from an early release changes the ports of all nodes at once. A bare quorum must get over that, although it needs
// the votes of nodes whose addresses it has yet to record.
func TestAllPortsChangeWhileAHostStaysDown(t *testing.T) {
	for name, fault := range map[string]func(*World, *Host) func(){"stop": stop, "power loss": powerOff} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, ", seed ", seed), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 1, Witness: seed%2 == 0, Seed: seed}, func(w *World) {
					w.judgeOnlySafety()
					for _, name := range []string{"a", "c", "b"} {
						fault(w, w.Host(name))
					}
					for _, h := range w.Hosts(w.Host("a")) {
						w.changePorts(h)
						h.Start()
					}
					w.HeldWithin(30 * time.Second)
				})
			})
		}
	}
}

// changePorts gives a stopped node other ports, and tells it that its peers may have them too, as package migrate does.
func (w *World) changePorts(h *Host) {
	h.portOffset = 10
	dir, err := storage.OpenOn(h.disk, h.disk.path)
	if err != nil {
		w.Fail("open the disk of %s: %v", h.Name, err)
	}
	defer dir.Close()
	if err := dir.ChangeIdentity(func(id *storage.Identity) {
		for _, peer := range w.Hosts(h) {
			id.Peers = append(id.Peers, storage.Peer{Name: peer.Name, Gossip: peer.ip.String() + ":7966", Address: peer.ip.String() + ":7967"})
		}
	}); err != nil {
		w.Fail("change the identity of %s: %v", h.Name, err)
	}
}
