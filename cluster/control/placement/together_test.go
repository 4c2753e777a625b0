package placement

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// together adds a group to a `together` set.
func together(set string, p ...int) func(*state.Group) {
	return func(g *state.Group) {
		if len(p) > 0 {
			priorities(p...)(g)
		}
		g.Together = set
	}
}

func TestTogether(t *testing.T) {
	unable := func(group string) func(*NodeHealth) {
		return func(h *NodeHealth) { h.Ineligible = map[string]string{group: "its interface eth1 is down"} }
	}
	unknown := func(group string) func(*NodeHealth) {
		return func(h *NodeHealth) { h.Unknown = map[string]string{group: "it has not run check x yet"} }
	}
	for _, tt := range []struct {
		name string
		in   *cluster
		want string
	}{
		{"new groups go to one node",
			newCluster(3).group("a", "", together("s", 110, 90, 100)).group("b", "", together("s", 100, 100, 100)),
			"a>n1 the group is new\nb>n1 the group is new"},
		{"the lowest priority in the set counts",
			newCluster(2).group("a", "", together("s", 200, 100)).group("b", "", together("s", 50, 90)),
			"a>n2 the group is new\nb>n2 the group is new"},
		{"a placed set stays", newCluster(3).group("a", "n2", together("s")).group("b", "n2", together("s")), ""},
		{"one ineligible group moves the whole set",
			newCluster(2).group("a", "n1", together("s", 110, 90)).group("b", "n1", together("s", 110, 90)).
				withHealth("n1", unable("b")),
			"a>n2 n1's interface eth1 is down (for b in the same `together` set)\n" +
				"b>n2 n1's interface eth1 is down (for b in the same `together` set)"},
		{"one refused group moves the whole set",
			newCluster(2).group("db", "n1", together("s", 110, 90)).group("web", "n1", together("s", 110, 90)).withHealth("n1", refused),
			"db>n2 IPv6 is off on its interface eth0 on n1\nweb>n2 IPv6 is off on its interface eth0 on n1"},
		{"no node can hold the whole set",
			newCluster(1).group("a", "n1", together("s")).group("b", "n1", together("s")).withHealth("n1", unable("b")),
			"a> n1's interface eth1 is down (for b in the same `together` set), and no other node is eligible\n" +
				"b> n1's interface eth1 is down (for b in the same `together` set), and no other node is eligible"},
		{"a better node takes the whole set",
			newCluster(2).group("a", "n1", together("s", 90, 110)).group("b", "n1", together("s", 100, 120)),
			"a>n2 priority 110 preempts priority 90 on n1\nb>n2 priority 110 preempts priority 90 on n1"},
		{"one group without preempt keeps the set in place",
			newCluster(2).group("a", "n1", together("s", 90, 110)).group("b", "n1", together("s", 90, 110), noPreempt),
			""},
		{"a split set is reunited",
			newCluster(2).group("a", "n1", together("s", 90, 110)).group("b", "n2", together("s", 90, 110)),
			"a>n2 set s was split across several nodes"},
		{"a new group joins the set",
			newCluster(2).group("a", "n1", together("s", 110, 90)).group("b", "", together("s", 110, 90)),
			"b>n1 n1 holds the rest of the `together` set"},
		{"a set with a new group can be preempted",
			newCluster(2).group("a", "n1", together("s", 90, 110)).group("b", "", together("s", 90, 110)),
			"a>n2 priority 110 preempts priority 90 on n1\nb>n2 priority 110 preempts priority 90 on n1"},
		{"a new group waits for the holder's report",
			newCluster(2).group("a", "n1", together("s")).group("b", "", together("s")).withHealth("n1", unknown("b")),
			""},
		{"a pending report causes no move",
			newCluster(2).group("a", "n1", together("s")).group("b", "n1", together("s")).
				withHealth("n1", unknown("b")), ""},
		{"a new set waits for all reports",
			newCluster(2).group("a", "", together("s")).group("b", "", together("s")).withHealth("n2", unknown("b")), ""},
		{"a failing check moves the whole set",
			newCluster(2).group("web", "n1", together("s", 110, 100)).group("db", "n1", together("s", 110, 100)).
				withHealth("n1", adjusted(-20)),
			"db>n2 priority 100 preempts priority 90 on n1 (haproxy fails: -20)\n" +
				"web>n2 priority 100 preempts priority 90 on n1 (haproxy fails: -20)"},
		{"different sets are independent",
			newCluster(2).group("a", "n1", together("s")).group("b", "n2", together("t")).group("c", "n2"), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, show(Decide(tt.in.State, tt.in.health, 0, nil))); diff != "" {
				t.Errorf("decisions (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTogetherWaitsForTheLongestDelay(t *testing.T) {
	c := newCluster(2).
		group("a", "n1", together("s", 90, 110), preemptDelay(time.Second)).
		group("b", "n1", together("s", 90, 110), preemptDelay(3*time.Second))
	plan := Decide(c.State, c.health, 10*time.Second, nil)
	if len(plan.Moves) > 0 || plan.Next != 13*time.Second {
		t.Fatalf("%s; next at %v", show(plan), plan.Next)
	}
	if plan = Decide(c.State, c.health, 13*time.Second-1, plan.Pending); len(plan.Moves) > 0 {
		t.Fatalf("too early: %s", show(plan))
	}
	if plan = Decide(c.State, c.health, 13*time.Second, plan.Pending); len(decisions(plan)) != 2 {
		t.Errorf("after the delay: %s", show(plan))
	}
}

func TestPinnedSetStays(t *testing.T) {
	c := newCluster(2).group("a", "n1", together("s", 90, 110)).group("b", "n1", together("s", 90, 110))
	c.Assignments["a"].Pinned = true
	if plan := Decide(c.State, c.health, 0, nil); len(plan.Moves) > 0 {
		t.Errorf("a pinned set moved: %s", show(plan))
	}
	if names := MovesWith(c.State, c.Groups["b"]); strings.Join(names, " ") != "a b" {
		t.Errorf("MovesWith = %v, want a and b", names)
	}
}

// One plan brings each set to a single node or unassigns it. No node ranks better for a set than for any of its groups.
func TestTogetherProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		plan := Decide(c.State, c.health, 0, nil)
		next := c.State
		if len(plan.Moves) > 0 {
			next, _ = c.Apply(c.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
		}
		holder := map[string]string{}
		for name, g := range c.Groups {
			if g.Together == "" {
				continue
			}
			a := next.Assignments[name]
			if h, seen := holder[g.Together]; seen && h != a.Holder {
				// An unassigned group may wait only while the holder of the rest of the set is not eligible.
				waits := a.Holder == "" || h == ""
				if held := a.Holder + h; !waits || eligible(Rank(next, c.health, g, HoldersOf(next)), held) {
					t.Fatalf("set %s is on %q and %q: %s", g.Together, h, a.Holder, show(plan))
				}
			}
			holder[g.Together] = a.Holder
			for _, candidate := range Rank(c.State, c.health, g, HoldersOf(c.State)) {
				alone := evaluate(c.Nodes[candidate.Node], c.health[candidate.Node], g)
				moreEligible := candidate.Eligible && !alone.Eligible || candidate.MayKeep && !alone.MayKeep
				higherPriority := alone.MayKeep && candidate.Priority > alone.Priority
				if moreEligible || higherPriority {
					t.Fatalf("%s is rated for %s as %+v in the set, but as %+v alone",
						candidate.Node, name, candidate, alone)
				}
			}
		}
	})
}

func eligible(ranking []Candidate, node string) bool {
	for _, c := range ranking {
		if c.Node == node {
			return c.Eligible
		}
	}
	return false
}
