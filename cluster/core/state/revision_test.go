package state

import (
	"slices"
	"strings"
	"testing"
)

// Large specifications must not make every snapshot many times as large, but the last change can always be undone.
func TestRevisionsAreLimitedInSize(t *testing.T) {
	for size, want := range map[int]int{100: 5, MaxRevisionBytes / 3: 3, 2 * MaxRevisionBytes: 1} {
		s := oneNode(t)
		var listed []RevisionDigest
		for priority := range 6 {
			g := group("web", "192.0.2.10/24")
			g.Priority = priority
			g.Attach = &Attach{Path: strings.Repeat("x", size)}
			s = mustApply(t, s, Command{SetGroups: &SetGroups{Groups: []Group{g}, Sign: Sign{Signature: Signature{Revisions: listed}}}})
			listed = slices.Concat([]RevisionDigest{{Index: s.SpecIndex}}, listed)
		}
		if len(s.Revisions) != want {
			t.Fatalf("specifications of %d bytes: %d are kept, want %d", size, len(s.Revisions), want)
		}
		if previous, err := s.Revisions[0].Specification(); err != nil || previous.Groups["web"].Priority != 4 {
			t.Errorf("specifications of %d bytes: the first revision is not the previous one: %v", size, err)
		}
	}
}
