package health

import (
	"maps"
	"slices"
	"testing"
)

func TestIsolatedNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		segment Segment
		want    []string
	}{
		"fully connected":    {Segment{"a": nil, "b": nil, "c": nil}, nil},
		"one is isolated":    {Segment{"a": {"b", "c"}, "b": {"a"}, "c": {"a"}}, []string{"a"}},
		"one cannot send":    {Segment{"a": nil, "b": {"a"}, "c": {"a"}}, []string{"a"}},
		"one cannot receive": {Segment{"a": {"b", "c"}, "b": nil, "c": nil}, []string{"a"}},
		"one broken path":    {Segment{"a": {"b"}, "b": {"a"}, "c": nil}, nil},
		"two members":        {Segment{"a": {"b"}, "b": {"a"}}, nil},
		"no hellos pass":     {Segment{"a": {"b", "c"}, "b": {"a", "c"}, "c": {"a", "b"}}, nil},
		"an even split":      {Segment{"a": {"c", "d"}, "b": {"c", "d"}, "c": {"a", "b"}, "d": {"a", "b"}}, nil},
		"an uneven split": {
			Segment{"a": {"d", "e"}, "b": {"d", "e"}, "c": {"d", "e"}, "d": {"a", "b", "c"}, "e": {"a", "b", "c"}},
			[]string{"d", "e"},
		},
		"c is isolated, and only a still misses the dead d": {
			Segment{"a": {"c", "d"}, "b": {"c"}, "c": {"a", "b"}, "d": {"c"}},
			[]string{"c"},
		},
		"a single listener": {Segment{"a": nil}, nil},
	} {
		var got []string
		for _, node := range slices.Sorted(maps.Keys(tt.segment)) {
			if tt.segment.IsIsolated(node) {
				got = append(got, node)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
