package admin

import (
	"cmp"
	"context"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// completionTimeout is how long a follower of the history waits for a move to be completed with its downtime.
const completionTimeout = 2 * time.Second

// Events reads the history from this node's replica, so it works without a quorum.
func (m handler) Events(ctx context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
	seen, skipped := r.After, false
	var waitedFor uint64 // the newest event that is sent even if it is incomplete
	err := loop.Await(ctx, func() (bool, error) {
		for {
			events, missed := m.View().EventsAfter(seen)
			skipped = skipped || missed && seen > 0
			incomplete := len(events)
			for i, e := range events {
				if r.Follow && e.Seq > waitedFor && r.Wants(e) && isIncomplete(e) {
					incomplete = i
					break
				}
				seen = e.Seq
				if !r.Wants(e) {
					continue
				}
				if err := r.Each(worded(e), skipped); err != nil {
					return false, err
				}
				skipped = false
			}
			if incomplete == len(events) {
				return !r.Follow, nil
			}
			if !m.awaitCompletion(ctx, events[incomplete]) {
				waitedFor = events[len(events)-1].Seq
			}
		}
	}, m.Raft.Commits().Later())
	if ctx.Err() != nil {
		err = nil
	}
	return api.EventsResult{Last: seen}, err
}

// isIncomplete reports whether e is a recent move whose downtime has not been recorded yet.
func isIncomplete(e *state.Event) bool {
	return e.Kind == state.EventHolder && e.From != "" && e.ServedAt.IsZero() && time.Since(e.At) < completionTimeout
}

// awaitCompletion waits until a move has been completed, or merged into a later one. It returns false after a timeout.
func (m handler) awaitCompletion(ctx context.Context, move *state.Event) bool {
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	completed := func() (bool, error) {
		events, _ := m.View().EventsAfter(move.Seq - 1)
		return len(events) == 0 || events[0].Seq != move.Seq || !events[0].ServedAt.IsZero(), nil
	}
	return loop.Await(ctx, completed, m.Raft.Commits().Later()) == nil
}

// worded returns an event with its reason in words.
func worded(e *state.Event) *state.Event {
	told := *e
	told.Reason = cmp.Or(e.Reason, e.Why.String())
	return &told
}
