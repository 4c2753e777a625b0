package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// cluster is a state with live nodes named n1, n2 and so on, together with their health.
type cluster struct {
	*state.State
	health Health
}

func newCluster(nodes int) *cluster {
	c := &cluster{State: state.New(), health: Health{}}
	c.Cluster = "c"
	c.Cataloged = nil // The tests modify Groups in place.
	for i := 1; i <= nodes; i++ {
		name := fmt.Sprintf("n%d", i)
		c.Nodes[name] = &state.Node{Name: name, Incarnation: "r" + name}
		c.health[name] = NodeHealth{Incarnation: "r" + name}
	}
	return c
}

// group adds a group with the given holder, which may be empty, and applies the options to it.
func (c *cluster) group(name, holder string, options ...func(*state.Group)) *cluster {
	g := &state.Group{Name: name, Priority: 100, Preempt: true}
	for _, option := range options {
		option(g)
	}
	c.Groups[name] = g
	c.Assignments[name] = &state.Assignment{
		Group: name, Holder: holder, Generation: 7, Reason: state.Reason{Cause: state.NewGroup},
	}
	return c
}

// reason sets the reason of every assignment.
func (c *cluster) reason(why state.Reason) *cluster {
	for _, a := range c.Assignments {
		a.Reason = why
	}
	return c
}

// withHealth changes the health of a node.
func (c *cluster) withHealth(node string, change func(*NodeHealth)) *cluster {
	h := c.health[node]
	change(&h)
	c.health[node] = h
	return c
}

// priorities sets the priorities of n1, n2 and so on.
func priorities(p ...int) func(*state.Group) {
	return func(g *state.Group) {
		g.Priorities = map[string]int{}
		for i, priority := range p {
			g.Priorities[fmt.Sprintf("n%d", i+1)] = priority
		}
	}
}

func noPreempt(g *state.Group) { g.Preempt = false }

func preemptDelay(d time.Duration) func(*state.Group) {
	return func(g *state.Group) { g.PreemptDelay = d }
}

func stopping(h *NodeHealth) { h.Unfit = "it is stopping" }

func suspect(h *NodeHealth) { h.Suspect = "its report is overdue" }

// unreported makes the node's health that of an earlier process.
func unreported(h *NodeHealth) { h.Incarnation = "" }

// A holder that releases all its groups does not wait for the leader, so a successor may have taken over, suspect or not.
func TestDecideAfterARelease(t *testing.T) {
	for name, release := range map[string]func(*cluster){
		"stop":    func(c *cluster) { c.health["n1"] = NodeHealth{Incarnation: "rn1", Unfit: "it stopped", Stopping: true} },
		"leave":   func(c *cluster) { c.Nodes["n1"].Leaving = true },
		"witness": func(c *cluster) { c.Nodes["n1"].Wanted = state.Witness },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(3).group("web", "n1", priorities(110, 90, 100)).next("web", "n2", "n3")
			release(c)
			if got := Targets(c.State, c.health, []string{"web"})["web"]; got != "n2" {
				t.Errorf("the group goes to %q, want the first successor, n2", got)
			}
			c.withHealth("n2", suspect)
			if moves := Decide(c.State, c.health, 0, nil).Moves; len(moves) > 0 {
				t.Errorf("moves = %+v, want none while the first successor is suspect", moves)
			}
		})
	}
}

