package overview

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func at(ms int) time.Time { return noon.Add(time.Duration(ms) * time.Millisecond) }

func holder(ms int, from, to string) *state.Event {
	return &state.Event{Kind: state.EventHolder, Group: "web", At: at(ms), From: from, Node: to}
}

func active(ms int, node string, silent int) *state.Event {
	return &state.Event{Kind: state.EventActive, Group: "web", At: at(ms), Node: node, Duration: time.Duration(silent) * time.Millisecond}
}

// told is a group's history in milliseconds since noon.
func told(g GroupHistory) (list []string) {
	for _, h := range g.Holdings {
		list = append(list, fmt.Sprintf("%s %d-%d", h.Node, h.From.Sub(noon).Milliseconds(), h.To.Sub(noon).Milliseconds()))
	}
	for _, i := range g.Interruptions {
		list = append(list, fmt.Sprintf("nobody %d-%d", i.From.Sub(noon).Milliseconds(), i.To.Sub(noon).Milliseconds()))
	}
	return list
}

func TestGroups(t *testing.T) {
	for _, c := range []struct {
		name   string
		now    string
		events []*state.Event
		want   []string
	}{
		{"never moved", "a", nil, []string{"a 0-9000"}},
		{"nobody, ever", "", nil, nil},
		{"planned move", "b", []*state.Event{holder(1000, "a", "b"), active(1002, "b", 2)}, []string{"a 0-1000", "b 1002-9000", "nobody 1000-1002"}},
		{"its holder died", "b", []*state.Event{holder(1000, "a", "b"), active(1010, "b", 250)}, []string{"a 0-760", "b 1010-9000", "nobody 760-1010"}},
		{"no node could have it for a while", "b", []*state.Event{holder(1000, "a", ""), holder(3000, "", "b"), active(3005, "b", 5)},
			[]string{"a 0-1000", "b 3005-9000", "nobody 1000-3005"}},
		{"its holder died before, too", "b", []*state.Event{holder(1000, "a", ""), holder(3000, "", "b"), active(3005, "b", 2500)},
			[]string{"a 0-505", "b 3005-9000", "nobody 505-3005"}},
		{"nobody can have it", "", []*state.Event{holder(1000, "a", "")}, []string{"a 0-1000", "nobody 1000-9000"}},
		{"moved on before it answered", "c", []*state.Event{holder(1000, "a", "b"), holder(1001, "b", "c"), active(1005, "b", 5), active(1008, "c", 8)},
			[]string{"a 0-1000", "b 1000-1000", "c 1008-9000", "nobody 1000-1008"}},
		{"there was no majority for a while", "b", []*state.Event{holder(1000, "a", "b"), active(1010, "b", 250), active(5000, "b", 2000), active(8000, "b", 1000)},
			[]string{"a 0-760", "b 1010-3000", "b 5000-7000", "b 8000-9000", "nobody 760-1010", "nobody 3000-5000", "nobody 7000-8000"}},
		{"the history begins with an answer", "b", []*state.Event{active(5, "b", 0)}, []string{"b 5-9000"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			groups := GroupHistories([]api.GroupStatus{{Name: "web", Assigned: c.now}}, c.events, noon, at(9000))
			if diff := cmp.Diff(c.want, told(groups[0])); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestPartOfTheHistory(t *testing.T) {
	events := []*state.Event{holder(1000, "a", "b"), active(1002, "b", 2), holder(5000, "b", "a"), active(5002, "a", 2)}
	groups := GroupHistories([]api.GroupStatus{{Name: "web", Assigned: "a"}}, events, at(2000), at(3000))
	if diff := cmp.Diff([]string{"b 1002-5000"}, told(groups[0])); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
