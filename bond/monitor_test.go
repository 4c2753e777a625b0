package bond

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func activeBackupStatus(change func(*Status)) Status {
	s := Status{
		Name: "bond0", Exists: true, Kind: "bond", Up: true, Carrier: true, Mode: "active-backup", Monitor: "miimon",
		Interval: 100, Active: "eth0",
		Members: []MemberStatus{
			{Name: "eth0", Up: true, Carrier: true, Link: "up"}, {Name: "eth1", Up: true, Carrier: true, Link: "up"},
		},
	}
	if change != nil {
		change(&s)
	}
	return s
}

func update(l *Monitor, statuses ...Status) (changed bool, moved []string) {
	now := map[string]Status{}
	for _, s := range statuses {
		now[s.Name] = s
	}
	return l.update(now)
}

func TestHistoryAndReannouncements(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	if changed, moved := update(l, activeBackupStatus(nil)); !changed || moved != nil {
		t.Errorf("first update: changed %v, moved %v", changed, moved)
	}
	if changed, moved := update(l, activeBackupStatus(nil)); changed || moved != nil {
		t.Errorf("same status: changed %v, moved %v", changed, moved)
	}
	failed := func(s *Status) {
		s.Active = "eth1"
		s.Members[0].Carrier = false
		s.Members[0].Link = "down"
	}
	if changed, moved := update(l, activeBackupStatus(failed)); !changed || !cmp.Equal(moved, []string{"bond0"}) {
		t.Errorf("the active member changed: changed %v, moved %v", changed, moved)
	}
	dead := func(s *Status) {
		failed(s)
		s.Active = ""
		s.Carrier = false
		s.Members[1].Carrier = false
		s.Members[1].Link = "down"
	}
	if changed, moved := update(l, activeBackupStatus(dead)); !changed || moved != nil {
		t.Errorf("all links are lost: changed %v, moved %v", changed, moved)
	}
	if changed, moved := update(l, activeBackupStatus(failed)); !changed || !cmp.Equal(moved, []string{"bond0"}) {
		t.Errorf("one link restored: changed %v, moved %v", changed, moved)
	}
	if changed, _ := update(l); !changed {
		t.Error("update reported no change after the bond was removed")
	}
	var texts []string
	for _, e := range l.events {
		texts = append(texts, e.Link+": "+e.Text)
	}
	want := []string{
		"bond0: active member: eth1 (was eth0)", "bond0: eth0: no carrier",
		"bond0: active member: none (was eth1)", "bond0: carrier: false (was true)", "bond0: eth1: no carrier",
		"bond0: active member: eth1 (was none)", "bond0: carrier: true (was false)", "bond0: eth1: no problem",
		"bond0: interface removed",
	}
	if diff := cmp.Diff(want, texts); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	for i := range 2 * maxEvents {
		update(l, activeBackupStatus(func(s *Status) { s.Up = i%2 == 0 }))
	}
	if len(l.events) != maxEvents {
		t.Errorf("history has %d events, want %d", len(l.events), maxEvents)
	}
}

// The health of an interface includes that of the link below it.
func TestHealthIncludesTheLowerLink(t *testing.T) {
	l := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	two := 2
	l.set([]Config{{Name: "bond1", MinLinks: &two}})
	lost := func(s *Status) {
		s.Members[1].Link = "down"
		s.Members[1].Carrier = false
	}
	dead := func(s *Status) {
		s.Carrier = false
		s.Active = ""
		for i := range s.Members {
			s.Members[i].Link = "down"
			s.Members[i].Carrier = false
		}
	}
	named := func(name string, s Status) Status {
		s.Name = name
		return s
	}
	vlan := func(name, lower string) Status {
		return Status{Name: name, Exists: true, Kind: "vlan", Lower: lower, Up: true, Carrier: true}
	}
	update(l, activeBackupStatus(lost), named("bond1", activeBackupStatus(lost)),
		named("bond2", activeBackupStatus(dead)), vlan("bond0.7", "bond0"), vlan("bond2.7", "bond2"),
		Status{
			Name: "eth8", Exists: true, Up: true, Carrier: true,
		}, Status{Name: "eth9", Exists: true, Up: true}, Status{Name: "eth10"})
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

func TestUnwatchedLinkIsNotRemoved(t *testing.T) {
	var log strings.Builder
	m := NewMonitor(slog.New(slog.NewTextHandler(&log, nil)), NoLinks)
	m.update(stack{"eth0": {Name: "eth0", Exists: true, Carrier: true}})
	m.update(stack{})
	if log.Len() > 0 {
		t.Errorf("the log says: %s", &log)
	}
}