func TestDecide(t *testing.T) {
	pending := func(h *NodeHealth) {
		h.Unknown = map[string]string{"web": "it has not reported on interface bond0 yet"}
	}
	lacksInterface := func(group string) func(*NodeHealth) {
		return func(h *NodeHealth) { h.Ineligible = map[string]string{group: "it has no interface bond0"} }
	}
	tests := []struct {
		name string
		in   *cluster
		want string // "group>node reason", one per line
	}{
		{"a new group goes to the highest priority",
			newCluster(3).group("web", "", priorities(90, 110, 100)), "web>n2 the group is new"},
		{"the best node already holds the group", newCluster(3).group("web", "n2", priorities(90, 110, 100)), ""},
		{"equal priorities cause no move", newCluster(3).group("web", "n3"), ""},
		{"a better node preempts",
			newCluster(2).group("web", "n1", priorities(90, 110)),
			"web>n2 priority 110 preempts priority 90 on n1"},
		{"preempt is off",
			newCluster(2).group("web", "n1", priorities(90, 110), noPreempt), ""},
		{"a node with priority 0 is never chosen",
			newCluster(2).group("web", "", priorities(0, 1)), "web>n2 the group is new"},
		{"a holder with priority 0 releases the group",
			newCluster(2).group("web", "n1", priorities(0, 1)), "web>n2 n1's priority is 0"},
		{"the holder is stopping",
			newCluster(2).group("web", "n1").withHealth("n1", stopping),
			"web>n2 n1 is stopping"},
		{"the only node is stopping",
			newCluster(1).group("web", "n1").withHealth("n1", stopping),
			"web> n1 is stopping, and no other node is eligible"},
		{"an unassigned group has no candidate", newCluster(1).group("web", "").withHealth("n1", stopping), ""},
		{"a node that has not reported is not chosen",
			newCluster(2).group("web", "", priorities(110, 90)).withHealth("n1", unreported),
			"web>n2 the group is new"},
		{"a node that has not reported keeps its groups",
			newCluster(2).group("web", "n1").withHealth("n1", unreported), ""},
		{"a suspect node is not chosen",
			newCluster(2).group("web", "", priorities(110, 90)).withHealth("n1", suspect),
			"web>n2 the group is new"},
		{"a suspect node keeps its groups",
			newCluster(2).group("web", "n1").withHealth("n1", suspect), ""},
		{"the holder lacks the interface",
			newCluster(2).group("web", "n1").withHealth("n1", lacksInterface("web")),
			"web>n2 n1 has no interface bond0"},
		{"a holder that yields is followed by its first successor that is fit",
			newCluster(4).group("web", "n1", priorities(110, 100, 100, 90)).next("web", "n2", "n4", "n3").
				withHealth("n1", lacksInterface("web")).withHealth("n2", lacksInterface("web")),
			"web>n4 n1 has no interface bond0"},
		{"a suspect successor may be taking over, so the group is not unassigned",
			newCluster(2).group("web", "n1").next("web", "n2").
				withHealth("n1", lacksInterface("web")).withHealth("n2", suspect), ""},
		{"a suspect successor may be taking over, so the group does not go to the next in line",
			newCluster(3).group("web", "n1").next("web", "n2", "n3").
				withHealth("n1", lacksInterface("web")).withHealth("n2", suspect), ""},
		{"a suspect successor does not take over from a holder that is merely excluded",
			newCluster(2).group("web", "n1", priorities(0, 1)).next("web", "n2").withHealth("n2", suspect),
			"web> n1's priority is 0, and no other node is eligible"},
		{"a suspect successor that is unfit does not take over",
			newCluster(2).group("web", "n1").next("web", "n2").
				withHealth("n1", lacksInterface("web")).withHealth("n2", suspect).withHealth("n2", lacksInterface("web")),
			"web> n1 has no interface bond0, and no other node is eligible"},
		{"a suspect node that is not in line does not take over",
			newCluster(2).group("web", "n1").withHealth("n1", lacksInterface("web")).withHealth("n2", suspect),
			"web> n1 has no interface bond0, and no other node is eligible"},
		{"a holder that stops is followed by the best node",
			newCluster(3).group("web", "n1", priorities(110, 100, 90)).next("web", "n3", "n2").withHealth("n1", stopping),
			"web>n2 n1 is stopping"},
		{"a new group waits for pending reports",
			newCluster(2).group("web", "", priorities(110, 90)).withHealth("n1", pending), ""},
		{"a failover does not wait for pending reports",
			newCluster(2).group("web", "", priorities(110, 90)).
				reason(state.Reason{Cause: state.NodeFailed, Node: "n3"}).withHealth("n1", pending),
			"web>n2 n3 stopped responding"},
		{"a pending report causes no move", newCluster(2).group("web", "n1").withHealth("n1", pending), ""},
		{"a failing check causes a failover",
			newCluster(2).group("web", "n1", priorities(110, 100)).withHealth("n1", adjusted(-20)),
			"web>n2 priority 100 preempts priority 90 on n1 (haproxy fails: -20)"},
		{"a small weight causes no failover",
			newCluster(2).group("web", "n1", priorities(110, 100)).withHealth("n1", adjusted(-10)), ""},
		{"a weight has no effect without preempt",
			newCluster(2).group("web", "n1", priorities(110, 100), noPreempt).withHealth("n1", adjusted(-20)), ""},
		{"a mild adjustment does not move the group",
			newCluster(2).group("web", "n1", priorities(110, 110)).withHealth("n1", mildly(-20)), ""},
		{"a mild adjustment prevents preemption by its node",
			newCluster(2).group("web", "n1", priorities(100, 110)).withHealth("n2", mildly(-20)), ""},
		{"a mild adjustment does not protect the holder",
			newCluster(2).group("web", "n1", priorities(100, 110)).withHealth("n1", mildly(-20)),
			"web>n2 priority 110 preempts priority 100 on n1"},
		{"a mild adjustment counts when a new holder is chosen",
			newCluster(3).group("web", "n3", priorities(110, 100, 120)).withHealth("n3", stopping).
				withHealth("n1", mildly(-20)),
			"web>n2 n3 is stopping"},
		{"the priority is clamped to 1",
			newCluster(1).group("web", "").withHealth("n1", adjusted(-500)), "web>n1 the group is new"},
		{"the priority is clamped to 254",
			newCluster(1).group("web", "").withHealth("n1", adjusted(500)), "web>n1 the group is new"},
		{"a positive weight does not override priority 0",
			newCluster(1).group("web", "", priorities(0)).withHealth("n1", adjusted(50)), ""},
		{"a stale adjustment is ignored",
			newCluster(2).group("web", "n1", priorities(110, 100)).withHealth("n1", adjusted(-20)).
				withHealth("n1", unreported), ""},
		{"a stale unfit report is ignored",
			newCluster(2).group("web", "n1").withHealth("n1", stopping).withHealth("n1", unreported), ""},
		{"a stale ineligible report is ignored",
			newCluster(2).group("web", "n1").withHealth("n1", failing).withHealth("n1", unreported), ""},
		{"a stale refusal is ignored",
			newCluster(2).group("web", "n1", noPreempt).withHealth("n1", refused).withHealth("n1", unreported), ""},
		{"a refused address moves the group",
			newCluster(2).group("web", "n1", priorities(110, 100), noPreempt).withHealth("n1", refused),
			"web>n2 IPv6 is off on its interface eth0 on n1"},
		{"a node with a refused address does not preempt",
			newCluster(2).group("web", "n2", priorities(110, 100)).withHealth("n1", refused), ""},
		{"a partial holder stays if all nodes refuse",
			newCluster(2).group("web", "n1", priorities(110, 100)).withHealth("n1", refused).withHealth("n2", refused),
			""},
		{"a partial holder is not preempted by another",
			newCluster(2).group("web", "n1", priorities(100, 110)).withHealth("n1", refused).withHealth("n2", refused),
			""},
		{"a partial holder is better than none",
			newCluster(2).group("web", "n1").withHealth("n1", stopping).withHealth("n2", refused),
			"web>n2 n1 is stopping"},
		{"a problem with another group is irrelevant",
			newCluster(2).group("web", "n1").withHealth("n1", lacksInterface("db")), ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			plan := Decide(tt.in.State, tt.in.health, 0, nil)
			if diff := cmp.Diff(tt.want, show(plan)); diff != "" {
				t.Errorf("decisions (-want +got):\n%s", diff)
			}
		})
	}
}

