package bond

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Monitor watches this host's links. Its methods may be called concurrently.
type Monitor struct {
	log    *slog.Logger
	reader LinkReader
	store  Store

	changing sync.Mutex              // held while bonds are changed
	looking  sync.Mutex              // held while links are read
	mu       sync.Mutex              // guards the following fields
	configs  map[string]Config       // the node file's bonds
	problems map[string]string       // the reason why a bond differs from the node file
	uses     map[string][]netip.Addr // interfaces that groups use, with some of the addresses there
	silent   map[string]*silence     // links that have received nothing since they got their carrier
	statuses map[string]Status
	events   []LinkEvent // oldest first
	onChange func(moved []string)
}

// NewMonitor returns a Monitor. It starts no goroutine and reads nothing yet.
func NewMonitor(log *slog.Logger, reader LinkReader) *Monitor {
	return &Monitor{
		log: log, reader: reader, configs: map[string]Config{}, problems: map[string]string{}, statuses: map[string]Status{},
		uses: map[string][]netip.Addr{}, silent: map[string]*silence{}, onChange: func([]string) {},
	}
}

// retryDelay is the pause before watching again after an error from the kernel.
const retryDelay = time.Second

// Run watches until ctx ends, and returns its error. If the links cannot be read for a while, for example because there
// are no free file descriptors, it continues: that is no reason to stop holding addresses.
func (l *Monitor) Run(ctx context.Context) error {
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for name := range l.silent {
			l.endSilence(name)
		}
	}()
	for {
		err := l.reader.Watch(ctx, l.concerns, func() (time.Duration, error) {
			err := l.Refresh()
			return min(l.nextRead(), l.testSilent()), err
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		l.log.Warn("cannot watch the links at present", "error", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(retryDelay):
		}
	}
}

// The kernel does not report all changes of a bond or team. For other links, reading again only makes up for lost
// notifications.
const (
	bondInterval = time.Second
	linkInterval = 10 * time.Second
)

// nextRead returns when to read the links again without a notification.
func (l *Monitor) nextRead() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.statuses {
		if s.Kind == "bond" || s.Kind == "team" {
			return bondInterval
		}
	}
	return linkInterval
}

// OnChange sets a function that is called after each change. It must not block. moved contains the links whose
// addresses must be announced again.
func (l *Monitor) OnChange(call func(moved []string)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onChange = call
}

// SetUses sets the interfaces that groups use, and their addresses.
func (l *Monitor) SetUses(uses map[string][]netip.Addr) {
	l.mu.Lock()
	same := maps.EqualFunc(l.uses, uses, func(_, _ []netip.Addr) bool { return true })
	l.uses = uses
	l.mu.Unlock()
	if !same {
		l.refresh()
	}
}

func (l *Monitor) concerns(link string, bundled bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, watched := l.statuses[link]
	return bundled || watched || l.uses[link] != nil
}

// Refresh reads the state of the links now and reports changes.
func (l *Monitor) Refresh() error {
	l.looking.Lock()
	defer l.looking.Unlock()
	now, err := l.reader.All(l.names()...)
	if err != nil {
		return err
	}
	if changed, moved := l.update(now); changed {
		l.notify(moved)
	}
	return nil
}

func (l *Monitor) notify(moved []string) {
	l.mu.Lock()
	call := l.onChange
	l.mu.Unlock()
	call(moved)
}

func (l *Monitor) names() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(l.uses)), maps.Keys(l.configs))
}

// LinkReader reads the state of a host's links.
type LinkReader struct {
	// All returns the named links, the links below them, and every bond and team, by name. A missing link is no error.
	All func(names ...string) (map[string]Status, error)
	// Watch calls look at the start, after each change for which concerns returns true, and after the duration that look
	// returned. It returns ctx's error when ctx ends.
	Watch func(ctx context.Context, concerns func(link string, bundled bool) bool, look func() (again time.Duration, err error)) error
}

// HostLinks reads this host's links.
var HostLinks = LinkReader{ReadAll, Watch}

// NoLinks is a host without bonds and teams.
var NoLinks = LinkReader{
	All: func(...string) (map[string]Status, error) { return nil, nil },
	Watch: func(ctx context.Context, _ func(string, bool) bool, _ func() (time.Duration, error)) error {
		<-ctx.Done()
		return ctx.Err()
	},
}

func (r LinkReader) one(name string) (Status, error) {
	all, err := r.All(name)
	return all[name], err
}
