package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// lines formats the changed successors as sorted lines of the form "group: first second".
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

// next sets a group's current successors.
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
	unreported := func(h *NodeHealth) { h.Incarnation = "earlier" }
	for _, tt := range []struct {
		name string
		in   *cluster
		want string
	}{
		{"by priority", newCluster(3).group("a", "n1", priorities(110, 90, 100)), "a: n3 n2"},
		{
			"a correct list is unchanged",
			newCluster(3).group("a", "n1", priorities(110, 90, 100)).next("a", "n3", "n2"), "",
		},
		{"the first successor is wrong",
			newCluster(3).group("a", "n1", priorities(110, 90, 100)).next("a", "n2", "n3"), "a: n3 n2"},
		{"after the first, the order of equals does not matter",
			newCluster(4).group("a", "n1", priorities(110, 100, 90, 90)).next("a", "n2", "n4", "n3"), ""},
		{"a lower priority does",
			newCluster(4).group("a", "n1", priorities(110, 100, 90, 80)).next("a", "n2", "n4", "n3"), "a: n2 n3 n4"},
		{
			"the list is limited to four", newCluster(7).group("a", "n1", priorities(7, 6, 5, 4, 3, 2, 1)),
			"a: n2 n3 n4 n5",
		},
		{"an unassigned group has no successors", newCluster(3).group("a", "", priorities(110, 90, 100)), ""},
		{"a single node has no successors", newCluster(1).group("a", "n1"), ""},
		{"a removed node is dropped", newCluster(1).group("a", "n1").next("a", "n2"), "a:"},
		{"a drained node is skipped", drained, "a: n3"},
		{"a failed node is skipped", dead, "a: n3"},
		{
			"an ineligible node is skipped",
			newCluster(3).group("a", "n1", priorities(110, 100, 90)).withHealth("n2", unable), "a: n3",
		},
		{
			"a node with a refused address is skipped",
			newCluster(3).group("a", "n1", priorities(110, 100, 90)).withHealth("n2", func(h *NodeHealth) {
				h.Refused = map[string]string{"a": "IPv6 is off"}
			}), "a: n3",
		},
		{"a suspect node keeps its place",
			newCluster(3).group("a", "n1").next("a", "n3", "n2").withHealth("n3", suspect), ""},
		{"so does a node that has not reported",
			newCluster(3).group("a", "n1").next("a", "n3", "n2").withHealth("n3", unreported), ""},
		{"another node is added behind it",
			newCluster(3).group("a", "n1").next("a", "n3").withHealth("n3", suspect), "a: n3 n2"},
		{"a node is added while the holder has not reported",
			newCluster(2).group("a", "n1").withHealth("n1", unreported), "a: n2"},
		{"apart",
			newCluster(3).group("a", "n1", apart(110, 100, 90)).group("b", "n2", apart(100, 110, 90)),
			"a: n3 n2\nb: n3 n1"},
		{"strictly apart", newCluster(3).group("a", "n1", strict).group("b", "n2", strict), "a: n3\nb: n3"},
		{"strictly apart with no free node", newCluster(2).group("a", "n1", strict).group("b", "n2", strict), ""},
		{"together",
			newCluster(3).group("a", "n1", together("s", 110, 100, 90)).group("b", "n1", together("s", 110, 90, 100)).
				withHealth("n2", unable),
			"a: n3\nb: n3"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, tt.in.lines()); diff != "" {
				t.Errorf("changed successors (-want +got):\n%s", diff)
			}
		})
	}
}

// The groups of a failed node are spread over the remaining nodes.
func TestSuccessorsSpread(t *testing.T) {
	c := newCluster(4)
	for i := range 12 {
		c.group(fmt.Sprintf("g%d", i), fmt.Sprintf("n%d", i%4+1))
	}
	for _, holder := range []string{"n1", "n2", "n3", "n4"} {
		successors := map[string]int{}
		for group, line := range Successors(c.State, c.health) {
			if c.Assignments[group].Holder == holder {
				successors[line[0]]++
			}
		}
		if len(successors) != 3 {
			t.Errorf("the 3 groups of %s go to %v", holder, successors)
		}
	}
}

// The first successor is the node that Decide chooses after a failure, every successor is eligible, and the lists are
// stable once they are committed.
func TestSuccessorsProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		for name := range c.health {
			c.withHealth(name, func(h *NodeHealth) { h.Suspect = "" })
		}
		settle(c)
		lines := Successors(c.State, c.health)
		if diff := cmp.Diff(lines, Successors(c.State, c.health)); diff != "" {
			t.Fatalf("two calls with the same input differ:\n%s", diff)
		}
		s, _ := c.Apply(c.Index+1, state.Command{SetSuccessors: &state.SetSuccessors{Next: lines}})
		if again := Successors(s, c.health); len(again) > 0 {
			t.Fatalf("committed %v, then got further changes %v", lines, again)
		}
		for name, a := range s.Assignments {
			for _, node := range a.Next {
				if why := evaluate(s.Nodes[node], c.health[node], s.Groups[name]).Why; why != "" || node == a.Holder {
					t.Fatalf("%s is a successor for %s, held by %s, although: %s", node, name, a.Holder, why)
				}
			}
		}
		for name, n := range s.Nodes {
			if !n.Live() {
				continue
			}
			dead, _ := s.Apply(s.Index+1,
				state.Command{
					Ended: &state.Ended{
						Processes: []state.Process{{Node: name, Incarnation: n.Incarnation}}, Failed: true,
					},
				})
			for _, d := range decisions(Decide(dead, c.health, 0, nil)) {
				if a := s.Assignments[d.Group]; a.Holder == name && d.To != "" && a.Next[0] != d.To {
					t.Fatalf("if %s fails, %s moves to %s, but its successors are %v", name, d.Group, d.To, a.Next)
				}
			}
		}
	})
}

// settle applies moves until none are left.
func settle(c *cluster) {
	for range 2*len(c.Groups) + 2 {
		if plan := Decide(c.State, c.health, 0, nil); len(plan.Moves) > 0 {
			c.State, _ = c.Apply(c.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
		}
	}
}

// A node's failure may also move groups of other nodes. Those moves must not affect the successors of such groups.
func TestSuccessorsDependOnlyOnOwnHolder(t *testing.T) {
	c := newCluster(3).group("a", "n1", func(g *state.Group) { g.Nodes = []string{"n1", "n2"} })
	c.group("b", "n2").group("c", "n2", balanced).group("d", "n3")
	first := c.lines()
	for range 50 { // Map iteration order varies between calls.
		if diff := cmp.Diff(first, c.lines()); diff != "" {
			t.Fatalf("two calls with the same input differ:\n%s", diff)
		}
	}
}
