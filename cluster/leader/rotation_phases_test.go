package leader

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// world is a cluster that rotates its secret: what was committed, and what each node has of it.
type world struct {
	*testing.T
	random *rand.Rand
	states []*state.State // one for each index
	nodes  map[string]*node
	leader string
	made   int // secrets, called s1, s2, ...
}

type node struct {
	held trust.Fingerprints

	index int // of the state it has
	off   bool
	told  trust.KeyringReport // as the others heard last
}

func newWorld(t *testing.T, seed uint64, names ...string) *world {
	w := &world{T: t, random: rand.New(rand.NewPCG(seed, 1)), states: []*state.State{state.New()}, nodes: map[string]*node{}}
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

func (w *world) secret() string {
	w.made++
	return fmt.Sprintf("s%d", w.made)
}

func (w *world) now() *state.State { return w.states[len(w.states)-1] }

func (w *world) commit(cmd state.Command) error {
	next, result := w.now().Apply(uint64(len(w.states)), cmd)
	w.states = append(w.states, next)
	return result.Err
}

// step does something that can happen at any moment: a node learns of a state, tells of its secrets, is killed, comes
// back; another leads; the leader does what is due.
func (w *world) step(without []string) {
	names := []string{"a", "b", "c"}
	name := names[w.random.IntN(len(names))]
	n := w.nodes[name]
	switch w.random.IntN(8) {
	case 0:
		for many := w.random.IntN(10); many > 0 && !n.off && n.index < len(w.states)-1; many-- {
			n.index++
			n.held = trust.FollowRotation(w.states[n.index], n.held)
		}
	case 1:
		if !n.off {
			n.told = trust.KeyringReport{Current: n.held.Current, Next: n.held.Next}
		}
	case 2:
		if w.random.IntN(20) == 0 { // killed, and the state after the start is an old one
			n.off = true
			n.index = w.random.IntN(n.index + 1)
		}
	case 3:
		n.off = n.off && slices.Contains(without, name) && w.random.IntN(4) > 0
	case 4:
		if !n.off && n.index == len(w.states)-1 {
			w.leader = name
		}
	default:
		w.lead(without)
	}
}

func (w *world) lead(without []string) {
	l := w.nodes[w.leader]
	if l.off || l.index < len(w.states)-1 {
		return
	}
	view := w.now()
	offer := func(instead string) {
		next := w.secret()
		if w.commit(state.Command{Rotate: &state.Rotate{To: state.PhaseOffer, Next: next, Replaces: instead, Key: make([]byte, 32), Link: []byte{1}, Without: without}}) == nil && w.random.IntN(3) > 0 {
			l.index = len(w.states) - 1
			l.held.Next, l.held.Since = next, w.now().Index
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
	due := NextRotationStep(view, func(name string) trust.KeyringReport { return w.nodes[name].told })
	switch {
	case due.To != "":
		w.commit(state.Command{Rotate: &state.Rotate{To: due.To, Next: r.Next, Ready: due.Ready}})
	case l.held.Next != r.Next && l.held.Current != r.Next && r.Phase == state.PhaseOffer:
		offer(r.Next)
	case len(due.Push) > 0:
		n := w.nodes[due.Push[w.random.IntN(len(due.Push))]]
		if !n.off && n.index == len(w.states)-1 && n.held.Current != r.Next {
			n.held.Next, n.held.Since = r.Next, view.Index
		}
	}
}

// abort gives up a rotation, which is too late once anybody may use the next secret.
func (w *world) abort(next string) {
	was := w.now().Trust.Rotation.Phase
	if err := w.commit(state.Command{Rotate: &state.Rotate{Next: next, Abort: true}}); (err == nil) != (was == state.PhaseOffer) {
		w.Fatalf("given up in the phase %s: %v", was, err)
	}
}

func accepts(h trust.Fingerprints) []string { return []string{h.Current, h.Next, h.Former} }

// check fails when a node would not listen to what another uses, unless one of them was left out.
func (w *world) check(without []string) {
	for a, x := range w.nodes {
		for b, y := range w.nodes {
			if !slices.Contains(without, a) && !slices.Contains(without, b) && !slices.Contains(accepts(y.held), x.held.Current) {
				w.Fatalf("%s uses %s, and %s accepts %+v", a, x.held.Current, b, y.held)
			}
		}
	}
}

// At every moment all nodes accept what any of them uses, whoever is killed and leads; and the rotation comes to its end.
func TestRotationCutsOffNoNode(t *testing.T) {
	for seed := range uint64(500) {
		w := newWorld(t, seed, "a", "b", "c")
		for range 3000 {
			w.step(nil)
			w.check(nil)
		}
		for _, n := range w.nodes {
			n.off = false
		}
		for range 3000 {
			w.step(nil)
		}
		for _, n := range w.nodes {
			for n.off = false; n.index < len(w.states)-1; {
				n.index++
				n.held = trust.FollowRotation(w.states[n.index], n.held)
			}
		}
		view := w.now()
		if view.Trust.Rotation != nil || view.Trust.Current == "s1" || view.Trust.Current == "" {
			t.Fatalf("seed %d: the rotation did not end: %+v", seed, view.Trust)
		}
		for name, n := range w.nodes {
			if diff := cmp.Diff(trust.Fingerprints{Current: view.Trust.Current}, n.held); diff != "" {
				t.Fatalf("seed %d: %s has in the end (-want +got)\n%s", seed, name, diff)
			}
		}
	}
}

// A node that is left out does not hold the others up, and they hear each other all the time.
func TestRotationWithoutANode(t *testing.T) {
	for seed := range uint64(100) {
		w := newWorld(t, seed, "a", "b", "c")
		w.nodes["c"].off = true
		for i := 0; i < 10000 && w.now().Trust.Current == ""; i++ {
			w.step([]string{"c"})
			w.check([]string{"c"})
		}
		if w.now().Trust.Current == "" {
			t.Fatalf("seed %d: the rotation waits: %+v", seed, w.now().Trust.Rotation)
		}
	}
}

// A node that is alive is waited for, whatever was said.
func TestRotationWaitsForLiveNodes(t *testing.T) {
	s := &state.State{
		Nodes: map[string]*state.Node{"a": {Name: "a", Incarnation: "r-a"}, "b": {Name: "b", Incarnation: "r-b"}, "c": {Name: "c"}, "d": {Name: "d"}},
		Trust: state.Trust{Rotation: &state.Rotation{Phase: state.PhaseOffer, Next: "new", Without: []string{"b", "c"}}},
	}
	told := map[string]trust.KeyringReport{"a": {Current: "old", Next: "new"}}
	got := NextRotationStep(s, func(name string) trust.KeyringReport { return told[name] })
	want := RotationStep{Push: []string{"b", "c", "d"}, Waiting: []string{"b", "d"}, Ready: []string{"a", "c"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
