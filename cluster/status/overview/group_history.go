package overview

import (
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
		r := newReplay(status, eventsByGroup[status.Name], from)
		for _, e := range eventsByGroup[status.Name] {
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

// replay turns the events of one group into tenures and outages.
type replay struct {
	tenures []Tenure
	outages []Outage

	current    Tenure       // has no Node while the group is unassigned
	served     bool         // the current holder has begun to serve the group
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
		first.Node = events[0].Node
	default:
		first.Node = events[0].From
	}
	return &replay{current: first, served: true}
}

func (r *replay) apply(e *state.Event) {
	if e.Kind == state.EventHolder {
		r.endTenure(e.At)
		r.current = Tenure{Node: e.Node, From: e.At, Event: e}
		r.served = false
		if e.Node == "" {
			r.unassigned = e
		}
	}
	if e.Kind == state.EventActive && r.unassigned != nil && e.At.After(r.unassigned.At) {
		r.current = Tenure{Node: e.Node, From: e.At} // The failed holder has resumed before the log has named it again.
	}
	switch {
	case e.ServedSince().IsZero():
	case e.Node == r.current.Node:
		r.endOutage(e)
	case e.Kind == state.EventActive && e.Duration > 0 && e.At.Before(r.current.From):
		// The event of an earlier holder has been recorded after the next move.
		r.outages = append(r.outages, Outage{From: e.At.Add(-e.Duration), To: e.At, Event: e})
		slices.SortStableFunc(r.outages, func(a, b Outage) int { return a.From.Compare(b.From) })
	}
}

// endOutage applies an event that says since when the current holder has been serving the group.
func (r *replay) endOutage(e *state.Event) {
	servedAt := e.ServedSince()
	downSince := servedAt.Add(-e.Duration)
	if r.unassigned != nil && r.unassigned.At.Before(downSince) {
		downSince = r.unassigned.At
	}
	if r.served && r.current.From.Before(downSince) {
		r.endTenure(downSince) // The group was down without moving.
	}
	// The previous tenure was ended at the time of the move, but the measured downtime is more precise.
	if last := len(r.tenures) - 1; last >= 0 && (e.Duration > 0 || r.tenures[last].To.After(downSince)) {
		r.tenures[last].To = downSince
	}
	if downSince.Before(servedAt) || e.EndsOutage() {
		r.outages = append(r.outages, Outage{From: downSince, To: servedAt, Event: e, StartUnknown: e.Duration == 0})
	}
	r.current.From = servedAt
	r.served = true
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
