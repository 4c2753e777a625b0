package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// The status and the metrics are cached, because they cost the daemon more than a health request.
const (
	answerAge     = time.Second // how long a response is reused
	answerTimeout = 2 * time.Second
	maxEvents     = 5000 // more than the history keeps
)

// shared caches one response of the daemon for all visitors. The daemon is queried only on demand.
type shared[T any] struct {
	ask func(ctx context.Context, last T) T

	mu   sync.Mutex // held during a query, so that concurrent visitors wait for its response
	last T
	at   time.Time
}

// get returns a response that is at most answerAge old.
func (s *shared[T]) get(ctx context.Context) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.Sub(s.at) >= answerAge {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout)
		defer cancel()
		s.last, s.at = s.ask(ctx, s.last), now
	}
	return s.last
}

// snapshot is the status and the history as of one query.
type snapshot struct {
	api.Status
	Events []*state.Event // the history, oldest first
	At     time.Time
	Known  time.Time // when the daemon last had a quorum, as far as this process knows
	Err    error     // set if the query failed; Status is then that of the last successful one
}

func askStatus(daemon *api.Client) func(context.Context, snapshot) snapshot {
	return func(ctx context.Context, last snapshot) snapshot {
		next := snapshot{At: time.Now(), Events: last.Events, Known: last.Known}
		next.Status, next.Err = api.Call(ctx, daemon, api.StatusRequest{})
		if next.Err == nil && next.Cluster != "" {
			if next.Cluster != last.Cluster {
				next.Events = nil // The history belongs to another cluster.
			}
			next.Err = next.readEvents(ctx, daemon)
		}
		if next.Err != nil {
			next.Status = last.Status
		} else if next.Quorum {
			next.Known = next.At
		}
		return next
	}
}

// readEvents appends the events that are new since the last query.
func (s *snapshot) readEvents(ctx context.Context, daemon *api.Client) error {
	var after uint64
	if n := len(s.Events); n > 0 {
		after = s.Events[n-1].Seq
	}
	events := s.Events[:len(s.Events):len(s.Events)] // Appending must not change earlier snapshots.
	explained := false
	_, err := api.Call(ctx, daemon, api.EventsRequest{After: after, Each: func(e *state.Event, _ bool) error {
		events = append(events, e)
		explained = explained || slices.Contains([]state.Kind{state.EventStarted, state.EventReturned, state.EventStopped}, e.Kind)
		return nil
	}})
	s.Events = events[max(0, len(events)-maxEvents):]
	if err == nil && explained && after != 0 {
		// A node that stops or returns adds the cause of its failure to earlier events, so read them all again.
		s.Events = nil
		return s.readEvents(ctx, daemon)
	}
	return err
}
