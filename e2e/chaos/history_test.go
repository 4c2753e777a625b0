package main

import (
	"testing"
	"time"
)

// The checker accepts exactly the histories that satisfy the guarantees.
func TestHistory(t *testing.T) {
	w := func(value int, call, ret time.Duration) Op {
		return Op{Kind: Write, Value: value, Call: call, Return: ret}
	}
	lost := func(value int, call, ret time.Duration) Op {
		return Op{Kind: Write, Value: value, Call: call, Return: ret, Error: "timeout"}
	}
	r := func(value int, call, ret time.Duration) Op {
		return Op{Kind: Read, Value: value, Call: call, Return: ret}
	}
	g := func(value int, call, ret time.Duration) Op {
		return Op{Kind: LocalRead, Value: value, Call: call, Return: ret}
	}
	for _, tt := range []struct {
		name                    string
		history                 history
		linearizable, monotonic bool
	}{
		{"nothing", nil, true, true},
		{"written and read", history{w(1, 0, 2), r(1, 3, 4)}, true, true},
		{"read before the write returns", history{w(1, 0, 9), r(1, 3, 4), r(1, 5, 6)}, true, true},
		{"stale read", history{w(1, 0, 2), w(2, 3, 4), r(1, 5, 6)}, false, true},
		{"an acknowledged write is lost", history{w(1, 0, 2), r(0, 3, 4)}, false, true},
		{"value never written", history{w(1, 0, 2), r(unknownValue, 3, 4)}, false, true},
		{"unknown outcome, never seen", history{lost(1, 0, 2), r(0, 3, 4), w(2, 5, 6), r(2, 7, 8)}, true, true},
		{"unknown outcome, seen late", history{lost(1, 0, 2), r(0, 3, 4), r(1, 5, 6)}, true, true},
		{"unknown outcome, after another", history{lost(1, 0, 2), w(2, 3, 4), r(2, 5, 6), r(1, 7, 8)}, true, true},
		{
			"unknown outcome, twice after it was seen",
			history{lost(1, 0, 2), r(1, 3, 4), w(2, 5, 6), r(2, 7, 8), r(1, 9, 10)}, true, true,
		},
		{"applied twice while in flight", history{w(1, 0, 20), r(1, 1, 2), w(2, 3, 4), r(2, 5, 6), r(1, 7, 8)}, true, true},
		{
			"applied again after it returned",
			history{w(1, 0, 3), r(1, 1, 2), w(2, 4, 5), r(2, 6, 7), r(1, 8, 9)}, false, false,
		},
		{
			"stale local read", history{
				w(1, 0, 1), w(2, 3, 4), r(2, 5, 6), {Kind: LocalRead, Process: 7, Value: 1, Call: 8, Return: 9},
			}, true, true,
		},
		{"local read regresses", history{w(1, 0, 1), w(2, 3, 4), g(1, 5, 6), g(2, 7, 8), g(1, 9, 10)}, true, false},
		{
			"node rejoined", history{
				w(1, 0, 1), w(2, 3, 4), g(1, 5, 6), g(2, 7, 8),
				{Kind: LocalRead, Membership: 1, Value: 1, Call: 9, Return: 10},
			}, true, true,
		},
		{"concurrent local reads", history{w(1, 0, 1), w(2, 3, 4), g(1, 5, 6), g(2, 7, 9), g(1, 8, 10)}, true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := tt.history.check(time.Minute)
			if got[0].OK != tt.linearizable {
				t.Errorf("linearizable = %v, want %v: %s", got[0].OK, tt.linearizable, got[0].Text)
			}
			if got[1].OK != tt.monotonic {
				t.Errorf("monotonic = %v, want %v: %s", got[1].OK, tt.monotonic, got[1].Text)
			}
		})
	}
}
