package rotation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// world is a model of a cluster that rotates its secret. It has the committed states, and each node's progress.
type world struct {
	*testing.T
	random  *rand.Rand
	states  []*state.State // one for each index
	nodes   map[string]*node
	leader  string
	secrets int // how many have been generated; they are named s1, s2, ...
}

type node struct {
	held trust.Fingerprints

	index    int // of the last state that the node has applied
	down     bool
	reported trust.KeyringReport // the node's last report
}

func newWorld(t *testing.T, seed uint64, names ...string) *world {
	w := &world{
		T: t, random: rand.New(rand.NewPCG(seed, 1)), states: []*state.State{state.New()}, nodes: map[string]*node{},
	}
	first := w.secret()
	w.commit(state.Command{Init: &state.Init{Cluster: "test", Profile: state.LAN, Node: member(names[0])}})
	for _, name := range names[1:] {
		w.commit(state.Command{Join: &state.Join{Node: member(name)}})
	}
	for _, name := range names {
		w.nodes[name] = &node{held: trust.Fingerprints{Current: first}, index: len(w.states) - 1}
	}
	w.leader = names[0]
	return w
}

func member(name string) state.Node { return state.Node{Name: name, DataDirID: "i-" + name} }

// secret generates a new secret and returns its fingerprint.
func (w *world) secret() string {
	w.secrets++
	return fmt.Sprintf("s%d", w.secrets)
}

func (w *world) latest() *state.State { return w.states[len(w.states)-1] }

func (w *world) commit(cmd state.Command) error {
	next, result := w.latest().Apply(uint64(len(w.states)), cmd)
	w.states = append(w.states, next)
	return result.Err
}

// step performs one random action: a node applies states, reports its secrets, crashes, restarts or becomes the leader,
// or the leader advances the rotation.
func (w *world) step(without []string) {
	names := []string{"a", "b", "c"}
	name := names[w.random.IntN(len(names))]
	n := w.nodes[name]
	switch w.random.IntN(8) {
	case 0:
		for count := w.random.IntN(10); count > 0 && !n.down && n.index < len(w.states)-1; count-- {
			n.index++
			n.held = trust.FollowRotation(w.states[n.index], n.held)
		}
	case 1:
		if !n.down {
			n.reported = trust.KeyringReport{Current: n.held.Current, Next: n.held.Next}
		}
	case 2:
		if w.random.IntN(20) == 0 { // A crash. The node restarts with an older state.
			n.down = true
			n.index = w.random.IntN(n.index + 1)
		}
	case 3:
		n.down = n.down && slices.Contains(without, name) && w.random.IntN(4) > 0
	case 4:
		if !n.down && n.index == len(w.states)-1 {
			w.leader = name
		}
	default:
		w.lead(without)
	}
}

// lead performs the leader's next step of the rotation, if the leader is up to date.
func (w *world) lead(without []string) {
	l := w.nodes[w.leader]
	if l.down || l.index < len(w.states)-1 {
		return
	}
	view := w.latest()
	offer := func(replaces string) {
		next := w.secret()
		err := w.commit(state.Command{
			Rotate: &state.Rotate{
				To: state.PhaseOffer, Next: next, Replaces: replaces, Key: make([]byte, 32), Link: []byte{1},
				Without: without,
			},
		})
		if err == nil && w.random.IntN(3) > 0 { // Otherwise the leader crashes before it has saved the secret.
			l.index = len(w.states) - 1
			l.held.Next = next
			l.held.Since = w.latest().Index
		}
	}
	r := view.Trust.Rotation
	if r == nil {
		if view.Trust.Current == "" {
			offer("")
		}
		return
	}
	if w.random.IntN(200) == 0 {
		w.abort(r.Next)
		return
	}
	due := NextStep(view, func(name string) trust.KeyringReport { return w.nodes[name].reported })
	switch {
	case due.To != "":
		w.commit(state.Command{Rotate: &state.Rotate{To: due.To, Next: r.Next, Ready: due.Ready}})
	case l.held.Next != r.Next && l.held.Current != r.Next && r.Phase == state.PhaseOffer:
		offer(r.Next)
	case len(due.Push) > 0:
		n := w.nodes[due.Push[w.random.IntN(len(due.Push))]]
		if !n.down && n.index == len(w.states)-1 && n.held.Current != r.Next {
			n.held.Next = r.Next
			n.held.Since = view.Index
		}
	}
}

