package state

import (
	"errors"
	"testing"
	"time"
)

// evictionTest applies commands to a cluster that starts with one node.
type evictionTest struct {
	*testing.T
	*State
}

func (e *evictionTest) expect(want error, cmd Command) {
	e.Helper()
	next, result := e.Apply(e.Index+1, cmd)
	if !errors.Is(result.Err, want) {
		e.Fatalf("%s: got %v, want %v", cmd.Name(), result.Err, want)
	}
	e.State = next
}

func (e *evictionTest) join(want error, name, address string) {
	e.Helper()
	e.expect(want, Command{Join: &Join{Node: Node{Name: name, DataDirID: "dir-" + name, Address: address}}})
}

// offer starts a rotation from the secret whose key is from to the one whose key is to.
func (e *evictionTest) offer(from, to string) {
	e.Helper()
	e.expect(nil, Command{Rotate: &Rotate{To: PhaseOffer, Key: []byte(from), Next: fingerprintOf([]byte(to))}})
}

func (e *evictionTest) finishRotation() {
	e.Helper()
	var all []string
	for name := range e.Nodes {
		all = append(all, name)
	}
	next := e.Trust.Rotation.Next
	e.expect(nil, Command{Rotate: &Rotate{To: PhaseUse, Next: next, Ready: all}})
	e.expect(nil, Command{Rotate: &Rotate{To: PhaseEnded, Next: next}})
}

func TestEvictionRefusesJoinsUntilTheSecretIsReplaced(t *testing.T) {
	e := &evictionTest{t, oneNode(t)}
	e.join(nil, "lost", "192.0.2.8:7957")
	e.join(nil, "down", "192.0.2.9:7957")
	e.offer("first", "second") // The evicted node receives this secret.

	e.expect(nil, Command{Leave: &Leave{Node: "lost", Evict: true}})
	e.join(ErrEvicting, "lost", "192.0.2.8:7957")
	e.join(ErrEvicting, "alias", "192.0.2.8:7957")
	e.join(ErrEvicting, "down", "192.0.2.8:7957")
	e.join(nil, "down", "192.0.2.9:7957")
	e.expect(ErrEvicting, Command{SetToken: &SetToken{Create: &CreateToken{ID: "t", TTL: time.Hour}}})

	e.expect(nil, Command{Remove: &Remove{Node: "lost"}})
	e.finishRotation()
	e.join(ErrEvicting, "alias", "192.0.2.8:7957")
	if !e.EvictionNeedsRotation() {
		t.Fatal("a rotation from before the removal was enough for the eviction")
	}

	e.offer("second", "third")
	e.join(ErrEvicting, "alias", "192.0.2.8:7957")
	e.finishRotation()
	e.join(nil, "new", "192.0.2.10:7957")
}

func TestRemovalRevokesWitness(t *testing.T) {
	for name, tc := range map[string]struct {
		leave   Leave
		revoked bool
	}{
		"removed":                 {Leave{Node: "w"}, true},
		"data directory replaced": {Leave{Node: "w", DataDirID: "dir-w"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			e := &evictionTest{t, oneNode(t)}
			issuedAt := e.Index
			e.expect(nil, Command{Join: &Join{Node: Node{Name: "w", DataDirID: "dir-w", Wanted: Witness}}})
			e.expect(nil, Command{Leave: &tc.leave})
			if e.IsRevoked("w", issuedAt) {
				t.Error("the witness is revoked while it still votes")
			}
			e.expect(nil, Command{Remove: &Remove{Node: "w"}})
			if got := e.IsRevoked("w", issuedAt); got != tc.revoked {
				t.Errorf("IsRevoked = %v, want %v", got, tc.revoked)
			}
			if e.IsRevoked("w", e.Index) {
				t.Error("a certificate from after the removal is revoked")
			}
		})
	}
}
