package admin

import (
	"cmp"
	"context"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Events sends the matching events of the history. It reads the local state, so it works without a quorum.
func (h handler) Events(ctx context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
	return sendEvents(ctx, h.Replica, r)
}

func sendEvents(ctx context.Context, replica consensus.Replica, r api.EventsRequest) (api.EventsResult, error) {
	last := r.After
	missed := false
	// sendAll sends the new events. It stops before the first one that mustWait selects, and returns that one.
	sendAll := func(mustWait func(*state.Event) bool) (*state.Event, error) {
		events, dropped := replica.View().EventsAfter(last)
		missed = missed || (dropped && last > 0)
		for _, e := range events {
			if r.Wants(e) && mustWait(e) {
				return e, nil
			}
			last = e.Seq
			if !r.Wants(e) {
				continue
			}
			if err := r.Each(withReasonText(e), missed); err != nil {
				return nil, err
			}
			missed = false
		}
		return nil, nil
	}
	// With Follow, a client gets each event only once, so a move is held back until its downtime is known.
	var overdue uint64 // the newest event that is sent even if it is incomplete
	mustWait := func(e *state.Event) bool { return r.Follow && e.Seq > overdue && isIncomplete(e) }
	err := loop.Await(ctx, func() (bool, error) {
		for {
			move, err := sendAll(mustWait)
			if move == nil {
				return !r.Follow, err
			}
			history := replica.View().History
			if !awaitCompletion(ctx, replica, move) {
				overdue = history[len(history)-1].Seq
			}
		}
	}, replica.Commits().Later())
	if ctx.Err() != nil {
		err = nil // A client ends a followed request by disconnecting.
	}
	return api.EventsResult{Last: last}, err
}

// completionTimeout is how long a move is held back while its downtime is unknown.
const completionTimeout = 2 * time.Second

// isIncomplete reports whether e is a recent move whose downtime has not been recorded yet.
func isIncomplete(e *state.Event) bool {
	return e.Kind == state.EventHolder && e.From != "" && e.ServedAt.IsZero() && time.Since(e.At) < completionTimeout
}

// awaitCompletion waits until a move has been completed, or merged into a later one. It returns false after a timeout.
func awaitCompletion(ctx context.Context, replica consensus.Replica, move *state.Event) bool {
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	completed := func() (bool, error) {
		events, _ := replica.View().EventsAfter(move.Seq - 1)
		return len(events) == 0 || events[0].Seq != move.Seq || !events[0].ServedAt.IsZero(), nil
	}
	return loop.Await(ctx, completed, replica.Commits().Later()) == nil
}

// withReasonText returns a copy of an event whose Reason is set, from its structured reason if necessary.
func withReasonText(e *state.Event) *state.Event {
	described := *e
	described.Reason = cmp.Or(e.Reason, e.Why.String())
	return &described
}
