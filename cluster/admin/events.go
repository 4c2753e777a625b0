package admin

import (
	"context"

	"cmp"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Events follows this node's view, so it works without a majority, and costs nothing while nothing is committed.
func (m handler) Events(ctx context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
	seen, skipped := r.After, false
	err := loop.Await(ctx, func() (bool, error) {
		events, missed := m.View().EventsAfter(seen)
		skipped = skipped || missed && seen > 0
		for _, e := range events {
			seen = e.Seq
			if !r.Wants(e) {
				continue
			}
			if err := r.Each(worded(e), skipped); err != nil {
				return false, err
			}
			skipped = false
		}
		return !r.Follow, nil
	}, m.Raft.Commits().Later())
	if ctx.Err() != nil {
		err = nil
	}
	return api.EventsResult{Last: seen}, err
}

// worded returns an event with its reason in words.
func worded(e *state.Event) *state.Event {
	told := *e
	told.Reason = cmp.Or(e.Reason, e.Why.String())
	return &told
}
