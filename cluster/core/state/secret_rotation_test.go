package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func rotating(to Phase, next string) Rotate {
	r := Rotate{To: to, Next: next}
	if to == PhaseOffer {
		r.Key = bytes.Repeat([]byte{1}, 32)
		r.Link = []byte("link")
	}
	return r
}

// ready returns r with the moveTo members marked as ready.
func (r Rotate) ready(names ...string) Rotate {
	r.Ready = names
	return r
}

// A rotation can be aborted until nodes use the next secret. An aborted one does not affect later ones.
func TestAbortRotation(t *testing.T) {
	s := oneNode(t)
	apply := func(r Rotate) error {
		next, result := s.Apply(s.Index+1, Command{Version: Command{Rotate: &r}.MinVersion(), Rotate: &r})
		s = next
		return result.Err
	}
	names := slices.Collect(maps.Keys(s.Nodes))
	late := rotating(PhaseOffer, "s3")
	late.Replaces = "s2"
	for _, tt := range []struct {
		what string
		do   Rotate
		want error
		next string // the next secret afterwards, or "" if no rotation is in progress
	}{
		{"abort without a rotation", Rotate{Next: "s2", Abort: true}, nil, ""},
		{"start", rotating(PhaseOffer, "s2"), nil, "s2"},
		{"abort another rotation", Rotate{Next: "s9", Abort: true}, nil, "s2"},
		{"abort", Rotate{Next: "s2", Abort: true}, nil, ""},
		{"abort again", Rotate{Next: "s2", Abort: true}, nil, ""},
		{"restart by a leader that missed the abort", late, ErrInvalid, ""},
		{"start a new rotation", rotating(PhaseOffer, "s4"), nil, "s4"},
		{"use the next secret", rotating(PhaseUse, "s4").ready(names...), nil, "s4"},
		{"abort while it is in use", Rotate{Next: "s4", Abort: true}, ErrRotating, "s4"},
		{"end", rotating(PhaseEnded, "s4"), nil, ""},
		{"abort after the end", Rotate{Next: "s4", Abort: true}, ErrRotating, ""},
	} {
		if err := apply(tt.do); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.what, err, tt.want)
		}
		if r := s.Trust.Rotation; (r == nil) != (tt.next == "") || r != nil && r.Next != tt.next {
			t.Errorf("%s: Rotation = %+v, want next secret %q", tt.what, r, tt.next)
		}
	}
}

// The phases advance in order. Duplicate and out-of-order commands have no effect.
func TestRotationPhases(t *testing.T) {
	s := oneNode(t)
	const name = "n1"
	apply := func(r Rotate) error {
		t.Helper()
		next, result := s.Apply(s.Index+1, Command{
			At: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), By: "0:eve@n1", Rotate: &r,
		})
		s = next
		return result.Err
	}
	refused := func(r Rotate) {
		t.Helper()
		if err := apply(r); !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrUnknownNode) {
			t.Errorf("%+v: %v", r, err)
		}
	}
	phase := func(want Phase) {
		t.Helper()
		if s.Trust.Rotation == nil || s.Trust.Rotation.Phase != want {
			t.Fatalf("rotation %+v, want %s", s.Trust.Rotation, want)
		}
	}
	must := func(r Rotate) {
		t.Helper()
		if err := apply(r); err != nil {
			t.Fatalf("%+v: %v", r, err)
		}
	}
	refused(rotating(PhaseUse, "b"))
	refused(Rotate{To: PhaseOffer, Next: "b", Key: make([]byte, 32), Link: []byte("x"), Without: []string{"unknown"}})
	must(rotating(PhaseOffer, "b"))
	refused(rotating(PhaseOffer, "c"))
	phase(PhaseOffer)
	again := rotating(PhaseOffer, "c")
	again.Replaces = "b"
	must(again)
	refused(again)
	must(rotating(PhaseEnded, "c"))
	phase(PhaseOffer)
	refused(rotating(PhaseUse, "c"))
	must(rotating(PhaseUse, "c").ready(name))
	phase(PhaseUse)
	refused(again)
	must(rotating(PhaseUse, "c").ready(name))
	s = mustApply(t, s, Command{SetToken: &SetToken{Create: &CreateToken{ID: "old", Hash: "h", TTL: time.Hour}}})
	must(rotating(PhaseEnded, "c"))
	must(rotating(PhaseEnded, "c"))
	if s.HasToken("h") {
		t.Error("a token survived the rotation")
	}
	if s.Trust.Rotation != nil || s.Trust.Current != "c" || len(s.Trust.Former) != 1 ||
		string(s.Trust.Former[0].Link) != "link" {
		t.Errorf("after the rotation: %+v", s.Trust)
	}
	refused(rotating(PhaseOffer, "d")) // Its key does not match the current secret, c.
	var events []string
	for _, e := range s.History {
		if e.Kind == EventSecret {
			events = append(events, e.By.String()+": "+e.Reason)
		}
	}
	const want = "eve@n1: rotation started; eve@n1: rotation finished; the former secret is no longer accepted"
	if got := strings.Join(events, "; "); got != want {
		t.Errorf("history: %s", got)
	}
}
