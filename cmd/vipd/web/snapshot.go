package web

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// snapshot is the status and the history as of one query. Visitors share it, so it must not be modified.
type snapshot struct {
	api.Status
	Events []*state.Event // oldest first
	Checks []api.CheckStatus
	At     time.Time
	// QuorumAt is when the daemon last had a quorum, as far as this process knows.
	QuorumAt time.Time
	// Err is set if the query failed. Status and Events are then those of the last successful one.
	Err error
}

// fetchSnapshot queries the daemon.
func fetchSnapshot(ctx context.Context, daemon *api.Client, previous snapshot) snapshot {
	next := previous
	next.At = time.Now()
	status, err := api.Call(ctx, daemon, api.StatusRequest{})
	events := previous.Events
	// The history is read as a whole, because commands complete and correct earlier events in place.
	changed := status.Cluster != previous.Cluster || status.Index != previous.Index
	if err == nil && changed {
		events, err = fetchEvents(ctx, daemon, status)
	}
	var checks api.CheckList
	if err == nil && len(status.Groups) > 0 {
		checks, err = api.Call(ctx, daemon, api.ChecksRequest{})
	}
	next.Err = err
	if err != nil {
		return next
	}
	next.Status = status
	next.Events = events
	next.Checks = checks.Checks
	if status.Quorum {
		next.QuorumAt = next.At
	}
	return next
}

// fetchEvents returns the history, which is empty unless the daemon runs as a member of a cluster.
func fetchEvents(ctx context.Context, daemon *api.Client, status api.Status) ([]*state.Event, error) {
	if len(status.Nodes) == 0 {
		return nil, nil
	}
	var events []*state.Event
	collect := func(e *state.Event, _ bool) error {
		events = append(events, e)
		return nil
	}
	_, err := api.Call(ctx, daemon, api.EventsRequest{Each: collect})
	return slices.Clip(events), err
}
