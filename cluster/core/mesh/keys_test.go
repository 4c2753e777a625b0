package mesh

import (
	"bytes"
	"testing"
)

func keyOf(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// No datagram is lost while the keys of the members are replaced one after another. Datagrams with a removed key are
// rejected.
func TestSealerKeyRotation(t *testing.T) {
	a, b := sealerOf(t, 7, "one"), sealerOf(t, 7, "one")
	send := func(from, to *sealer, wantAccepted bool) {
		t.Helper()
		got, err := to.open(from.seal([]byte("renewal")))
		if accepted := err == nil; accepted != wantAccepted || accepted && string(got) != "renewal" {
			t.Errorf("open() = %q, %v; want accepted: %v", got, err, wantAccepted)
		}
	}
	both := func() {
		t.Helper()
		send(a, b, true)
		send(b, a, true)
	}
	set := func(s *sealer, keys ...byte) {
		t.Helper()
		var all [][]byte
		for _, k := range keys {
			all = append(all, keyOf(k))
		}
		check(t, s.set(all))
	}
	both()
	recorded := a.seal([]byte("recorded"))
	set(a, 7, 8)
	both()
	set(b, 7, 8)
	both()
	set(a, 8, 7)
	both()
	set(b, 8, 7)
	both()
	set(a, 8)
	both()
	set(b, 8)
	both()
	old := sealerOf(t, 7, "one")
	send(old, a, false)
	send(a, old, false)
	if _, err := b.open(recorded); err == nil {
		t.Error("opened a datagram that was sealed with the removed key")
	}
}

// memberlist and datagrams continue to work while two members replace the key. A third one with the old key is ignored.
func TestGossipKeyRotation(t *testing.T) {
	a, b := start(t, "a", 1, nil), start(t, "b", 2, nil)
	check(t, a.Join(t.Context(), []string{b.address}))
	old, next := key, keyOf(9)
	steps := [][][]byte{{old, next}, {next, old}, {next}}
	for _, keys := range steps {
		for _, n := range []*node{a, b} {
			check(t, n.SetKeys(keys[0], keys[1:]...))
			a.deliver(b, []byte("renewal"))
			b.deliver(a, []byte("grant"))
		}
	}
	check(t, a.Join(t.Context(), []string{b.address}))
	outsider := start(t, "outsider", 3, nil)
	if err := outsider.Join(t.Context(), []string{a.address}); err == nil {
		t.Error("a node with the old key joined")
	}
	late := start(t, "late", 4, func(o *GossipOptions) {
		o.Key = old
		o.OtherKeys = [][]byte{next}
	})
	check(t, late.SetKeys(next))
	check(t, late.Join(t.Context(), []string{a.address}))
}
