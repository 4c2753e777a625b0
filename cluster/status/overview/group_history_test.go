package overview

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// All times in these tests are milliseconds after noon.
var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func at(ms int) time.Time { return noon.Add(time.Duration(ms) * time.Millisecond) }

// assigned returns a move whose new holder has not begun to serve the group.
func assigned(ms int, from, to string) *state.Event {
	return &state.Event{Kind: state.EventHolder, Group: "web", At: at(ms), From: from, Node: to}
}

// moved returns a completed move. A downtime of 0 is unknown.
func moved(ms int, from, to string, servedAt, downtime int) *state.Event {
	e := assigned(ms, from, to)
	e.ServedAt = at(servedAt)
	e.Duration = time.Duration(downtime) * time.Millisecond
	return e
}

// restored returns the end of an outage without a move.
func restored(ms int, node string, downtime int) *state.Event {
	duration := time.Duration(downtime) * time.Millisecond
	return &state.Event{Kind: state.EventActive, Group: "web", At: at(ms), Node: node, Duration: duration}
}

// periods lists the tenures of a group, and then its outages.
func periods(g GroupHistory) (list []string) {
	add := func(what string, from, to time.Time) {
		list = append(list, fmt.Sprintf("%s %d-%d", what, from.Sub(noon).Milliseconds(), to.Sub(noon).Milliseconds()))
	}
	for _, tenure := range g.Tenures {
		add(tenure.Node, tenure.From, tenure.To)
	}
	for _, outage := range g.Outages {
		switch {
		case outage.Ongoing:
			add("still down", outage.From, outage.To)
		case outage.StartUnknown:
			add("down at least", outage.From, outage.To)
		default:
			add("down", outage.From, outage.To)
		}
	}
	return list
}

func TestGroupHistories(t *testing.T) {
	for _, tt := range []struct {
		name   string
		status api.GroupStatus
		events []*state.Event
		want   []string
	}{
		{name: "never moved", status: api.GroupStatus{Assigned: "a"}, want: []string{"a 0-9000"}},
		{name: "never assigned"},
		{
			name:   "new group",
			events: []*state.Event{moved(1000, "", "a", 1500, 0)},
			want:   []string{"a 1500-9000"},
		},
		{
			name:   "planned move",
			events: []*state.Event{moved(1000, "a", "b", 1002, 2)},
			want:   []string{"a 0-1000", "b 1002-9000", "down 1000-1002"},
		},
		{
			name:   "failover",
			events: []*state.Event{moved(1000, "a", "b", 1010, 250)},
			want:   []string{"a 0-760", "b 1010-9000", "down 760-1010"},
		},
		{
			name:   "failover with an unknown downtime",
			events: []*state.Event{moved(1000, "a", "b", 1010, 0)},
			want:   []string{"a 0-1000", "b 1010-9000", "down at least 1010-1010"},
		},
		{
			name:   "no eligible node for a while",
			events: []*state.Event{assigned(1000, "a", ""), moved(3000, "a", "b", 3005, 5)},
			want:   []string{"a 0-1000", "b 3005-9000", "down 1000-3005"},
		},
		{
			name:   "the holder failed before it was unassigned",
			events: []*state.Event{assigned(1000, "a", ""), moved(3000, "a", "b", 3005, 2500)},
			want:   []string{"a 0-505", "b 3005-9000", "down 505-3005"},
		},
		{
			name:   "no eligible node",
			events: []*state.Event{assigned(1000, "a", "")},
			want:   []string{"a 0-1000", "still down 1000-9000"},
		},
		{
			name:   "unreachable on its holder",
			status: api.GroupStatus{Assigned: "a", DownSince: at(4000)},
			want:   []string{"a 0-4000", "still down 4000-9000"},
		},
		{
			name:   "moved on before it was served",
			events: []*state.Event{assigned(1000, "a", "b"), moved(1001, "b", "c", 1008, 8)},
			want:   []string{"a 0-1000", "c 1008-9000", "down 1000-1008"},
		},
		{
			name:   "recorded after the move back",
			events: []*state.Event{restored(500, "a", 100), moved(5000, "b", "a", 5000, 2), moved(3000, "a", "b", 3000, 1000)},
			want:   []string{"a 0-400", "a 500-2000", "b 3000-4998", "a 5000-9000", "down 400-500", "down 2000-3000", "down 4998-5000"},
		},
		{
			name:   "served in the fallback before it was assigned",
			events: []*state.Event{moved(5000, "a", "b", 5002, 2), restored(3000, "b", 1000)},
			want:   []string{"a 0-2000", "b 3000-5000", "b 5002-9000", "down 2000-3000", "down 5000-5002"},
		},
		{
			name:   "two losses of quorum",
			events: []*state.Event{restored(5000, "b", 2000), restored(8000, "b", 1000)},
			want:   []string{"b 0-3000", "b 5000-7000", "b 8000-9000", "down 3000-5000", "down 7000-8000"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.status.Name = "web"
			histories := GroupHistories([]api.GroupStatus{tt.status}, tt.events, noon, at(9000))
			if diff := cmp.Diff(tt.want, periods(histories[0])); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestGroupHistoriesOmitWhatIsOutsideThePeriod(t *testing.T) {
	events := []*state.Event{moved(1000, "a", "b", 1002, 2), moved(5000, "b", "a", 5002, 2)}
	histories := GroupHistories([]api.GroupStatus{{Name: "web", Assigned: "a"}}, events, at(2000), at(3000))
	if diff := cmp.Diff([]string{"b 1002-5000"}, periods(histories[0])); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
