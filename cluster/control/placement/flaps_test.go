package placement

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// leader plays the scheduler and the nodes' flap tracking on a virtual clock.
type leader struct {
	*cluster
	now    time.Duration
	flaps  map[string]*Flaps // by node
	better PendingPreemptions
	moves  int
}

// decide applies all moves that are due and returns the holder of web.
func (l *leader) decide() string {
	for range 10 {
		health := Health{}
		for name, h := range l.health {
			h.Flapping = l.damped(name)
			health[name] = h
		}
		plan := Decide(l.State, health, l.now, l.better)
		l.better = plan.Pending
		if len(plan.Moves) == 0 {
			break
		}
		l.moves += len(decisions(plan))
		l.State, _ = l.Apply(l.Index+1, state.Command{
			At: time.Unix(0, int64(l.now)), Assign: &state.Assign{Moves: plan.Moves},
		})
	}
	return l.Assignments["web"].Holder
}

// damped returns the groups for which a node reports that it is flapping.
func (l *leader) damped(node string) []string {
	if l.flaps[node] == nil {
		l.flaps[node] = &Flaps{}
	}
	return l.flaps[node].Update(l.State, node, func() NodeHealth { return l.health[node] }, l.now)
}

func (l *leader) want(t *testing.T, when, holder string) {
	t.Helper()
	if got := l.decide(); got != holder {
		t.Fatalf("%v, %s: holder = %s, want %s; n1 is damped for %v", l.now, when, got, holder, l.damped("n1"))
	}
}

func newLeader(c *cluster) *leader {
	c.Cluster = "c"
	return &leader{cluster: c, now: time.Hour, flaps: map[string]*Flaps{}}
}

func healthy(h *NodeHealth) {
	h.Adjust = nil
	h.Ineligible = nil
}

// failing models a failing check with weight 0, which excludes the node.
func failing(h *NodeHealth) { h.Ineligible = map[string]string{"web": "check x fails"} }

// penalized models a failing check with a negative weight.
func penalized(h *NodeHealth) {
	h.Adjust = map[string]Adjustment{"web": {By: -20, Deficit: 20, Why: "check x fails: -20"}}
}

// lostBonus models a failing check with a positive weight, which adds nothing.
func lostBonus(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {Deficit: 20}} }

// flapTwice makes n1 lose its group twice within a minute.
func (l *leader) flapTwice(t *testing.T, fault func(*NodeHealth)) {
	t.Helper()
	for range 2 {
		l.want(t, "n1 is healthy", "n1")
		l.now += 10 * time.Second
		l.withHealth("n1", fault)
		l.want(t, "n1 is failing", "n2")
		l.now += 10 * time.Second
		l.withHealth("n1", healthy)
	}
	l.want(t, "n1 is healthy, and flapped", "n2")
}

func TestFlappingNodeIsNotPreferred(t *testing.T) {
	for name, fault := range map[string]func(*NodeHealth){"excluded": failing, "penalized": penalized} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
			l.flapTwice(t, fault)
			since := l.now
			l.now = since + time.Minute - 1
			l.want(t, "a nanosecond before it is stable", "n2")
			l.now++
			l.want(t, "stable", "n1")
			l.withHealth("n1", fault)
			l.want(t, "failing again", "n2")
			l.withHealth("n1", healthy)
			l.want(t, "the old losses are forgotten", "n1")
		})
	}
}

func TestFlappingOfAPositiveWeight(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(95, 100)))
	good := func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {By: 20, Why: "check x is ok: +20"}} }
	l.withHealth("n1", good)
	for range 2 {
		l.want(t, "healthy", "n1")
		l.withHealth("n1", lostBonus)
		l.want(t, "the check fails", "n2")
		l.withHealth("n1", good)
		l.now += time.Second
	}
	l.want(t, "healthy, and flapped", "n2")
}

// Every failure restarts the stable period, even one that costs the node no group.
func TestDampingLastsUntilStable(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, failing)
	for range 5 {
		l.now += 50 * time.Second
		l.withHealth("n1", failing)
		l.want(t, "failing", "n2")
		l.withHealth("n1", healthy)
		l.want(t, "healthy", "n2")
	}
	l.now += time.Minute
	l.want(t, "stable", "n1")
}

// The number in a tracked file may change constantly without restarting the stable period.
func TestDampingEndsWhileANumberChanges(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, failing)
	for number := range 6 {
		l.now += 12 * time.Second
		l.withHealth("n1", func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {By: number}} })
		l.decide()
	}
	l.want(t, "stable", "n1")
}

func TestDampedNodeIsBetterThanNone(t *testing.T) {
	l := newLeader(newCluster(3).group("web", "n1", priorities(110, 100, 90)))
	l.flapTwice(t, failing)
	l.withHealth("n2", stopping)
	l.want(t, "n2 stops", "n3")
	l.withHealth("n3", stopping)
	l.want(t, "n3 stops", "n1")
	l.withHealth("n3", func(h *NodeHealth) { h.Unfit = "" })
	l.want(t, "a worse node returns", "n1")
}

