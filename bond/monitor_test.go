package bond

import (
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func bonded(change func(*Status)) Status {
	s := Status{
		Name: "bond0", Exists: true, Kind: "bond", Up: true, Carrier: true, Mode: "active-backup", Monitor: "miimon", Interval: 100, Active: "eth0",
		Members: []MemberStatus{{Name: "eth0", Up: true, Carrier: true, Link: "up"}, {Name: "eth1", Up: true, Carrier: true, Link: "up"}},
	}
	if change != nil {
		change(&s)
	}
	return s
}

func look(l *Monitor, statuses ...Status) (changed bool, moved []string) {
	now := map[string]Status{}
	for _, s := range statuses {
		now[s.Name] = s
	}
	return l.update(now)
}

func TestHistoryAndReannouncements(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	if changed, moved := look(l, bonded(nil)); !changed || moved != nil {
		t.Errorf("the first look: changed %v, moved %v", changed, moved)
	}
	if changed, moved := look(l, bonded(nil)); changed || moved != nil {
		t.Errorf("nothing happened: changed %v, moved %v", changed, moved)
	}
	failed := func(s *Status) {
		s.Active, s.Members[0].Carrier, s.Members[0].Link = "eth1", false, "down"
	}
	if changed, moved := look(l, bonded(failed)); !changed || !cmp.Equal(moved, []string{"bond0"}) {
		t.Errorf("the active member changed: changed %v, moved %v", changed, moved)
	}
	dead := func(s *Status) {
		failed(s)
		s.Active, s.Carrier, s.Members[1].Carrier, s.Members[1].Link = "", false, false, "down"
	}
	if changed, moved := look(l, bonded(dead)); !changed || moved != nil {
		t.Errorf("all links are lost: changed %v, moved %v", changed, moved)
	}
	if changed, moved := look(l, bonded(failed)); !changed || !cmp.Equal(moved, []string{"bond0"}) {
		t.Errorf("one is back: changed %v, moved %v", changed, moved)
	}
	if changed, _ := look(l); !changed {
		t.Error("the bond went away: nothing changed")
	}
	var texts []string
	for _, e := range l.events {
		texts = append(texts, e.Link+": "+e.Text)
	}
	want := []string{
		"bond0: active member: eth1; before: eth0", "bond0: eth0: it has no carrier",
		"bond0: active member: none; before: eth1", "bond0: carrier: false; before: true", "bond0: eth1: it has no carrier",
		"bond0: active member: eth1; before: none", "bond0: carrier: true; before: false", "bond0: eth1: no problem",
		"bond0: it is gone",
	}
	if diff := cmp.Diff(want, texts); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

// The history is limited.
func TestHistoryIsBounded(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	for i := range 2 * maxEvents {
		look(l, bonded(func(s *Status) { s.Up = i%2 == 0 }))
	}
	if len(l.events) != maxEvents {
		t.Errorf("%d events are remembered, want %d", len(l.events), maxEvents)
	}
}

// The health of an interface includes that of the link below it.
func TestHealthIncludesTheLowerLink(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	two := 2
	l.set([]Config{{Name: "bond1", MinLinks: &two}})
	lost := func(s *Status) { s.Members[1].Link, s.Members[1].Carrier = "down", false }
	dead := func(s *Status) {
		s.Carrier, s.Active = false, ""
		for i := range s.Members {
			s.Members[i].Link, s.Members[i].Carrier = "down", false
		}
	}
	named := func(name string, s Status) Status {
		s.Name = name
		return s
	}
	vlan := func(name, lower string) Status {
		return Status{Name: name, Exists: true, Kind: "vlan", Lower: lower, Up: true, Carrier: true}
	}
	look(l, bonded(lost), named("bond1", bonded(lost)), named("bond2", bonded(dead)), vlan("bond0.7", "bond0"), vlan("bond2.7", "bond2"),
		Status{Name: "eth8", Exists: true, Up: true, Carrier: true}, Status{Name: "eth9", Exists: true, Up: true}, Status{Name: "eth10"})
	for name, want := range map[string]Health{
		"bond0":   {Link: "bond0", Missing: 1, Reason: "bond0 has 1 of 2 links usable"},
		"bond0.7": {Link: "bond0", Missing: 1, Reason: "bond0 has 1 of 2 links usable"},
		"bond1":   {Link: "bond1", Reason: "bond1 has 1 of 2 links usable, fewer than min_links (2)", Unfit: true},
		"bond2":   {Link: "bond2", Reason: "bond2 has no usable link of 2", Unfit: true, Dead: true},
		"bond2.7": {Link: "bond2", Reason: "bond2 has no usable link of 2", Unfit: true, Dead: true},
		"eth8":    {Link: "eth8"},
		"eth9":    {Link: "eth9", Reason: "eth9 has no carrier", Unfit: true, Dead: true},
		"eth10":   {Link: "eth10", Reason: "eth10 does not exist", Unfit: true, Dead: true},
		"unknown": {Link: "unknown"},
	} {
		if diff := cmp.Diff(want, l.Health(name)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestMissingMembers(t *testing.T) {
	cfg := parse(t, "{name: bond0, members: [eth0, eth1]}")
	status := Status{Name: "bond0", Exists: true, Kind: "bond", Members: []MemberStatus{{Name: "eth0"}}}
	if got := missingMembers(cfg, status); got != "" {
		t.Errorf("for another program's bond: %q, want no problem", got)
	}
	status.Ours = true
	want := "missing members: eth1; once they exist, add them with `vipctl bond apply`"
	if got := missingMembers(cfg, status); got != want {
		t.Errorf("missingMembers = %q, want %q", got, want)
	}
}
