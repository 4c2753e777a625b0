package lease

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"vipd/cluster/loop"
	"vipd/storage"
)

// GuardFile remembers the guarded addresses, so that the next process guards them before it knows the cluster state. It is safe for
// concurrent use.
type GuardFile struct {
	dir     *storage.Dir
	log     *slog.Logger
	changed chan struct{}

	mu    sync.Mutex
	guard storage.Guard
}

// load reads what the previous process has guarded.
func (f *GuardFile) load(dir *storage.Dir, log *slog.Logger) {
	guard, err := dir.Guard()
	if err != nil {
		log.Warn("cannot read the guarded addresses; they are unknown until the cluster state is", "error", err)
	}
	f.dir, f.log, f.changed, f.guard = dir, log, make(chan struct{}, 1), guard
}

// include adds addresses that the previous process has left elsewhere. The file lacks them if it was lost or is outdated.
func (f *GuardFile) include(ips []netip.Addr) {
	guard := f.Get()
	if all := sortedIPs(guard.Addresses, ips); !slices.Equal(all, guard.Addresses) {
		guard.Addresses = all
		f.set(guard)
	}
}

// Get returns the addresses that the fence guards.
func (f *GuardFile) Get() storage.Guard {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.guard
}

// set does not wait for the disk.
func (f *GuardFile) set(guard storage.Guard) {
	f.mu.Lock()
	f.guard = guard
	f.mu.Unlock()
	loop.Wake(f.changed)
}

// Run saves the addresses after each change, until ctx ends.
func (f *GuardFile) Run(ctx context.Context) error {
	onEach(ctx, f.changed, func() {
		err := f.dir.SaveGuard(f.Get())
		if err != nil {
			f.log.Warn("cannot save the guarded addresses; until that works, new ones are unguarded for a moment "+
				"after a restart", "error", err)
		}
		for err != nil && loop.Sleep(ctx, writeRetry) {
			err = f.dir.SaveGuard(f.Get())
		}
	})
	return nil
}
