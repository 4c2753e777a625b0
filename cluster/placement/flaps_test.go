package placement

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/state"
)

// leader decides and carries out, remembering as the scheduler does, on a clock of its own.
type leader struct {
	*cluster
	now    time.Duration
	flaps  map[string]*Flaps // by node
	better PendingPreemptions
	moves  int
}

// decide carries out what is to be done now, and returns who holds web.
func (l *leader) decide() string {
	for range 10 {
		health := Health{}
		for name, h := range l.health {
			h.Damped = map[string]string{}
			for _, group := range l.damped(name) {
				h.Damped[group] = "it flaps"
			}
			health[name] = h
		}
		plan := Decide(l.State, health, l.now, l.better)
		l.better = plan.Pending
		if len(plan.Moves) == 0 {
			break
		}
		l.moves += len(decisions(plan))
		l.State, _ = l.Apply(l.Index+1, state.Command{At: time.Unix(0, int64(l.now)), Assign: &state.Assign{Moves: plan.Moves}})
	}
	return l.Assignments["web"].Holder
}

// damped has a node report for which groups it flaps.
func (l *leader) damped(node string) []string {
	if l.flaps[node] == nil {
		l.flaps[node] = &Flaps{}
	}
	return l.flaps[node].Update(l.State, node, func() NodeHealth { return l.health[node] }, l.now)
}

func (l *leader) want(t *testing.T, when, holder string) {
	t.Helper()
	if got := l.decide(); got != holder {
		t.Fatalf("%v, %s: %s holds it, want %s; n1 flaps for %v", l.now, when, got, holder, l.damped("n1"))
	}
}

func newLeader(c *cluster) *leader {
	c.Cluster = "c"
	return &leader{cluster: c, now: time.Hour, flaps: map[string]*Flaps{}}
}

func well(h *NodeHealth) { h.Adjust, h.Ineligible = nil, nil }

func ill(h *NodeHealth) { h.Ineligible = map[string]string{"web": "check x fails"} }

func weak(h *NodeHealth) {
	h.Adjust = map[string]Adjustment{"web": {By: -20, Deficit: 20, Why: "check x fails: -20"}}
}

// bonus is a positive weight that is not there while the check fails.
func bonus(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {Deficit: 20}} }

// flapTwice makes n1 lose its group twice within a minute.
func (l *leader) flapTwice(t *testing.T, fault func(*NodeHealth)) {
	t.Helper()
	for range 2 {
		l.want(t, "n1 is well", "n1")
		l.now += 10 * time.Second
		l.sick("n1", fault)
		l.want(t, "n1 is ill", "n2")
		l.now += 10 * time.Second
		l.sick("n1", well)
	}
	l.want(t, "n1 is well, and flapped", "n2")
}

func TestFlappingNodeIsNotPreferred(t *testing.T) {
	for name, fault := range map[string]func(*NodeHealth){"excluded": ill, "weakened": weak} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
			l.flapTwice(t, fault)
			since := l.now
			l.now = since + time.Minute - 1
			l.want(t, "a nanosecond before it is stable", "n2")
			l.now++
			l.want(t, "stable", "n1")
			l.sick("n1", fault)
			l.want(t, "ill again", "n2")
			l.sick("n1", well)
			l.want(t, "the old losses are forgotten", "n1")
		})
	}
}

func TestFlappingOfAPositiveWeight(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(95, 100)))
	good := func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {By: 20, Why: "check x is ok: +20"}} }
	l.sick("n1", good)
	for range 2 {
		l.want(t, "well", "n1")
		l.sick("n1", bonus)
		l.want(t, "the check fails", "n2")
		l.sick("n1", good)
		l.now += time.Second
	}
	l.want(t, "well, and flapped", "n2")
}

// The stable time begins anew with each change, also with one that costs no group.
func TestDampingLastsUntilStable(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, ill)
	for range 5 {
		l.now += 50 * time.Second
		l.sick("n1", ill)
		l.want(t, "ill", "n2")
		l.sick("n1", well)
		l.want(t, "well", "n2")
	}
	l.now += time.Minute
	l.want(t, "stable", "n1")
}

// A number in a file may change all the time. That is no fault.
func TestDampingEndsWhileANumberChanges(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, ill)
	for number := range 6 {
		l.now += 12 * time.Second
		l.sick("n1", func(h *NodeHealth) { h.Adjust = map[string]Adjustment{"web": {By: number}} })
		l.decide()
	}
	l.want(t, "stable", "n1")
}

