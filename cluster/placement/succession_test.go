package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/state"
)

// lines writes lines as "group: first second", sorted.
func (c *cluster) lines() string {
	var list []string
	next := Successors(c.State, c.health)
	for _, name := range sortedGroups(c.State) {
		if line, changes := next[name]; changes {
			list = append(list, strings.TrimSpace(name+": "+strings.Join(line, " ")))
		}
	}
	return strings.Join(list, "\n")
}

func sortedGroups(s *state.State) (names []string) {
	for i := range 20 {
		for _, name := range []string{string(rune('a' + i)), fmt.Sprintf("g%d", i)} {
			if s.Groups[name] != nil {
				names = append(names, name)
			}
		}
	}
	return names
}

// next puts nodes in line for a group.
func (c *cluster) next(group string, nodes ...string) *cluster {
	c.Assignments[group].Next = nodes
	return c
}

func TestSuccessors(t *testing.T) {
	drained := newCluster(3).group("a", "n1", priorities(110, 100, 90))
	drained.Nodes["n2"].Drained = true
	dead := newCluster(3).group("a", "n1", priorities(110, 100, 90)).next("a", "n2", "n3")
	dead.Nodes["n2"].Incarnation = ""
	unable := func(h *NodeHealth) { h.Ineligible = map[string]string{"a": "check x fails"} }
	for _, tt := range []struct {
		name string
		in   *cluster
		want string
	}{
		{"by priority", newCluster(3).group("a", "n1", priorities(110, 90, 100)), "a: n3 n2"},
		{"as it is", newCluster(3).group("a", "n1", priorities(110, 90, 100)).next("a", "n3", "n2"), ""},
		{"the first is the wrong one", newCluster(3).group("a", "n1", priorities(110, 90, 100)).next("a", "n2", "n3"), "a: n3 n2"},
		{"the order after the first does not matter", newCluster(4).group("a", "n1", priorities(110, 100, 90, 80)).next("a", "n2", "n4", "n3"), ""},
		{"no longer than that", newCluster(7).group("a", "n1", priorities(7, 6, 5, 4, 3, 2, 1)), "a: n2 n3 n4 n5"},
		{"nobody holds it", newCluster(3).group("a", "", priorities(110, 90, 100)), ""},
		{"nobody else", newCluster(1).group("a", "n1", nil), ""},
		{"nobody else any more", newCluster(1).group("a", "n1", nil).next("a", "n2"), "a:"},
		{"not one that is drained", drained, "a: n3"},
		{"nor dead", dead, "a: n3"},
		{"nor unable", newCluster(3).group("a", "n1", priorities(110, 100, 90)).sick("n2", unable), "a: n3"},
		{"nor one that can have only a part", newCluster(3).group("a", "n1", priorities(110, 100, 90)).sick("n2", func(h *NodeHealth) {
			h.Refused = map[string]string{"a": "IPv6 is off"}
		}), "a: n3"},
		{"a node is silent", newCluster(3).group("a", "n1", nil).sick("n3", func(h *NodeHealth) { h.Suspect = "it is silent" }), ""},
		{"a node has not reported", newCluster(3).group("a", "n1", nil).sick("n3", func(h *NodeHealth) { h.Incarnation = "earlier" }), ""},
		{"apart from each other", newCluster(3).group("a", "n1", apart(110, 100, 90)).group("b", "n2", apart(100, 110, 90)), "a: n3 n2\nb: n3 n1"},
		{"strictly apart", newCluster(3).group("a", "n1", strict()).group("b", "n2", strict()), "a: n3\nb: n3"},
		{"strictly apart, without room", newCluster(2).group("a", "n1", strict()).group("b", "n2", strict()), ""},
		{"together", newCluster(3).group("a", "n1", in("s", 110, 100, 90)).group("b", "n1", in("s", 110, 90, 100)).sick("n2", unable), "a: n3\nb: n3"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, tt.in.lines()); diff != "" {
				t.Errorf("lines that change (-want +got):\n%s", diff)
			}
		})
	}
}

