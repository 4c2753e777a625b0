package bond

import (
	"maps"
	"slices"
	"time"
)

// Health returns the health of an interface. If the interface is not watched, for example a virtual MAC on a bond,
// Health reads its state now. If that fails, it reports no problem.
func (l *Monitor) Health(name string) Health {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, known := l.statuses[name]
	if !known {
		var err error
		if s, err = l.reader.one(name); err != nil || !s.Exists {
			return Health{Link: name}
		}
	}
	health := l.health(s)
	if below, ok := l.statuses[s.Lower]; ok && !health.Dead {
		health = l.health(below)
	}
	if silence, ok := l.silent[name]; ok && !health.Dead && time.Since(silence.since) < silentFor {
		health.NoTraffic = max(time.Since(silence.since), 1)
	}
	return health
}

// Status returns the state of a link. Bonds and teams are always watched. Other links may be read now.
func (l *Monitor) Status(name string) (Status, error) {
	l.mu.Lock()
	s, known := l.statuses[name]
	l.mu.Unlock()
	if known {
		return s, nil
	}
	return l.reader.one(name)
}

// health returns the health of one link, without the links below it. The caller holds mu.
func (l *Monitor) health(s Status) Health {
	minLinks := 0
	if c := l.configs[s.Name]; c.MinLinks != nil {
		minLinks = *c.MinLinks
	}
	return s.Health(minLinks)
}

// MonitoredLink is a link with its health and history.
type MonitoredLink struct {
	Status
	Health  Health
	InFile  bool        // it is a bond in the node file
	Problem string      // the reason why it differs from the node file
	Events  []LinkEvent // oldest first
}

// Views returns the watched bonds, teams and interfaces, sorted by name.
func (l *Monitor) Links() []MonitoredLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	var views []MonitoredLink
	for _, name := range slices.Sorted(maps.Keys(l.statuses)) {
		v := MonitoredLink{Status: l.statuses[name], Health: l.health(l.statuses[name]), Problem: l.problems[name]}
		_, v.InFile = l.configs[name]
		for _, e := range l.events {
			if e.Link == name {
				v.Events = append(v.Events, e)
			}
		}
		views = append(views, v)
	}
	return views
}