func refused(h *NodeHealth) {
	h.Refused = map[string]string{"web": "IPv6 is off on its interface eth0"}
}

func adjusted(by int) func(*NodeHealth) {
	return func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {By: by, Why: "haproxy fails: -20"}} }
}

func mildly(by int) func(*NodeHealth) {
	return func(h *NodeHealth) {
		h.Adjust = map[string]Adjustment{"web": {By: by, Mild: by, Why: "bond0 has 1 of 2 links usable: -20"}}
	}
}

// decision is the part of a plan that concerns one group.
type decision struct {
	state.Move
	Group      string
	Generation uint64
}

// decisions splits a plan by group and sorts the result.
func decisions(p Plan) (list []decision) {
	for _, m := range p.Moves {
		for _, g := range m.Groups {
			list = append(list, decision{m, g.Group, g.Generation})
		}
	}
	slices.SortFunc(list, func(a, b decision) int { return strings.Compare(a.Group, b.Group) })
	return list
}

func show(p Plan) string {
	var lines []string
	for _, d := range decisions(p) {
		lines = append(lines, fmt.Sprintf("%s>%s %s", d.Group, d.To, d.Reason))
	}
	return strings.Join(lines, "\n")
}

func TestExcludedNodesAreSkipped(t *testing.T) {
	c := newCluster(5).group("web", "n1", priorities(100, 110, 100, 110, 110))
	c.Nodes["n1"].Drained = true
	c.Nodes["n2"].Wanted = state.Witness
	c.Nodes["n4"].Leaving = true
	c.Nodes["n5"].Incarnation = ""
	c.health["n5"] = NodeHealth{} // has not started yet
	if got := show(Decide(c.State, c.health, 0, nil)); got != "web>n3 n1 is drained" {
		t.Errorf("got %s", got)
	}
}

