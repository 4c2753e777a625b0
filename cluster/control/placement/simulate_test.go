package placement

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

func outcomes(list []Outcome) string {
	var lines []string
	for _, o := range list {
		lines = append(lines, fmt.Sprintf("%s %s>%s after %v: %s", o.Group, o.From, o.To, o.After, o.Reason))
	}
	return strings.Join(lines, "\n")
}

func TestSimulateWaitsForDelays(t *testing.T) {
	c := newCluster(2).
		group("a", "n1", priorities(90, 110), preemptDelay(10*time.Second)).
		group("b", "n1", priorities(90, 110)).
		group("c", "n2", priorities(90, 110), preemptDelay(time.Minute))
	const want = "a n1>n2 after 10s: priority 110 preempts priority 90 on n1\n" +
		"b n1>n2 after 0s: priority 110 preempts priority 90 on n1"
	if diff := cmp.Diff(want, outcomes(simulate(t, c))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A group that ends up where it started is not reported.
func TestSimulateReportsNetMoves(t *testing.T) {
	c := newCluster(2).group("a", "n1", together("s", 110, 90)).group("b", "n2", together("s", 110, 90))
	const want = "b n2>n1 after 0s: set s was split across several nodes"
	if diff := cmp.Diff(want, outcomes(simulate(t, c))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Simulate predicts what Decide will do, and does not modify its input.
func TestSimulateMatchesDecide(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		before := holdersIn(c.State)
		predicted := holdersIn(c.State)
		for _, o := range simulate(t, c) {
			if o.From != predicted[o.Group] || o.From == o.To {
				t.Fatalf("outcome %+v, but the holder is %s", o, predicted[o.Group])
			}
			predicted[o.Group] = o.To
		}
		if diff := cmp.Diff(before, holdersIn(c.State)); diff != "" {
			t.Fatalf("the state changed:\n%s", diff)
		}
		s := c.State
		for range 2*len(c.Groups) + 2 {
			if plan := Decide(s, c.health, 0, nil); len(plan.Moves) > 0 {
				s, _ = s.Apply(s.Index+1, state.Command{Assign: &state.Assign{Moves: plan.Moves}})
			}
		}
		if diff := cmp.Diff(holdersIn(s), predicted); diff != "" {
			t.Fatalf("holders (-actual +predicted):\n%s", diff)
		}
	})
}

func holdersIn(s *state.State) map[string]string {
	holders := map[string]string{}
	for name, a := range s.Assignments {
		holders[name] = a.Holder
	}
	return holders
}

func simulate(t interface{ Fatal(...any) }, c *cluster) []Outcome {
	o, err := Simulate(context.Background(), c.State, c.State, c.health)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestSimulateStopsWhenCancelled(t *testing.T) {
	c := newCluster(2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Simulate(ctx, c.State, c.State, c.health); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}
