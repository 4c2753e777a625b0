package bond

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// Monitor watches this host's links. Its methods may be called concurrently.
type Monitor struct {
	log    *slog.Logger
	reader LinkReader
	store  Store

	changing sync.Mutex // held while bonds are changed

	reading   sync.Mutex // held while links are read, and guards the following field
	peerPorts []string   // the ports of bridges that have led to other hosts of the cluster

	mu        sync.Mutex              // guards the following fields
	configs   map[string]Config       // the node file's bonds
	problems  map[string]string       // the reason why a bond differs from the node file
	uses      map[string][]netip.Addr // interfaces that groups use, with some of the addresses there
	linkTests map[string]*linkTest    // links that have received no frame since they got their carrier
	statuses  stack
	events    []LinkEvent // oldest first
	onChange  func(moved []string)
}

// NewMonitor returns a Monitor. It starts no goroutine and reads nothing yet.
func NewMonitor(log *slog.Logger, reader LinkReader) *Monitor {
	return &Monitor{
		log:       log,
		reader:    reader,
		configs:   map[string]Config{},
		problems:  map[string]string{},
		statuses:  stack{},
		uses:      map[string][]netip.Addr{},
		linkTests: map[string]*linkTest{},
		onChange:  func([]string) {},
	}
}

// retryDelay is the pause before watching again after an error from the kernel.
const retryDelay = time.Second

// Run watches the links and returns ctx's error when ctx is done. It retries if the links cannot be read, for example
// for lack of file descriptors, because that is no reason to release addresses.
func (m *Monitor) Run(ctx context.Context) error {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for name := range m.linkTests {
			m.endLinkTest(name)
		}
	}()
	for {
		err := m.reader.Watch(ctx, m.concerns, func() (time.Duration, error) {
			err := m.Refresh()
			return min(m.nextRead(), m.runLinkTests()), err
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.log.Warn("cannot watch links; retrying", "error", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(retryDelay):
		}
	}
}

// Polling intervals. The kernel does not report every change of a bond or team, so these are polled often. Other links
// are polled only to make up for lost notifications.
const (
	bondInterval = time.Second
	linkInterval = 10 * time.Second
)

// nextRead returns how long to wait for a notification before reading the links anyway.
func (m *Monitor) nextRead() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.statuses {
		if s.Kind == "bond" || s.Kind == "team" {
			return bondInterval
		}
	}
	return linkInterval
}

// OnChange sets a function that is called after each change. It must not block. moved contains the links whose
// addresses must be announced again.
func (m *Monitor) OnChange(call func(moved []string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.onChange = call
}

// SetUses sets the interfaces that groups use, and their addresses.
func (m *Monitor) SetUses(uses map[string][]netip.Addr) {
	m.mu.Lock()
	sameInterfaces := maps.EqualFunc(m.uses, uses, func(_, _ []netip.Addr) bool { return true })
	m.uses = uses
	m.mu.Unlock()
	if !sameInterfaces {
		m.refreshOrWarn()
	}
}

// concerns reports whether a notification about a link is relevant to the Monitor.
func (m *Monitor) concerns(link string, bundled bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, watched := m.statuses[link]
	return bundled || watched || m.uses[link] != nil
}

// WatchLink calls changed when the named link may have changed, or a member if it is a bond. [Monitor.Status] has the change by
// then. WatchLink returns ctx's error when ctx is done.
func (m *Monitor) WatchLink(ctx context.Context, name string, changed func()) error {
	isBundle := func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return hasMembers(m.statuses[name].Kind)
	}
	concerns := func(link string, bundled bool) bool { return link == name || (bundled && isBundle()) }
	return m.reader.Watch(ctx, concerns, func() (time.Duration, error) {
		if isBundle() {
			m.refreshOrWarn()
		}
		changed()
		return time.Hour, nil
	})
}

// Refresh reads the state of the links now and reports changes.
func (m *Monitor) Refresh() error {
	m.reading.Lock()
	defer m.reading.Unlock()
	now, err := m.reader.All(append(m.names(), m.peerPorts...)...)
	if err != nil {
		return err
	}
	m.addPeerPorts(now)
	if changed, moved := m.update(now); changed {
		m.notify(moved)
	}
	return nil
}

func (m *Monitor) notify(moved []string) {
	m.mu.Lock()
	call := m.onChange
	m.mu.Unlock()
	call(moved)
}

// names returns the interfaces that groups use and the bonds of the node file.
func (m *Monitor) names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(m.uses)), maps.Keys(m.configs))
}

// Health returns the health of an interface, which is that of its way out of the host. If the interface is not watched, for
// example a virtual MAC on a bond, Health reads its state now. If that fails, it reports no problem.
func (m *Monitor) Health(name string) Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, known := m.statuses[name]
	if !known {
		var err error
		s, err = m.reader.status(name)
		if err != nil || !s.Exists {
			return Health{Link: name}
		}
	}
	return m.statuses.health(s, func(s Status) Health {
		health := m.health(s)
		if test, ok := m.linkTests[s.Name]; ok && !health.Dead && time.Since(test.since) < linkTestTimeout {
			health.NoTraffic = max(time.Since(test.since), 1)
		}
		return health
	})
}