// abort tries to abort a rotation, which must succeed only in the offer phase.
func (w *world) abort(next string) {
	phase := w.latest().Trust.Rotation.Phase
	err := w.commit(state.Command{Rotate: &state.Rotate{Next: next, Abort: true}})
	if (err == nil) != (phase == state.PhaseOffer) {
		w.Fatalf("abort in phase %s: %v", phase, err)
	}
}

func accepts(h trust.Fingerprints) []string { return []string{h.Current, h.Next, h.Former} }

// check fails the test if one node uses a secret that another does not accept. It ignores the nodes in without.
func (w *world) check(without []string) {
	for a, x := range w.nodes {
		for b, y := range w.nodes {
			skipped := slices.Contains(without, a) || slices.Contains(without, b)
			if !skipped && !slices.Contains(accepts(y.held), x.held.Current) {
				w.Fatalf("%s uses %s, and %s accepts %+v", a, x.held.Current, b, y.held)
			}
		}
	}
}

// Despite crashes and leader changes, every node always accepts the secret that any other uses, and the rotation ends.
func TestRotationLocksOutNoNode(t *testing.T) {
	for seed := range uint64(500) {
		w := newWorld(t, seed, "a", "b", "c")
		for range 3000 {
			w.step(nil)
			w.check(nil)
		}
		for _, n := range w.nodes {
			n.down = false
		}
		for range 3000 {
			w.step(nil)
		}
		for _, n := range w.nodes {
			for n.index < len(w.states)-1 {
				n.index++
				n.held = trust.FollowRotation(w.states[n.index], n.held)
			}
		}
		view := w.latest()
		if view.Trust.Rotation != nil || view.Trust.Current == "s1" || view.Trust.Current == "" {
			t.Fatalf("seed %d: the rotation did not end: %+v", seed, view.Trust)
		}
		for name, n := range w.nodes {
			if diff := cmp.Diff(trust.Fingerprints{Current: view.Trust.Current}, n.held); diff != "" {
				t.Fatalf("seed %d: final secrets of %s (-want +got)\n%s", seed, name, diff)
			}
		}
	}
}

// A skipped node does not block the rotation, and the other nodes keep accepting each other's secrets.
func TestRotationWithoutANode(t *testing.T) {
	for seed := range uint64(100) {
		w := newWorld(t, seed, "a", "b", "c")
		w.nodes["c"].down = true
		for i := 0; i < 10000 && w.latest().Trust.Current == ""; i++ {
			w.step([]string{"c"})
			w.check([]string{"c"})
		}
		if w.latest().Trust.Current == "" {
			t.Fatalf("seed %d: the rotation is stuck: %+v", seed, w.latest().Trust.Rotation)
		}
	}
}

// The rotation waits for a live node even if it is listed in Without.
func TestRotationWaitsForLiveNodes(t *testing.T) {
	s := &state.State{
		Nodes: map[string]*state.Node{
			"a": {Name: "a", Incarnation: "r-a"}, "b": {Name: "b", Incarnation: "r-b"}, "c": {Name: "c"},
			"d": {Name: "d"},
		},
		Trust: state.Trust{Rotation: &state.Rotation{Phase: state.PhaseOffer, Next: "new", Without: []string{"b", "c"}}},
	}
	reported := map[string]trust.KeyringReport{"a": {Current: "old", Next: "new"}}
	got := NextStep(s, func(name string) trust.KeyringReport { return reported[name] })
	want := Step{Push: []string{"b", "c", "d"}, Waiting: []string{"b", "d"}, Ready: []string{"a", "c"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
