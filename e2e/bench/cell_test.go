package main

import (
	"testing"
	"time"
)

// A cell must not hide an outcome that occurred in only some of its runs.
func TestSummaryOfMixedRuns(t *testing.T) {
	const ms = time.Millisecond
	tests := []struct {
		runs  cell
		fault fault
		want  string
	}{
		{nil, cableCut, "n/a"},
		{cell{{Downtime: 900 * ms}, {Downtime: 100 * ms}, {Downtime: 200 * ms}}, cableCut, "200 ms"},
		{cell{{Downtime: 100 * ms}, {Downtime: 9000 * ms, EndedDown: true}}, cableCut, "100 ms, **down** (1/2)"},
		{cell{{}, {TwoHolders: 40 * ms}, {EndedSplit: true}}, cableCut,
			"0, **split brain** (1/3), **two holders** for 40 ms (1/3)"},
		{cell{{}, {}, {Downtime: 300 * ms, Moved: true}}, fault{transient: true}, "0, worst 300 ms, moved (1/3)"},
		{cell{{Moved: true}, {}}, plannedMove, "0, not moved (1/2)"},
	}
	for _, test := range tests {
		if got := test.runs.summary(test.fault); got != test.want {
			t.Errorf("summary of %+v = %q, want %q", test.runs, got, test.want)
		}
	}
}

// A run in which the VIP stayed down has no failover time.
func TestMedianLeavesOutRunsThatStayedDown(t *testing.T) {
	down := trial{Downtime: 3 * time.Second, EndedDown: true}
	mixed := cell{{Downtime: 2 * time.Second}, {Downtime: time.Second}, down}
	if got, want := mixed.medianAndRange(), "1.5 s (1.0 s to 2.0 s), **down** (1/3)"; got != want {
		t.Errorf("median and range = %q, want %q", got, want)
	}
	if got, want := (cell{down}).median(), "**down**"; got != want {
		t.Errorf("median = %q, want %q", got, want)
	}
}

func TestConnections(t *testing.T) {
	runs := cell{{Connection: hung}, {Connection: reset, ToldAfter: time.Second}, {Connection: hung}}
	if got, want := runs.connections(), "reset after 1.0 s (1/3), hangs (2/3)"; got != want {
		t.Errorf("connections = %q, want %q", got, want)
	}
}
