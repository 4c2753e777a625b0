package admin

import (
	"errors"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestFollowedEventsResumeAndEndWithTheMember(t *testing.T) {
	raft := clustertest.RaftOfOne(t)
	apply := func(cmd state.Command) {
		result, err := raft.Propose(t.Context(), cmd)
		clustertest.Check(t, errors.Join(err, result.Err))
	}
	received := make(chan *state.Event, 100)
	ended := make(chan error, 1)
	receive := func(e *state.Event, missed bool) error {
		if missed {
			t.Error("events were missed")
		}
		received <- e
		return nil
	}
	from := api.EventsRequest{Follow: true, Group: "web", After: clustertest.Last(raft.View(), 0).Seq, Each: receive}
	go func() {
		_, err := sendEvents(t.Context(), raft, from)
		ended <- err
	}()
	apply(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	apply(clustertest.Give(raft.View(), "a", "web"))
	apply(state.Command{Drain: &state.Drain{Node: "a", On: true}})
	e := clustertest.Await(t, "the event", received)
	clustertest.Diff(t, "event", state.EventHolder, e.Kind)
	var past []*state.Event
	remember := func(e *state.Event, _ bool) error {
		past = append(past, e)
		return nil
	}
	result, err := sendEvents(t.Context(), raft, api.EventsRequest{After: e.Seq, Each: remember})
	if err != nil || len(past) != 1 || past[0].Kind != state.EventDrained || result.Last != past[0].Seq {
		t.Fatalf("later events: %v, result %v, error %v", past, result, err)
	}
	raft.Commits().End(core.ErrEnded)
	if err := clustertest.Await(t, "the end", ended); !errors.Is(err, core.ErrEnded) {
		t.Fatalf("ended with %v", err)
	}
	clustertest.Diff(t, "more events of web", 0, len(received))
}
