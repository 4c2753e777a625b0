package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// apart adds a group to the `apart` set "s".
func apart(p ...int) func(*state.Group) {
	return func(g *state.Group) {
		if len(p) > 0 {
			priorities(p...)(g)
		}
		g.Apart.Set = "s"
	}
}

// strict adds a group to the strict `apart` set "s".
func strict(g *state.Group) { g.Apart = state.Apart{Set: "s", Strict: true} }

// onlyOn restricts a group to the given nodes.
func onlyOn(nodes ...string) func(*state.Group) {
	return func(g *state.Group) { g.Nodes = nodes }
}

func TestApart(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   *cluster
		want string
	}{
		{"new groups avoid each other regardless of priority",
			newCluster(3).group("a", "", apart(110, 100, 90)).group("b", "", apart(110, 100, 90)),
			"a>n1 the group is new\nb>n2 the group is new"},
		{"separated groups stay", newCluster(2).group("a", "n1", apart(90, 110)).group("b", "n2", apart(110, 90)), ""},
		{"a late report is no reason to bring groups together",
			newCluster(2).group("a", "n1", apart(110, 100)).group("b", "n2", apart(110, 100)).
				withHealth("n2", func(h *NodeHealth) { h.Suspect = "late" }), ""},
		{"a single node holds both",
			newCluster(1).group("a", "n1", apart()).group("b", "", apart()), "b>n1 the group is new"},
		{"the group that gains most moves to a second node",
			newCluster(2).group("a", "n1", apart(110, 100)).group("b", "n1", apart(100, 110)),
			"b>n2 n1 held other groups of the same `apart` set"},
		{"otherwise the group that loses least moves",
			newCluster(2).group("a", "n1", apart(110, 100)).group("b", "n1", apart(150, 100)),
			"a>n2 n1 held other groups of the same `apart` set"},
		{"a group does not move to a failing service to get away from another",
			newCluster(2).group("a", "n1", apart()).group("b", "n1", apart(), noPreempt).
				withHealth("n2", func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"a": {By: -20, Deficit: 20}} }), ""},
		{"it moves to a healthy node of lower priority instead",
			newCluster(3).group("a", "n1", apart(100, 150, 100)).group("b", "n1", apart(), noPreempt).
				withHealth("n2", func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"a": {By: -20, Deficit: 20}} }),
			"a>n3 n1 held other groups of the same `apart` set"},
		{"groups without preempt stay",
			newCluster(2).group("a", "n1", apart(110, 100), noPreempt).group("b", "n1", apart(110, 100), noPreempt), ""},
		{"a failover avoids the other group",
			newCluster(3).group("a", "n1", apart(100, 110, 90)).group("b", "n2", apart(100, 110, 90)).
				withHealth("n1", stopping),
			"a>n3 n1 is stopping"},
		{"more groups than nodes are spread evenly",
			newCluster(2).
				group("a", "n1", apart(110, 100)).
				group("b", "n1", apart(110, 100)).
				group("c", "n1", apart(110, 100)).
				group("d", "", apart(110, 100)),
			"a>n2 n1 held other groups of the same `apart` set\nd>n2 the group is new"},
		{"a strict group stays unassigned rather than share a node",
			newCluster(1).group("a", "n1", strict).group("b", "", strict), ""},
		{"of two strict groups the earlier one stays",
			newCluster(1).group("b", "n1", strict).group("a", "n1", strict).generation("a", 9),
			"a> n1 holds b, which must be kept apart, and no other node is eligible"},
		{"the later strict group moves to a free node",
			newCluster(2).group("b", "n1", strict).group("a", "n1", strict).generation("a", 9),
			"a>n2 n1 holds b, which must be kept apart"},
		{"the group with fewer candidates chooses first",
			newCluster(2).group("a", "", strict, onlyOn("n1", "n2")).group("b", "", strict, onlyOn("n1")),
			"a>n2 the group is new\nb>n1 the group is new"},
		{"different sets are independent",
			newCluster(1).group("a", "n1", strict).group("b", "", strict, func(g *state.Group) { g.Apart.Set = "t" }),
			"b>n1 the group is new"},
		{"apart combines with together",
			newCluster(2).group("a", "n1", together("x")).group("b", "n1", together("x"), apart()).
				group("c", "", apart(110, 100)),
			"c>n2 the group is new"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, show(Decide(tt.in.State, tt.in.health, 0, nil))); diff != "" {
				t.Errorf("decisions (-want +got):\n%s", diff)
			}
		})
	}
}

