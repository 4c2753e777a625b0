package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// history returns all events according to a node.
func (s *scenario) history(n *harness.Node) []state.Event {
	s.Helper()
	var list []state.Event
	_, err := api.Call(s.Wait(), n.Client, api.EventsRequest{Each: func(e *state.Event, _ bool) error {
		list = append(list, *e)
		return nil
	}})
	s.Must(err)
	return list
}

// findEvent returns the index of an event of a kind, for a group or for a node, or -1 if there is none.
func findEvent(list []state.Event, kind state.Kind, group string, n *harness.Node) int {
	return slices.IndexFunc(list, func(e state.Event) bool { return e.Kind == kind && e.Group == group && e.Node == n.Name })
}

var errSeen = errors.New("seen")

// awaitServedEvent follows n's events until one shows that another node serves the group in place of last.
func awaitServedEvent(
	ctx context.Context, n *harness.Node, group string, last *harness.Node,
) (served state.Event, err error) {
	_, err = api.Call(ctx, n.Client, api.EventsRequest{Follow: true, Group: group, Each: func(e *state.Event, _ bool) error {
		if !e.ServedAt.IsZero() && e.From == last.Name {
			served = *e
			return errSeen
		}
		return nil
	}})
	if errors.Is(err, errSeen) {
		return served, nil
	}
	return served, fmt.Errorf("no event shows a new node serving %s: %w", group, err)
}

// withoutFailureCauses clears the causes of node failures. Only the failed node knows the cause, and adds it when it returns.
func withoutFailureCauses(list []state.Event) []state.Event {
	for i, e := range list {
		if e.Why.Cause.IsNodeFailure() {
			list[i].Reason = ""
			list[i].Why = state.Reason{}
		}
	}
	return list
}

// Every node has the same history, even after all nodes were killed. After its restart, the failed holder adds the
// cause of the failover.
func TestHistory(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	s.drain(s.Except(n)[0], true)
	s.drain(s.Except(n)[0], false)
	w := s.watch(web4)
	w.awaitHeld("web", n, web4)
	at := time.Now()
	s.Must(n.Kill())
	next := w.awaitTakeover("web", n, web4)
	downtime := w.checkDowntime(web4, at, failoverLimit)
	survivors := s.Except(n)
	served, err := awaitServedEvent(s.Wait(), survivors[0], "web", n)
	s.Must(err)
	if served.Node != next.Name || served.Generation != s.generation("web") {
		t.Errorf("event = %+v, want node %s and generation %d", served, next, s.generation("web"))
	}
	// The event contains the longest possible interruption, measured from the last message of the old holder.
	if served.Duration < downtime-plannedLimit || served.Duration > downtime+failoverLimit {
		t.Errorf("the event reports a downtime of %v, but the client saw %v", served.Duration, downtime)
	}
	t.Logf("reported downtime: %v", served.Duration)
	// A dead daemon hands over at once, but counts as failed only when its lease has ended.
	var events []state.Event
	s.Await("the history has the failure", func(context.Context) error {
		if events = s.history(survivors[0]); findEvent(events, state.EventLost, "", n) < 0 {
			return fmt.Errorf("it has %+v", events)
		}
		return nil
	})
	assigned := findEvent(events, state.EventHolder, "web", next)
	if assigned < 0 || events[assigned].ServedAt.IsZero() || events[assigned].From != n.Name {
		t.Errorf("the history lacks the failover: %+v", events)
	}
	i := findEvent(events, state.EventDrained, "", survivors[0])
	if i < 0 || events[i].By == nil || events[i].By.User != "root" || events[i].By.UID != 0 {
		t.Errorf("the history lacks a drain by root: %+v", events)
	}
	s.Await("both survivors have the same history", func(context.Context) error {
		if diff := cmp.Diff(s.history(survivors[0]), s.history(survivors[1])); diff != "" {
			return errors.New(diff)
		}
		return nil
	})
	for _, other := range survivors {
		s.Must(other.Kill())
	}
	for _, node := range s.Nodes {
		s.Must(node.Start(s.Wait()))
	}
	s.awaitHealthy()
	for _, node := range s.Nodes {
		s.Await(node.Name+" has kept the history", func(context.Context) error {
			now := s.history(node)
			if i := findEvent(now, state.EventHolder, "web", next); now[i].Why.Cause != state.DaemonKilled {
				return fmt.Errorf("%s got the group because of %q", next.Name, now[i].Reason)
			}
			if diff := cmp.Diff(withoutFailureCauses(events),
				withoutFailureCauses(now[:min(len(events), len(now))])); diff != "" {
				return errors.New(diff)
			}
			return nil
		})
	}
}