// In a large cluster, a node that has no groups does not change all lines, unless it is better in another way.
func TestLinesOfALargeClusterStand(t *testing.T) {
	for _, tt := range []struct{ nodes, priority, changed int }{{16, 100, 15}, {17, 100, 0}, {17, 110, 16}} {
		c, idle := newCluster(tt.nodes), fmt.Sprintf("n%d", tt.nodes)
		for i := 1; i < tt.nodes; i++ {
			c.group(fmt.Sprintf("g%d", i), fmt.Sprintf("n%d", i), func(g *state.Group) { g.Priority, g.Priorities = 100, map[string]int{idle: tt.priority} })
		}
		c.Nodes[idle].Drained = true
		for group, line := range Successors(c.State, c.health) {
			c.next(group, line...)
		}
		c.Nodes[idle].Drained = false
		if changed := Successors(c.State, c.health); len(changed) != tt.changed {
			t.Errorf("%+v: %d lines change", tt, len(changed))
		}
	}
}

// The groups of a dead node do not all go to one other.
func TestSuccessorsSpread(t *testing.T) {
	c := newCluster(4)
	for i := range 12 {
		c.group(fmt.Sprintf("g%d", i), fmt.Sprintf("n%d", i%4+1), nil)
	}
	for _, holder := range []string{"n1", "n2", "n3", "n4"} {
		heirs := map[string]int{}
		for group, line := range Successors(c.State, c.health) {
			if c.Assignments[group].Holder == holder {
				heirs[line[0]]++
			}
		}
		if len(heirs) != 3 {
			t.Errorf("the 3 groups of %s go to %v", holder, heirs)
		}
	}
}

// Whatever there is: the first in line is who gets the group if its holder dies, nobody is in line who could not hold it, and once the
// lines are named, nothing changes any more.
func TestSuccessorsProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := draw(t)
		for name := range c.health {
			c.sick(name, func(h *NodeHealth) { h.Suspect = "" })
		}
		settle(c)
		lines := Successors(c.State, c.health)
		if diff := cmp.Diff(lines, Successors(c.State, c.health)); diff != "" {
			t.Fatalf("two answers to one question:\n%s", diff)
		}
		s, _ := c.Apply(c.Index+1, state.Command{SetSuccessors: &state.SetSuccessors{Next: lines}})
		if again := Successors(s, c.health); len(again) > 0 {
			t.Fatalf("named %v, and then %v", lines, again)
		}
		for name, a := range s.Assignments {
			for _, node := range a.Next {
				if why := evaluate(s.Nodes[node], c.health[node], s.Groups[name]).Why; why != "" || node == a.Holder {
					t.Fatalf("%s is in line for %s, which %s has: %s", node, name, a.Holder, why)
				}
			}
		}
		for name, n := range s.Nodes {
			if !n.Live() {
				continue
			}
			dead, _ := s.Apply(s.Index+1, state.Command{Ended: &state.Ended{Processes: []state.Process{{Node: name, Incarnation: n.Incarnation}}, Failed: true}})
			for _, d := range decisions(Decide(dead, c.health, 0, nil)) {
				if a := s.Assignments[d.Group]; a.Holder == name && d.To != "" && a.Next[0] != d.To {
					t.Fatalf("if %s dies, %s goes to %s, and in line are %v", name, d.Group, d.To, a.Next)
				}
			}
		}
	})
}

// settle carries out what is to be done before lines are named.
func settle(c *cluster) {
	for range 2*len(c.Groups) + 2 {
		if plan := Decide(c.State, c.health, 0, nil); len(plan.Moves) > 0 {
			c.State, _ = c.Apply(c.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
		}
	}
}

// If a node dies, groups of other nodes may move as well. That says nothing about who takes those over if their own holder dies.
func TestSuccessorsAreThoseOfTheHolder(t *testing.T) {
	c := newCluster(3).group("a", "n1", func(g *state.Group) { g.Nodes = []string{"n1", "n2"} })
	c.group("b", "n2", nil).group("c", "n2", balanced).group("d", "n3", nil)
	first := c.lines()
	for range 50 { // the order of maps differs
		if diff := cmp.Diff(first, c.lines()); diff != "" {
			t.Fatalf("two answers to one question:\n%s", diff)
		}
	}
}