func (c *cluster) generation(group string, n uint64) *cluster {
	c.Assignments[group].Generation = n
	return c
}

func TestSelection(t *testing.T) {
	c := newCluster(3)
	c.Nodes["n2"].Labels = map[string]string{"rack": "a", "disk": "ssd"}
	c.Nodes["n3"].Labels = map[string]string{"rack": "b"}
	choosing := func(selector map[string]string, nodes ...string) *state.Group {
		return &state.Group{Name: "g", Priority: 100, Selector: selector, Nodes: nodes}
	}
	for _, tt := range []struct {
		group *state.Group
		want  [3]string // Candidate.Why of n1, n2 and n3
	}{
		{choosing(map[string]string{"rack": "a"}),
			[3]string{"its label rack is \"\", but the group selects rack: a", "",
				"its label rack is \"b\", but the group selects rack: a"}},
		{choosing(map[string]string{"rack": "a", "disk": "hdd"}),
			[3]string{"its label disk is \"\", but the group selects disk: hdd",
				"its label disk is \"ssd\", but the group selects disk: hdd",
				"its label disk is \"\", but the group selects disk: hdd"}},
		{choosing(nil, "n1", "n3"), [3]string{"", "the group's `nodes` do not name it", ""}},
		{choosing(map[string]string{"rack": "b"}, "n1", "n3"),
			[3]string{"its label rack is \"\", but the group selects rack: b", "the group's `nodes` do not name it", ""}},
	} {
		c.Groups["g"] = tt.group
		c.Assignments["g"] = &state.Assignment{Group: "g"}
		var got [3]string
		for _, candidate := range Rank(c.State, c.health, tt.group, HoldersOf(c.State)) {
			got[candidate.Node[1]-'1'] = candidate.Why
			if candidate.Eligible != (candidate.Why == "") {
				t.Errorf("%+v", candidate)
			}
		}
		if got != tt.want {
			t.Errorf("%+v: got %q, want %q", tt.group, got, tt.want)
		}
	}
}

