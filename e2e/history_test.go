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
	"vipd/cluster/state"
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

// find returns the index of an event of a kind, for a group or for a node, or -1 if there is none.
func find(list []state.Event, kind state.Kind, group string, n *harness.Node) int {
	return slices.IndexFunc(list, func(e state.Event) bool { return e.Kind == kind && e.Group == group && e.Node == n.Name })
}

var errSeen = errors.New("seen")

// carriedAfter waits until a node other than last has a group's addresses, according to a node's events.
func carriedAfter(ctx context.Context, n *harness.Node, group string, last *harness.Node) (carried state.Event, err error) {
	_, err = api.Call(ctx, n.Client, api.EventsRequest{Follow: true, Group: group, Each: func(e *state.Event, _ bool) error {
		if !e.ServedAt.IsZero() && e.From == last.Name {
			carried = *e
			return errSeen
		}
		return nil
	}})
	if errors.Is(err, errSeen) {
		return carried, nil
	}
	return carried, fmt.Errorf("no node is told to carry %s: %w", group, err)
}

// withoutSilence leaves out why nodes fell silent. Only they know that, and they say so when they are back.
func withoutSilence(list []state.Event) []state.Event {
	for i, e := range list {
		if e.Why.Cause.IsNodeFailure() {
			list[i].Reason, list[i].Why = "", state.Reason{}
		}
	}
	return list
}

// Every node has the same history, even after all nodes were killed. Then the one that was killed first says so.
func TestHistory(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	s.drain(s.Except(n)[0], true)
	s.drain(s.Except(n)[0], false)
	w := s.watch(web4)
	w.held("web", n, web4)
	at := time.Now()
	s.Must(n.Kill())
	next := w.taken("web", n, web4)
	silent := w.shorter(web4, at, failoverLimit)
	survivors := s.Except(n)
	carried, err := carriedAfter(s.Wait(), survivors[0], "web", n)
	s.Must(err)
	if carried.Node != next.Name || carried.Generation != s.serial("web") {
		t.Errorf("carried by %+v; it is %s with serial %d", carried, next, s.serial("web"))
	}
	// The event contains the longest possible interruption, measured from the last message of the old holder.
	if carried.Duration < silent-20*time.Millisecond || carried.Duration > silent+failoverLimit {
		t.Errorf("it is said to have been silent for %v; it was for %v", carried.Duration, silent)
	}
	told := s.history(survivors[0])
	t.Logf("told as silent for %v", carried.Duration)
	lost, given := find(told, state.EventLost, "", n), find(told, state.EventHolder, "web", next)
	if lost < 0 || given < 0 || told[given].ServedAt.IsZero() || told[given].From != n.Name { // who takes over may say so before anybody misses the other one
		t.Errorf("the failover is told as %+v", told)
	}
	if i := find(told, state.EventDrained, "", survivors[0]); i < 0 || told[i].By == nil || told[i].By.User != "root" || told[i].By.UID != 0 {
		t.Errorf("the drain is told as %+v", told)
	}
	s.Await("both survivors tell the same", func(context.Context) error {
		if diff := cmp.Diff(s.history(survivors[0]), s.history(survivors[1])); diff != "" {
			return errors.New(diff)
		}
		return nil
	})
	for _, other := range survivors {
		s.Must(other.Kill())
	}
	for _, each := range s.Nodes {
		s.Must(each.Start(s.Wait()))
	}
	s.awaitHealthy()
	for _, each := range s.Nodes {
		s.Await(each.Name+" tells what was before", func(context.Context) error {
			now := s.history(each)
			if i := find(now, state.EventHolder, "web", next); now[i].Why.Cause != state.DaemonKilled {
				return fmt.Errorf("%s got the group because of %q", next.Name, now[i].Reason)
			}
			if diff := cmp.Diff(withoutSilence(told), withoutSilence(now[:min(len(told), len(now))])); diff != "" {
				return errors.New(diff)
			}
			return nil
		})
	}
}
