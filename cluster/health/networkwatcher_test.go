package health

import (
	"slices"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

func TestCutOff(t *testing.T) {
	for name, tt := range map[string]struct {
		unheard Segment
		want    []string
	}{
		"all hear each other":        {Segment{"a": nil, "b": nil, "c": nil}, nil},
		"one is heard by nobody":     {Segment{"a": {"b", "c"}, "b": {"a"}, "c": {"a"}}, []string{"a"}},
		"one is not heard but hears": {Segment{"a": nil, "b": {"a"}, "c": {"a"}}, []string{"a"}},
		"one hears nobody":           {Segment{"a": {"b", "c"}, "b": nil, "c": nil}, []string{"a"}},
		"a way between two":          {Segment{"a": {"b"}, "b": {"a"}, "c": nil}, nil},
		"two members":                {Segment{"a": {"b"}, "b": {"a"}}, nil},
		"nobody hears anybody":       {Segment{"a": {"b", "c"}, "b": {"a", "c"}, "c": {"a", "b"}}, nil},
		"halves":                     {Segment{"a": {"c", "d"}, "b": {"c", "d"}, "c": {"a", "b"}, "d": {"a", "b"}}, nil},
		"the smaller part":           {Segment{"a": {"d", "e"}, "b": {"d", "e"}, "c": {"d", "e"}, "d": {"a", "b", "c"}, "e": {"a", "b", "c"}}, []string{"d", "e"}},
		"a single listener":          {Segment{"a": nil}, nil},
	} {
		if got := tt.unheard.Isolated(); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

// All hosts of a network receive all broadcasts, so these do not become more with more members.
func TestBroadcastsAreFew(t *testing.T) {
	for _, members := range []int{1, 3, 16, 17, 50, 100, 250} {
		if each := presenceInterval(members); time.Duration(members)*time.Second/each > 64 {
			t.Errorf("%d members broadcast every %v", members, each)
		}
	}
	clustertest.Diff(t, "interval of three members", sendEach, presenceInterval(3))
}

// A host that is only on a small network expects the broadcasts of one that is on a large one as well.
func TestAllMembersBroadcastAsOften(t *testing.T) {
	base, _ := baseOf("n7", clusterOf(t, 100))
	w := NewNetworkWatcher(base, nil, "cluster")
	clustertest.Diff(t, "interval", presenceInterval(100), w.step(clustertest.At, sendEach, sendEach))
}