func TestGroupLeavesNodeWithoutLabel(t *testing.T) {
	c := newCluster(2).group("web", "n1", func(g *state.Group) { g.Selector = map[string]string{"rack": "a"} })
	c.Nodes["n2"].Labels = map[string]string{"rack": "a"}
	const want = `web>n2 n1's label rack is "", but the group selects rack: a`
	if got := show(Decide(c.State, c.health, 0, nil)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func balanced(g *state.Group) { g.Balance = true }

func TestBalance(t *testing.T) {
	// returned has nine groups on n1 and n2, and an empty node n3.
	returned := func(options ...func(*state.Group)) *cluster {
		c := newCluster(3)
		for i := range 9 {
			c.group(fmt.Sprintf("g%d", i), fmt.Sprintf("n%d", i%2+1), options...)
		}
		return c
	}
	if got := show(Decide(returned().State, returned().health, 0, nil)); got != "" {
		t.Errorf("without balance: %s", got)
	}
	c := returned(balanced)
	plan := Decide(c.State, c.health, 0, nil)
	const want = "g0>n3 the balance was uneven, with 5 groups on n1 and 0 on the new holder\n" +
		"g1>n3 the balance was uneven, with 4 groups on n2 and 1 on the new holder\n" +
		"g2>n3 the balance was uneven, with 4 groups on n1 and 2 on the new holder"
	if diff := cmp.Diff(want, show(plan)); diff != "" {
		t.Errorf("a node came back (-want +got):\n%s", diff)
	}
	c.Assignments["g0"].Pinned = true
	if plan := Decide(c.State, c.health, 0, nil); len(decisions(plan)) != 3 || decisions(plan)[0].Group == "g0" {
		t.Errorf("with g0 pinned: %s", show(plan))
	}
	one := newCluster(2).group("a", "n1", balanced).group("b", "n1", balanced).group("c", "n2", balanced)
	if got := show(Decide(one.State, one.health, 0, nil)); got != "" {
		t.Errorf("a difference of one group caused a move: %s", got)
	}
	evened := newCluster(2).group("a", "n1", balanced).group("b", "n1", priorities(100, 110))
	if got := show(Decide(evened.State, evened.health, 0, nil)); got != "b>n2 priority 110 preempts priority 100 on n1" {
		t.Errorf("a preemption evens out the load, but the moves are: %s", got)
	}
	worse := newCluster(2)
	for _, name := range []string{"a", "b", "c"} {
		worse.group(name, "n1", balanced, priorities(110, 100))
	}
	if got := show(Decide(worse.State, worse.health, 0, nil)); got != "" {
		t.Errorf("balance overrode priorities: %s", got)
	}
	late := returned(balanced, preemptDelay(time.Minute))
	if plan := Decide(late.State, late.health, 0, nil); len(plan.Moves) != 0 || plan.Next != time.Minute {
		t.Errorf("during preempt_delay: %s, Next = %v", show(plan), plan.Next)
	}
}

// From any state the moves converge, and no single further move would reduce `apart` conflicts.
func TestMovesConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		s := c.State
		for range 2*len(c.Groups) + 2 {
			plan := Decide(s, c.health, 0, nil)
			if len(plan.Moves) == 0 {
				checkSettled(t, c, s)
				return
			}
			s, _ = s.Apply(s.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
		}
		t.Fatalf("the moves do not converge: %s", show(Decide(s, c.health, 0, nil)))
	})
}

func checkSettled(t *rapid.T, c *cluster, s *state.State) {
	places := HoldersOf(s)
	for name, g := range s.Groups {
		ranking := Rank(s, c.health, g, places)
		holder := s.Assignments[name].Holder
		if holder == "" && len(ranking) > 0 && ranking[0].Eligible && g.Together == "" {
			t.Fatalf("%s is unassigned although %s is eligible", name, ranking[0].Node)
		}
		for _, candidate := range ranking {
			if candidate.Node != holder {
				continue
			}
			if !candidate.MayKeep {
				t.Fatalf("%s is on %s: %s", name, holder, candidate.Why)
			}
			mayMove := g.Preempt && g.Together == "" && ranking[0].Eligible
			if mayMove && ranking[0].ApartConflicts < candidate.ApartConflicts {
				t.Fatalf("%s is on %s with %d others, and could be on %s",
					name, holder, candidate.ApartConflicts, ranking[0].Node)
			}
		}
	}
}

// A positive weight that applies everywhere does not make a node worth listing, but a failing check does.
func TestRankBestOmitsHealthyNodes(t *testing.T) {
	c := newCluster(30).group("web", "n1")
	for name, h := range c.health {
		h.Adjust = map[string]Adjustment{"web": {By: 10, Why: "check haproxy succeeds: +10"}}
		c.health[name] = h
	}
	c.health["n20"].Adjust["web"] = Adjustment{Deficit: 10}
	listed, others := RankBest(c.State, c.health, c.Groups["web"], HoldersOf(c.State), 10)
	if len(listed) != 11 || listed[10].Node != "n20" || others != 19 {
		t.Errorf("got %d listed and %d omitted, want 11 and 19", len(listed), others)
	}
}
