package overview

import (
	"cmp"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// GroupHistory says who served a group at which time, and when it was down.
type GroupHistory struct {
	Name    string
	Tenures []Tenure // oldest first
	Outages []Outage // oldest first
}

// Tenure is a period in which one node served a group.
type Tenure struct {
	Node     string
	From, To time.Time
	Event    *state.Event // the move to the node; nil if that predates the history
}

// Outage is a period in which a group may have been down.
type Outage struct {
	From, To time.Time
	// Event is the event that ended the outage. For an ongoing outage it is the event that began it, or nil if the
	// history has none.
	Event *state.Event
	// Ongoing reports that the group is still down.
	Ongoing bool
	// StartUnknown reports that the outage began at an unknown time before From.
	StartUnknown bool
}

// Duration returns an upper bound on the downtime, or a lower bound if the start is unknown.
func (o Outage) Duration() time.Duration { return o.To.Sub(o.From) }

// GroupHistories returns the history of each group in the period between from and to. events is the cluster's history,
// oldest first. groups has the current state, which completes it: the history has no event for a group that has not
// moved for a long time, or for an outage that is still going on under an unchanged assignment.
func GroupHistories(groups []api.GroupStatus, events []*state.Event, from, to time.Time) []GroupHistory {
	eventsByGroup := map[string][]*state.Event{}
	for _, e := range events {
		if e.Kind == state.EventHolder || e.Kind == state.EventActive {
			eventsByGroup[e.Group] = append(eventsByGroup[e.Group], e)
		}
	}
	isOutside := func(start, end time.Time) bool { return !end.After(from) || !start.Before(to) }

	histories := make([]GroupHistory, len(groups))
	for i, status := range groups {
		recorded := eventsByGroup[status.Name]
		happened := asTheyHappened(recorded)
		r := newReplay(status, happened, from)
		if len(recorded) > 0 && !slices.Contains(happened, recorded[0]) {
			r = newReplay(status, recorded, from) // Only the superseded move names the first holder.
		}
		for _, e := range happened {
			r.apply(e)
		}
		r.finish(status, to)
		histories[i] = GroupHistory{
			Name:    status.Name,
			Tenures: slices.DeleteFunc(r.tenures, func(t Tenure) bool { return isOutside(t.From, t.To) }),
			Outages: slices.DeleteFunc(r.outages, func(o Outage) bool { return isOutside(o.From, o.To) }),
		}
	}
	return histories
}

// asTheyHappened returns the events of a group without the moves that were superseded before they were carried out. A node that
// had no leader records its events late, so they are sorted by time.
func asTheyHappened(recorded []*state.Event) (events []*state.Event) {
	times := map[*state.Event]time.Time{}
	var latest time.Time
	for i, e := range recorded {
		if times[e] = e.ServedSince(); times[e].After(latest) {
			latest = times[e]
		}
		switch {
		case !times[e].IsZero():
		case e.Node != "" && i < len(recorded)-1:
			continue
		default:
			times[e] = slices.MaxFunc([]time.Time{e.At, latest}, time.Time.Compare) // The leader's clock may be behind.
		}
		events = append(events, e)
	}
	// The log's moves happened in its order, even if their holder had begun to serve earlier, in the fallback.
	assigned := slices.DeleteFunc(slices.Clone(events), func(e *state.Event) bool { return e.Generation == 0 || e.Node == "" })
	slices.SortStableFunc(assigned, func(a, b *state.Event) int {
		return cmp.Or(cmp.Compare(a.Generation, b.Generation), times[a].Compare(times[b]))
	})
	for i := 1; i < len(assigned); i++ {
		if earlier := times[assigned[i-1]]; !times[assigned[i]].After(earlier) {
			times[assigned[i]] = earlier.Add(1)
		}
	}
	slices.SortStableFunc(events, func(a, b *state.Event) int { return times[a].Compare(times[b]) })
	return events
}

// replay turns the events of one group into tenures and outages.
type replay struct {
	tenures []Tenure
	outages []Outage

	current    Tenure       // has no Node while the group is unassigned
	unassigned *state.Event // the event that left the group without a holder; nil once it is served again
}

// newReplay returns a replay in the state before a group's first event. from is the start of the period of interest.
func newReplay(status api.GroupStatus, events []*state.Event, from time.Time) *replay {
	first := Tenure{From: from}
	switch {
	case len(events) == 0:
		first.Node = status.Assigned
		if status.Since.After(from) {
			first.From = status.Since
		}
	case events[0].Kind == state.EventActive:
		// A node can serve in the fallback before the log names it. The first move then says whom it has replaced.
		first.Node = events[0].Node
		if i := slices.IndexFunc(events, func(e *state.Event) bool { return e.Kind == state.EventHolder }); i >= 0 {
			first.Node = cmp.Or(events[i].From, first.Node)
		}
	default:
		first.Node = events[0].From
	}
	return &replay{current: first}
}

func (r *replay) apply(e *state.Event) {
	previous := r.current
	r.endTenure(e.At)
	r.current = Tenure{Node: e.Node, From: e.At, Event: e}
	if e.Kind == state.EventActive {
		r.current.Event = previous.Event
	}
	switch {
	case e.Node == "":
		r.unassigned = cmp.Or(r.unassigned, e)
	case !e.ServedSince().IsZero():
		r.endOutage(e)
	}
}

// endOutage applies an event that says since when the current holder has been serving the group.
func (r *replay) endOutage(e *state.Event) {
	servedAt := e.ServedSince()
	downSince := servedAt.Add(-e.Duration)
	if r.unassigned != nil && r.unassigned.At.Before(downSince) {
		downSince = r.unassigned.At
	}
	// The previous tenure was ended at the time of the event, but the measured downtime is more precise.
	if last := len(r.tenures) - 1; last >= 0 && (e.Duration > 0 || r.tenures[last].To.After(downSince)) {
		r.tenures[last].To = slices.MaxFunc([]time.Time{downSince, r.tenures[last].From}, time.Time.Compare)
	}
	if downSince.Before(servedAt) || e.EndsOutage() {
		r.outages = append(r.outages, Outage{From: downSince, To: servedAt, Event: e, StartUnknown: e.Duration == 0})
	}
	r.current.From = servedAt
	r.unassigned = nil
}

// finish ends the replay at the present time.
func (r *replay) finish(status api.GroupStatus, now time.Time) {
	switch {
	case r.unassigned != nil:
		r.endTenure(now)
		r.outages = append(r.outages, Outage{From: r.unassigned.At, To: now, Event: r.unassigned, Ongoing: true})
	case !status.DownSince.IsZero():
		r.endTenure(status.DownSince)
		r.outages = append(r.outages, Outage{From: status.DownSince, To: now, Ongoing: true})
	default:
		r.endTenure(now)
	}
}

func (r *replay) endTenure(at time.Time) {
	if r.current.Node != "" {
		r.current.To = at
		r.tenures = append(r.tenures, r.current)
	}
}
