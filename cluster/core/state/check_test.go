package state

import (
	"errors"
	"testing"
	"time"
)

func process(name string) Check {
	return Check{
		Name: name, Process: &ProcessCheck{Name: "nginx", Quorum: 1}, Interval: time.Second, Timeout: time.Second,
		Rise: 1, Fall: 1,
	}
}

func withCheck(name, check string, weight int, addresses ...string) Group {
	g := group(name, addresses...)
	g.Checks = []CheckUse{{Name: check, Weight: weight}}
	return g
}

func oneNode(t *testing.T) *State {
	t.Helper()
	return mustApply(t, New(), Command{Init: &Init{Cluster: "c", Profile: LAN, Node: Node{Name: "n1", DataDirID: "i"}}})
}

func TestChecksAreReplacedWithTheGroups(t *testing.T) {
	s := mustApply(t, oneNode(t), Command{SetGroups: &SetGroups{
		Groups: []Group{withCheck("web", "nginx", -20, "10.0.0.1/24")},
		Checks: []Check{process("nginx"), process("spare")},
	}})
	if len(s.Checks) != 2 || s.Checks["nginx"].Process.Name != "nginx" {
		t.Fatalf("checks are %v", s.Checks)
	}
	if !s.UsedOn("n1", "nginx") || s.UsedOn("n1", "spare") || s.UsedOn("n2", "nginx") {
		t.Error("want only members to run checks, and only checks that a group uses")
	}
	s = mustApply(t, s, Command{SetGroups: &SetGroups{Groups: []Group{group("web", "10.0.0.1/24")}}})
	if len(s.Checks) > 0 {
		t.Errorf("checks are left: %v", s.Checks)
	}
}

// A node does not run the checks of groups that it can never hold.
func TestUsedOnFollowsPriorities(t *testing.T) {
	g := withCheck("web", "nginx", 0, "10.0.0.1/24")
	g.Priorities = map[string]int{"n1": 0}
	s := mustApply(t, oneNode(t), Command{SetGroups: &SetGroups{Groups: []Group{g}, Checks: []Check{process("nginx")}}})
	if s.UsedOn("n1", "nginx") {
		t.Error("n1 runs a check of a group that it never holds")
	}
}

func TestSetGroupsRefusesUnknownChecks(t *testing.T) {
	set := SetGroups{Groups: []Group{withCheck("web", "nginx", 0, "10.0.0.1/24")}}
	if _, r := oneNode(t).Apply(9, Command{SetGroups: &set}); !errors.Is(r.Err, ErrInvalid) {
		t.Errorf("%+v: %v", set, r.Err)
	}
}

// As in keepalived, reverse negates the weight and inverts exclusion, but does not change when the weight applies.
func TestReverse(t *testing.T) {
	for _, tt := range []struct {
		use                         CheckUse
		ok, fails, most             int // the weight on success, on failure, and at most
		excludesOK, excludesFailing bool
	}{
		{CheckUse{Weight: -20}, 0, -20, 0, false, false},
		{CheckUse{Weight: -20, Reverse: true}, 0, 20, 20, false, false},
		{CheckUse{Weight: 20}, 20, 0, 20, false, false},
		{CheckUse{Weight: 20, Reverse: true}, -20, 0, 0, false, false},
		{CheckUse{}, 0, 0, 0, false, true},
		{CheckUse{Reverse: true}, 0, 0, 0, true, false},
	} {
		ok, most := tt.use.Adds(false)
		fails, same := tt.use.Adds(true)
		if ok != tt.ok || fails != tt.fails || most != tt.most || same != tt.most {
			t.Errorf("%+v adds %d (at most %d) on success and %d (at most %d) on failure", tt.use, ok, most, fails, same)
		}
		if tt.use.Excludes(false) != tt.excludesOK || tt.use.Excludes(true) != tt.excludesFailing {
			t.Errorf("%+v excludes on success: %v, on failure: %v", tt.use, tt.use.Excludes(false), tt.use.Excludes(true))
		}
	}
}
