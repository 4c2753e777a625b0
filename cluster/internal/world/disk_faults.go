package world

import (
	"net/netip"
	"slices"
	"syscall"
	"testing/synctest"
	"time"

	"vipd/storage"
)

// SlowDisk sets the maximum duration of a sync on a host's disk. A minute or more makes the disk hang.
func (h *Host) SlowDisk(latency time.Duration) {
	h.world.note("a sync on %s takes up to %v", h.Name, latency)
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.disk.latency = latency
}

// FullDisk makes all writes to a host's disk fail with ENOSPC, or succeed again.
func (h *Host) FullDisk(full bool) {
	h.world.note("the disk of %s is full: %t", h.Name, full)
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.disk.broken = nil
	if full {
		h.disk.broken = syscall.ENOSPC
	}
}

// RefuseWrites makes the writes to one file of the data directory fail with ENOSPC, until the returned function is called.
func (h *Host) RefuseWrites(file string) (repair func()) {
	w := h.world
	w.fault(func() { h.disk.refused = file }, "the disk of %s has no space for %s", h.Name, file)
	return func() { w.fault(func() { h.disk.refused = "" }, "the disk of %s has space again", h.Name) }
}

// awaitSavedGuards fails the scenario unless every host catches up on saving the addresses that its fence has to guard after
// a boot.
func (w *World) awaitSavedGuards() {
	for _, h := range w.fullNodes() {
		w.Within(settleTimeout, "the disk of "+h.Name+" lists every address", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			guard, err := storage.PeekGuard(h.disk.path)
			isMissing := func(ip netip.Addr) bool { return !slices.Contains(guard.Addresses, ip) }
			return err == nil && !slices.ContainsFunc(w.addresses(), isMissing)
		})
	}
}

// insert replaces a host's disk.
func (h *Host) insert(d *disk) {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	h.disk = d
}

// Wipe turns a host off and erases its disk.
func (h *Host) Wipe() {
	h.unit.Lock()
	defer h.unit.Unlock()
	h.powerOff()
	h.world.note("the disk of %s is wiped", h.Name)
	h.insert(h.disk.next())
}

// Snapshot is a copy of a disk.
type Snapshot struct{ files image }

// Snapshot returns a copy of a host's disk.
func (h *Host) Snapshot() Snapshot {
	synctest.Wait() // until no write is in progress
	return Snapshot{h.disk.image()}
}

// RollBack powers a host off, rolls its disk back to a snapshot, and boots it.
func (h *Host) RollBack(to Snapshot) {
	h.PowerOff()
	h.RestoreDataDir(to)
}

// RestoreDataDir replaces the data directory of a stopped daemon with a snapshot, and starts the daemon.
func (h *Host) RestoreDataDir(to Snapshot) {
	recordRollback := func() {
		h.lostData = true
		h.rolledBackAt = time.Now()
	}
	h.world.fault(recordRollback, "the data directory of %s is restored from a snapshot", h.Name)
	h.insert(h.disk.next())
	h.disk.write(to.files)
	h.Start()
}
