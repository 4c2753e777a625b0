package admin

import (
	"cmp"
	"context"

	"vipd/cluster/api"
	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Events sends the matching events of the history. It reads the local state, so it works without a quorum.
func (m handler) Events(ctx context.Context, r api.EventsRequest, _ api.Progress) (api.EventsResult, error) {
	return sendEvents(ctx, m.Raft, r)
}

func sendEvents(ctx context.Context, replica consensus.Replica, r api.EventsRequest) (api.EventsResult, error) {
	last := r.After
	missed := false
	err := loop.Await(ctx, func() (bool, error) {
		events, dropped := replica.View().EventsAfter(last)
		missed = missed || (dropped && last > 0)
		for _, e := range events {
			last = e.Seq
			if !r.Wants(e) {
				continue
			}
			if err := r.Each(withReasonText(e), missed); err != nil {
				return false, err
			}
			missed = false
		}
		return !r.Follow, nil
	}, replica.Commits().Later())
	if ctx.Err() != nil {
		err = nil // A client ends a followed request by disconnecting.
	}
	return api.EventsResult{Last: last}, err
}

// withReasonText returns a copy of an event whose Reason is set, from its structured reason if necessary.
func withReasonText(e *state.Event) *state.Event {
	described := *e
	described.Reason = cmp.Or(e.Reason, e.Why.String())
	return &described
}