// A pinned group stays until its holder becomes less healthy than it was when pinned and another node is better.
func TestPinnedGroup(t *testing.T) {
	const moves = "web>n2 priority 110 preempts priority %d on n1 (haproxy fails)"
	for _, tt := range []struct {
		name      string
		known     int               // the holder's deficit when it was pinned
		deficit   int               // its deficit now
		other     func(*NodeHealth) // the better node
		want      string
		preferred string
	}{
		{"nothing fails", 0, 0, nil, "", "n2"},
		{"a check fails later", 0, 20, nil, fmt.Sprintf(moves, 70), "n2"},
		{"the check was already failing", 20, 20, nil, "", "n2"},
		{"the check has recovered", 20, 0, nil, "", "n2"},
		{"a second check fails", 20, 50, nil, fmt.Sprintf(moves, 40), "n2"},
		{"no other node is better", 0, 20, adjusted(-60), "", ""},
		{"no other node is eligible", 0, 20, stopping, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(2).group("web", "n1", priorities(90, 110))
			c.Assignments["web"].Pinned = true
			c.Assignments["web"].Deficit = tt.known
			if tt.deficit > 0 {
				c.withHealth("n1", func(h *NodeHealth) {
					h.Adjust = map[string]Adjustment{"web": {By: -tt.deficit, Deficit: tt.deficit, Why: "haproxy fails"}}
				})
			}
			if tt.other != nil {
				c.withHealth("n2", tt.other)
			}
			if got := show(Decide(c.State, c.health, 0, nil)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			g := c.Groups["web"]
			got := Preferred(c.State, c.health, g, HoldersOf(c.State))
			if got != tt.preferred {
				t.Errorf("%q is preferred, want %q", got, tt.preferred)
			}
		})
	}
}

func TestPreemptDelay(t *testing.T) {
	c := newCluster(2).group("web", "n1", priorities(90, 110), preemptDelay(10*time.Second))
	start := time.Hour
	first := Decide(c.State, c.health, start, nil)
	if len(first.Moves) > 0 || first.Next != start+10*time.Second {
		t.Fatalf("at the start: %s, Next = %v", show(first), first.Next)
	}
	before := Decide(c.State, c.health, start+10*time.Second-1, first.Pending)
	if len(before.Moves) > 0 {
		t.Fatalf("one nanosecond before the delay expires: %s", show(before))
	}
	if on := Decide(c.State, c.health, start+10*time.Second, before.Pending); len(decisions(on)) != 1 {
		t.Fatalf("when the delay is over: %s", show(on))
	}
	c.withHealth("n2", stopping)
	gone := Decide(c.State, c.health, start+5*time.Second, first.Pending)
	c.withHealth("n2", func(h *NodeHealth) { h.Unfit = "" })
	if again := Decide(c.State, c.health, start+11*time.Second, gone.Pending); len(again.Moves) > 0 {
		t.Fatalf("the delay did not restart after the better node was unfit: %s", show(again))
	}
}

func TestNextIsTheEarliestDelay(t *testing.T) {
	c := newCluster(2)
	for name, delay := range map[string]time.Duration{
		"a": 20 * time.Second, "b": 10 * time.Second, "c": 30 * time.Second,
	} {
		c.group(name, "n1", priorities(90, 110), preemptDelay(delay))
	}
	if next := Decide(c.State, c.health, time.Hour, nil).Next; next != time.Hour+10*time.Second {
		t.Errorf("Next = %v, want the end of the shortest delay", next)
	}
}

func TestGroupsSpread(t *testing.T) {
	c := newCluster(3)
	for i := range 9 {
		c.group(fmt.Sprintf("g%d", i), "")
	}
	count := map[string]int{}
	for _, d := range decisions(Decide(c.State, c.health, 0, nil)) {
		count[d.To]++
	}
	if diff := cmp.Diff(map[string]int{"n1": 3, "n2": 3, "n3": 3}, count); diff != "" {
		t.Errorf("groups on each node (-want +got):\n%s", diff)
	}
}

// Decide is deterministic, converges, assigns groups only to eligible nodes, and never moves a group without need.
func TestDecideProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		plan := Decide(c.State, c.health, 0, nil)
		if diff := cmp.Diff(plan, Decide(c.State, c.health, 0, nil)); diff != "" {
			t.Fatalf("two calls with the same input differ:\n%s", diff)
		}
		for _, d := range decisions(plan) {
			checkDecision(t, c, d)
		}
		next := c.State
		if len(plan.Moves) > 0 {
			next, _ = c.Apply(c.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
		}
		for _, g := range c.Groups {
			if g.Apart.Set != "" || g.Balance {
				return // One move may enable the next; see TestMovesConverge.
			}
		}
		if again := Decide(next, c.health, 0, nil); len(again.Moves) > 0 {
			t.Fatalf("moves remain after the plan was applied: %s", show(again))
		}
	})
}