func TestOperatorOverridesDamping(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, failing)
	web := state.Expected{Group: "web", Generation: l.Assignments["web"].Generation}
	pin := state.Move{Groups: []state.Expected{web}, To: "n1", Pin: true}
	l.State, _ = l.Apply(l.Index+1, state.Command{Assign: &state.Assign{Moves: []state.Move{pin}}})
	l.want(t, "after vipctl move", "n1")
	if damped := l.damped("n1"); len(damped) > 0 {
		t.Errorf("still damped for %v", damped)
	}
}

func TestNoDamping(t *testing.T) {
	undamped := func(g *state.Group) { g.Damping = new(time.Duration) }
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100), undamped))
	for range 5 {
		l.want(t, "healthy", "n1")
		l.withHealth("n1", failing)
		l.want(t, "failing", "n2")
		l.withHealth("n1", healthy)
	}
}

// Planned moves, and losses more than a minute apart, do not count as flapping.
func TestLossesThatAreNotFlapping(t *testing.T) {
	drain := func(l *leader, on bool) {
		n := *l.Nodes["n1"]
		n.Drained = on
		l.Nodes["n1"] = &n
	}
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	for range 5 {
		l.want(t, "undrained", "n1")
		drain(l, true)
		l.want(t, "drained", "n2")
		drain(l, false)
	}
	for range 5 {
		l.want(t, "n1 preempts n2", "n1")
		l.withHealth("n1", failing)
		l.want(t, "failing", "n2")
		l.withHealth("n1", healthy)
		l.now += state.FlapWindow + 1
	}
	if diff := cmp.Diff([]string(nil), l.damped("n1")); diff != "" {
		t.Errorf("damped (-want +got):\n%s", diff)
	}
}

// Damping must not keep a group on a node whose check fails, but weights still decide whether a failure matters.
func TestDampingYieldsToFailingCheck(t *testing.T) {
	for _, tt := range []struct {
		name       string
		priorities []int
		flapping   []string
		failing    []string // nodes that lose 20 to a failing check
		want       string
	}{
		{"a healthy holder keeps the group", []int{110, 100}, []string{"n1"}, nil, "n2"},
		{"a failing holder loses it", []int{110, 100}, []string{"n1"}, []string{"n2"}, "n1"},
		{
			"a failing holder loses it although both are flapping", []int{110, 100}, []string{"n1", "n2"},
			[]string{"n2"}, "n1",
		},
		{"the weight is too small for a failover", []int{70, 100}, []string{"n1"}, []string{"n2"}, "n2"},
		{"the check fails on both nodes", []int{110, 100}, []string{"n1"}, []string{"n1", "n2"}, "n2"},
		{"a stable healthy node is preferred", []int{110, 100, 90}, []string{"n1"}, []string{"n2"}, "n3"},
		{"the stable node's priority is too low", []int{110, 100, 70}, []string{"n1"}, []string{"n2"}, "n1"},
		{"the stable node's check fails too", []int{110, 100, 105}, []string{"n1"}, []string{"n2", "n3"}, "n1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(len(tt.priorities)).group("web", "n2", priorities(tt.priorities...))
			for _, node := range tt.flapping {
				c.withHealth(node, func(h *NodeHealth) { h.Flapping = []string{"web"} })
			}
			for _, node := range tt.failing {
				c.withHealth(node, penalized)
			}
			settle(c)
			if got := c.Assignments["web"].Holder; got != tt.want {
				t.Errorf("holder = %s, want %s", got, tt.want)
			}
			if plan := Decide(c.State, c.health, 0, nil); len(plan.Moves) > 0 {
				t.Errorf("the group keeps moving: %s", show(plan))
			}
		})
	}
}

// However n1 flaps, the group always has a holder and makes at most two round trips per damping period.
func TestFlappingIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLeader(newCluster(3).group("web", "n1", priorities(110, 100, 90)))
		const minutes = 10
		for range minutes * 60 {
			l.now += time.Second
			// Only n1 is ever unhealthy.
			l.withHealth("n1", rapid.SampledFrom([]func(*NodeHealth){failing, penalized, healthy, healthy}).Draw(t, "n1"))
			if l.decide() == "" {
				t.Fatal("the group has no holder")
			}
		}
		if most := 2 * 2 * (minutes + 1); l.moves > most {
			t.Fatalf("%d moves in %d minutes, want at most %d", l.moves, minutes, most)
		}
	})
}

// An overdue report is not a failing check, so it does not lift the damping of another node.
func TestDampedNodeDoesNotPreemptSuspectHolder(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, failing)
	l.withHealth("n2", suspect)
	l.want(t, "n2 is suspect", "n2")
}
