package admin

import (
	"errors"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/member"
	"vipd/cluster/state"
)

// Events are told from where somebody left off, and until the member's life ends.
func TestEventsGoOn(t *testing.T) {
	raft := clustertest.RaftOfOne(t)
	m := &member.Member{Raft: raft}
	apply := func(cmd state.Command) {
		result, err := raft.Propose(t.Context(), cmd)
		clustertest.Check(t, errors.Join(err, result.Err))
	}
	told := make(chan *state.Event, 100)
	ended := make(chan error, 1)
	tell := func(e *state.Event, missed bool) error {
		if missed {
			t.Error("something is missed")
		}
		told <- e
		return nil
	}
	from := api.EventsRequest{Follow: true, Group: "web", After: clustertest.Last(raft.View(), 0).Seq, Each: tell}
	go func() {
		_, err := handler{Member: m}.Events(t.Context(), from, nil)
		ended <- err
	}()
	apply(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	apply(clustertest.Give(raft.View(), "a", "web"))
	apply(state.Command{Drain: &state.Drain{Node: "a", On: true}})
	e := clustertest.Await(t, "the event", told)
	clustertest.Diff(t, "event", state.EventHolder, e.Kind)
	var past []*state.Event
	remember := func(e *state.Event, _ bool) error {
		past = append(past, e)
		return nil
	}
	result, err := handler{Member: m}.Events(t.Context(), api.EventsRequest{After: e.Seq, Each: remember}, nil)
	if err != nil || len(past) != 1 || past[0].Kind != state.EventDrained || result.Last != past[0].Seq {
		t.Fatalf("after it come %v, %v, %v", past, result, err)
	}
	raft.Commits().End(member.ErrEnded)
	if err := clustertest.Await(t, "the end", ended); !errors.Is(err, member.ErrEnded) {
		t.Fatalf("ended with %v", err)
	}
	clustertest.Diff(t, "more events of web", 0, len(told))
}