func checkDecision(t *rapid.T, c *cluster, d decision) {
	if d.Reason.Cause == "" {
		t.Fatalf("%s moves to %q without a reason", d.Group, d.To)
	}
	g, old := c.Groups[d.Group], c.Assignments[d.Group]
	for _, candidate := range Rank(c.State, c.health, g, HoldersOf(c.State)) {
		// Groups of an `apart` set may make room for each other, so evaluate the group in isolation.
		alone := evaluate(c.Nodes[candidate.Node], c.health[candidate.Node], g)
		if candidate.Node == d.To && !alone.Eligible {
			t.Fatalf("%s goes to %s: %s", d.Group, d.To, alone.Why)
		}
		isHealthyHolder := candidate.Node == old.Holder && candidate.MayKeep && !candidate.Refused
		if !isHealthyHolder || g.Together != "" {
			continue
		}
		if !g.Apart.Strict && !g.Preempt {
			t.Fatalf("%s leaves the healthy holder %s although preempt is off", d.Group, old.Holder)
		}
		onlyPriorityCounts := g.Apart.Set == "" && !g.Balance
		if onlyPriorityCounts && d.To != "" && candidate.Priority >= g.PriorityOn(d.To) {
			t.Fatalf("%s moves needlessly from %s (%d) to %s (%d)",
				d.Group, old.Holder, candidate.Priority, d.To, g.PriorityOn(d.To))
		}
	}
}

// drawCluster draws a random cluster with valid groups.
func drawCluster(t *rapid.T) *cluster {
	c := newCluster(rapid.IntRange(1, 5).Draw(t, "nodes"))
	var names []string
	for name, n := range c.Nodes {
		names = append(names, name)
		if rapid.Bool().Draw(t, "label") {
			n.Labels = map[string]string{"rack": "a"}
		}
		n.Drained = rapid.IntRange(0, 5).Draw(t, "drained") == 0
		if rapid.IntRange(0, 5).Draw(t, "dead") == 0 {
			n.Incarnation = ""
		}
		c.withHealth(name, func(h *NodeHealth) {
			h.Unfit = rapid.SampledFrom([]string{"", "", "", "it is stopping"}).Draw(t, "unfit")
			h.Suspect = rapid.SampledFrom([]string{"", "", "", "its report is overdue"}).Draw(t, "suspect")
		})
	}
	for _, name := range names {
		if rapid.IntRange(0, 3).Draw(t, "refused") == 0 {
			c.withHealth(name, func(h *NodeHealth) {
				h.Refused = map[string]string{
					rapid.SampledFrom([]string{"g0", "g1", "g2"}).Draw(t, "group"): "IPv6 is off",
				}
			})
		}
	}
	pairs := map[string]bool{} // combinations of a `together` and an `apart` set in use
	for i := range rapid.IntRange(0, 6).Draw(t, "groups") {
		holder := rapid.SampledFrom(append(names, "")).Draw(t, "holder")
		if n := c.Nodes[holder]; n != nil && !n.Live() {
			holder = "" // Apply never leaves a group with a failed holder.
		}
		c.group(fmt.Sprintf("g%d", i), holder, func(g *state.Group) {
			g.Preempt = rapid.Bool().Draw(t, "preempt")
			g.Apart.Set = rapid.SampledFrom([]string{"", "", "set1", "set2"}).Draw(t, "apart")
			g.Apart.Strict = g.Apart.Set == "set2"
			g.Balance = rapid.Bool().Draw(t, "balance")
			if rapid.IntRange(0, 5).Draw(t, "selector") == 0 {
				g.Selector = map[string]string{"rack": "a"}
			}
			g.Together = rapid.SampledFrom([]string{"", "", "", "set1", "set2"}).Draw(t, "together")
			if pair := g.Together + " " + g.Apart.Set; g.Together != "" && g.Apart.Set != "" {
				if pairs[pair] {
					g.Together = "" // Validation rejects groups that must be both together and apart.
				}
				pairs[pair] = true
			}
			g.Priorities = map[string]int{}
			for _, name := range names {
				g.Priorities[name] = rapid.IntRange(0, 3).Draw(t, "priority")
			}
		})
	}
	return c
}