func TestDampedNodeIsBetterThanNone(t *testing.T) {
	l := newLeader(newCluster(3).group("web", "n1", priorities(110, 100, 90)))
	l.flapTwice(t, ill)
	l.sick("n2", func(h *NodeHealth) { h.Unfit = "it is stopping" })
	l.want(t, "n2 stops", "n3")
	l.sick("n3", func(h *NodeHealth) { h.Unfit = "it is stopping" })
	l.want(t, "n3 stops", "n1")
	l.sick("n3", func(h *NodeHealth) { h.Unfit = "" })
	l.want(t, "a worse one comes back", "n1")
}

func TestOperatorOverridesDamping(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, ill)
	a := l.Assignments["web"]
	l.State, _ = l.Apply(l.Index+1, state.Command{At: time.Unix(0, int64(l.now)), Assign: &state.Assign{Moves: []state.Move{{Groups: []state.Expected{{Group: "web", Generation: a.Generation}}, To: "n1", Reason: state.Reason{Cause: state.ByOperator}, Pin: true}}}})
	l.want(t, "after vipctl move", "n1")
	if damped := l.damped("n1"); len(damped) > 0 {
		t.Errorf("%v are damped still", damped)
	}
}

func TestNoDamping(t *testing.T) {
	never := func(g *state.Group) { priorities(110, 100)(g); g.Damping = new(time.Duration) }
	l := newLeader(newCluster(2).group("web", "n1", never))
	for range 5 {
		l.want(t, "well", "n1")
		l.sick("n1", ill)
		l.want(t, "ill", "n2")
		l.sick("n1", well)
	}
}

// Losses that are nobody's fault, and those that are long ago, damp nothing.
func TestWhatIsNoFlapping(t *testing.T) {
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
		l.want(t, "n2 loses it to a better one", "n1")
		l.sick("n1", ill)
		l.want(t, "ill", "n2")
		l.sick("n1", well)
		l.now += FlapWithin + 1
	}
	if diff := cmp.Diff([]string(nil), l.damped("n1")); diff != "" {
		t.Errorf("damped (-want +got):\n%s", diff)
	}
}

// A process that has just started counts what its node lost in the last minute.
func TestTwoLossesWithinAMinute(t *testing.T) {
	for _, tt := range []struct {
		between, after time.Duration
		flaps          bool
	}{{FlapWithin, 0, true}, {FlapWithin + 1, 0, false}, {time.Second, FlapWithin - time.Second, true}, {time.Second, FlapWithin, false}} {
		l := newLeader(newCluster(2).group("web", "n1", nil))
		start := time.Unix(1e9, 0)
		lost := func(seq uint64, after time.Duration) *state.Event {
			return &state.Event{Seq: seq, At: start.Add(after), Kind: state.EventHolder, Group: "web", From: "n1", Fault: true}
		}
		l.History = []*state.Event{lost(1, 0), lost(2, tt.between), {Seq: 3, At: start.Add(tt.between + tt.after), Kind: state.EventStarted, Node: "n1"}}
		if got := len(l.damped("n1")) > 0; got != tt.flaps {
			t.Errorf("a start %v after losses %v apart: it flaps is %v", tt.after, tt.between, got)
		}
	}
}

// However nodes flap, a group has a holder whenever a node is eligible, and moves for a fault or because somebody was
// stable for the damping: not more often than twice for each damping and node, once losses are counted.
func TestFlappingIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLeader(newCluster(3).group("web", "n1", priorities(110, 100, 90)))
		const minutes = 10
		for range minutes * 60 {
			l.now += time.Second
			// n2 is always well; n1 flaps.
			l.sick("n1", rapid.SampledFrom([]func(*NodeHealth){ill, weak, well, well}).Draw(t, "n1"))
			if l.decide() == "" {
				t.Fatal("nobody holds it")
			}
		}
		if most := 2 * 2 * (minutes + 1); l.moves > most {
			t.Fatalf("%d moves in %d minutes, want at most %d", l.moves, minutes, most)
		}
	})
}

// A holder that is silent for a moment may keep the group, and a damped node does not take it for that.
func TestDampedNodeTakesNothingFromASilentOne(t *testing.T) {
	l := newLeader(newCluster(2).group("web", "n1", priorities(110, 100)))
	l.flapTwice(t, ill)
	l.sick("n2", func(h *NodeHealth) { h.Suspect = "it is silent" })
	l.want(t, "n2 is silent", "n2")
}