// Status returns the state of a link. Bonds and teams are always watched. Other links may be read now.
func (m *Monitor) Status(name string) (Status, error) {
	m.mu.Lock()
	s, known := m.statuses[name]
	m.mu.Unlock()
	if known {
		return s, nil
	}
	return m.reader.status(name)
}

// health returns the health of one link, without the links below it. The caller holds mu.
func (m *Monitor) health(s Status) Health {
	minLinks := 0
	if c := m.configs[s.Name]; c.MinLinks != nil {
		minLinks = *c.MinLinks
	}
	return s.Health(minLinks)
}

// MonitoredLink is a link with its health and history.
type MonitoredLink struct {
	Status
	Health  Health
	Below   []string    // the links through which its frames leave the host
	InFile  bool        // it is a bond in the node file
	Problem string      // why the bond differs from the node file; empty if it matches
	Events  []LinkEvent // oldest first
}

// Links returns the watched bonds, teams and interfaces, sorted by name.
func (m *Monitor) Links() []MonitoredLink {
	m.mu.Lock()
	defer m.mu.Unlock()
	var links []MonitoredLink
	for _, name := range slices.Sorted(maps.Keys(m.statuses)) {
		link := MonitoredLink{Status: m.statuses[name], Health: m.health(m.statuses[name]), Problem: m.problems[name]}
		link.Below = m.statuses.below(name)
		_, link.InFile = m.configs[name]
		if link.Problem == "" {
			link.Problem = missingMembers(m.configs[name], link.Status)
		}
		if link.Problem == "" && link.Ours && len(m.configs[name].Members) == 0 {
			link.Problem = lostAtBoot
		}
		for _, e := range m.events {
			if e.Link == name {
				link.Events = append(link.Events, e)
			}
		}
		links = append(links, link)
	}
	return links
}

// missingMembers describes the configured members that are not in a bond that vipd manages, typically because their
// driver loaded after the daemon started. It returns "" if there are none.
func missingMembers(cfg Config, s Status) string {
	isManaged := s.Ours || cfg.Manage
	if s.Kind != "bond" || !isManaged {
		return ""
	}
	missing := slices.DeleteFunc(cfg.MemberNames(), func(name string) bool { return s.member(name) != nil })
	if len(missing) == 0 {
		return ""
	}
	return "missing members: " + strings.Join(missing, ", ") + "; once they exist, add them with `vipctl bond apply`"
}

// maxEvents is the number of events in the history.
const maxEvents = 512

// LinkEvent is a change of a link.
type LinkEvent struct {
	At   time.Time `json:"at"`
	Link string    `json:"link"`
	Text string    `json:"text"`
}

// update replaces the known state of the links. moved lists those whose addresses must be announced again.
func (m *Monitor) update(now stack) (changed bool, moved []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.statuses
	m.statuses = now
	watched := stack{}
	maps.Copy(watched, previous)
	maps.Copy(watched, now)
	for _, name := range slices.Sorted(maps.Keys(watched)) {
		before, known := previous[name]
		after, ok := now[name]
		if !ok {
			after = Status{Name: name}
		}
		m.noteCarrier(name, known, before.Carrier, after.Carrier)
		// Only bonds and teams are read unasked, so any other link that is missing is merely not watched any more.
		if !known || (!ok && !hasMembers(before.Kind)) {
			changed = true
			continue
		}
		differences := differences(before, after)
		for _, text := range differences {
			m.record(name, text)
		}
		changed = changed || len(differences) > 0
		if needsAnnouncement(before, after) {
			moved = append(moved, name)
		}
	}
	return changed, moved
}

// record adds an event to the history. The caller holds mu.
func (m *Monitor) record(link, text string) {
	m.log.Info("link changed", "link", link, "change", text)
	m.events = append(m.events, LinkEvent{At: time.Now(), Link: link, Text: text})
	m.events = m.events[max(0, len(m.events)-maxEvents):]
}

// needsAnnouncement reports whether frames to a link's addresses may be lost until the next gratuitous ARP. That is the
// case if the link now uses another switch port or MAC address, or has just come back.
func needsAnnouncement(before, after Status) bool {
	if !after.Exists || !after.Carrier {
		return false
	}
	portChanged := after.Active != "" && after.Active != before.Active
	return !before.Carrier || before.MAC != after.MAC || portChanged
}

// LinkReader reads the state of a host's links.
type LinkReader struct {
	// All returns the named links, the links below them, and every bond and team, by name. A missing link is no error.
	All func(names ...string) (map[string]Status, error)
	// Watch behaves like the function [Watch].
	Watch func(ctx context.Context, concerns LinkFilter, read ReadFunc) error
	// Locate returns the forwarding database, by MAC address. It is called only if All has returned a bridge or a macvlan.
	Locate func() (map[string]Location, error)
}

// HostLinks reads this host's links.
var HostLinks = LinkReader{All: ReadAll, Watch: Watch, Locate: locate}

// NoLinks is a host without bonds and teams.
var NoLinks = LinkReader{
	All: func(...string) (map[string]Status, error) { return nil, nil },
	Watch: func(ctx context.Context, _ LinkFilter, _ ReadFunc) error {
		<-ctx.Done()
		return ctx.Err()
	},
}

// status reads a single link.
func (r LinkReader) status(name string) (Status, error) {
	all, err := r.All(name)
	return all[name], err
}
