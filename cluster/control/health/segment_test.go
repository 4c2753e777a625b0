package health

import (
	"maps"
	"slices"
	"testing"

	"vipd/cluster/internal/clustertest"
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

// losingHellosOf returns the report of a host on eth0 that receives only some of the hellos of the given peers.
func losingHellosOf(peers ...string) Report {
	return Report{MissingHellos: map[string][]string{"eth0": nil}, LossyHellos: map[string]map[string]bool{"eth0": set(peers...)}}
}

// A host gives up its groups for a bad cable, so it must blame its own only if the link between two other hosts is clean.
func TestWhoseCableIsBad(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	clean := losingHellosOf()
	for name, tt := range map[string]struct {
		a, b, c Report
		isOfA   bool
	}{
		"nothing is lost":                 {clean, clean, clean, false},
		"a loses in both directions":      {losingHellosOf("b", "c"), losingHellosOf("a"), losingHellosOf("a"), true},
		"a loses what it receives":        {losingHellosOf("b", "c"), clean, clean, true},
		"a loses what it sends":           {clean, losingHellosOf("a"), losingHellosOf("a"), true},
		"the cable of b is bad":           {losingHellosOf("b"), losingHellosOf("a", "c"), losingHellosOf("b"), false},
		"the switch loses frames":         {losingHellosOf("b", "c"), losingHellosOf("a", "c"), losingHellosOf("a", "b"), false},
		"only c has noticed that so far":  {losingHellosOf("b", "c"), losingHellosOf("a"), losingHellosOf("a", "b"), false},
		"no third host is on the network": {losingHellosOf("b"), losingHellosOf("a"), Report{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeOf(view)
			deliver(t, store, "a", tt.a)
			deliver(t, store, "b", tt.b)
			deliver(t, store, "c", tt.c)
			peers := []string{"b"}
			if tt.c.MissingHellos != nil {
				peers = append(peers, "c")
			}
			clustertest.Diff(t, "a blames its cable", tt.isOfA, store.Cluster().LosesFramesAlone("eth0", peers))
		})
	}
}
