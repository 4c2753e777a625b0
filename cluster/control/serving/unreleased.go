package serving

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// recordTimeout is how long a prepare script waits for the record that makes the next process run the release script. A failover
// must not depend on a disk, and a slow one still gets the record long before the script has ended.
const recordTimeout = 10 * time.Millisecond

// Prepared keeps groups on disk; see [core.Prepared].
type Prepared interface {
	Load() ([]*state.Group, error)
	Save([]*state.Group) error
}

// unreleasedFile saves the groups whose release script has yet to run, so that it still runs after a crash.
type unreleasedFile struct {
	store Prepared
	log   *slog.Logger
	wake  chan struct{}

	mu     sync.Mutex
	groups map[string]*state.Group
	saved  chan struct{} // is closed when groups are on disk; nil if they are already
}

// openUnreleasedFile also returns the groups that the previous process has left.
func openUnreleasedFile(store Prepared, log *slog.Logger) (*unreleasedFile, []*state.Group) {
	left, err := store.Load()
	if err != nil {
		log.Error("cannot tell which release scripts the previous process has not run", "error", err)
	}
	left = slices.DeleteFunc(left, func(g *state.Group) bool { return g.Release == nil })
	f := &unreleasedFile{store: store, log: log, wake: make(chan struct{}, 1), groups: map[string]*state.Group{}}
	for _, g := range left {
		f.groups[g.Name] = g
	}
	return f, left
}

// set replaces the groups. It does not wait for the disk.
func (f *unreleasedFile) set(groups map[string]*state.Group) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if maps.Equal(groups, f.groups) {
		return
	}
	f.groups = maps.Clone(groups)
	if f.saved == nil {
		f.saved = make(chan struct{})
	}
	loop.Wake(f.wake)
}

// await gives the last change a moment to reach the disk.
func (f *unreleasedFile) await() {
	f.mu.Lock()
	saved := f.saved
	f.mu.Unlock()
	if saved == nil {
		return
	}
	select {
	case <-saved:
	case <-time.After(recordTimeout):
	}
}

// run saves each change until ctx ends, and then the last one.
func (f *unreleasedFile) run(ctx context.Context) {
	loop.Run(ctx, f.wake, f.save)
	f.save()
}

func (f *unreleasedFile) save() (again time.Duration) {
	f.mu.Lock()
	groups, isDue := f.groups, f.saved != nil
	f.mu.Unlock()
	if !isDue {
		return loop.UntilWoken
	}
	list := []*state.Group{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		list = append(list, &state.Group{Name: name, Addresses: g.Addresses, Release: g.Release, SkipLateRelease: g.SkipLateRelease})
	}
	if err := f.store.Save(list); err != nil {
		f.log.Warn("cannot record which release scripts would have to run after a crash", "error", err)
		return time.Minute
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if maps.Equal(groups, f.groups) {
		close(f.saved)
		f.saved = nil
	}
	return loop.UntilWoken
}
