package main

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// For a history that is not linearizable, the report shows the moment and the commands around it, but no earlier ones.
func TestViolationIsLocated(t *testing.T) {
	at := func(seconds int) time.Duration { return time.Duration(seconds) * second }
	h := history{
		{Kind: Write, Value: 1, Node: "node1", Call: at(1), Return: at(2)},
		{Kind: Read, Value: 1, Node: "node2", Call: at(3), Return: at(4)},
		{Kind: Write, Value: 2, Node: "node1", Call: at(50), Return: at(51)},
		{Kind: Read, Value: 1, Node: "node3", Call: at(52), Return: at(53)},
		{Kind: Write, Value: 3, Node: "node3", Call: at(60), Return: at(61)},
	}
	found := h.check(time.Minute)[0].Findings
	if len(found) != 1 || found[0].At != at(53) {
		t.Fatalf("found %+v", found)
	}
	for _, want := range []string{
		"write of 2 at node1 from 50.000 to 51.000 s", "read of 1 at node3 from 52.000 to 53.000 s",
	} {
		if !strings.Contains(found[0].Text, want) {
			t.Errorf("%q is missing in %q", want, found[0].Text)
		}
	}
	if strings.Contains(found[0].Text, "node2") || strings.Contains(found[0].Text, "of 3") {
		t.Errorf("the finding includes unrelated commands: %q", found[0].Text)
	}
}

// The report names the faults that were active at each finding, their targets, and the downtime per kind of fault.
func TestFindingsAreExplained(t *testing.T) {
	r := &Report{
		Began: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Faults: []Injection{
			{
				Fault: Fault{Kind: "kill -9 of the leader", Target: leaderTarget},
				Text:  "leader: kill -9 of the leader", On: "node3", Injected: second, Repaired: 4 * second,
			},
			{
				Fault: Fault{Kind: "drain", Target: "node1"},
				Text:  "node1: drain", On: "node1", Injected: 3 * second, Repaired: 9 * second, Error: "no quorum",
			},
			{
				Fault: Fault{Kind: "cable cut", Target: "node2"},
				Text:  "node2: cable cut", On: "node2", Injected: 20 * second, Repaired: 21 * second,
			},
		},
		Verdicts: []Verdict{{Findings: []Finding{{At: 30 * second}}}, {Findings: []Finding{{At: 4500 * ms}}}},
		Addresses: []Address{
			{Address: web4, Outages: []Span{{From: 2 * second, To: 2500 * ms}, {From: 10 * second, To: 19 * second}}},
			{Address: roaming4, Outages: []Span{{From: 20 * second, To: 25 * second}}},
		},
	}
	if found := r.Findings(); len(found) != 2 || found[0].At != 4500*ms {
		t.Errorf("findings %+v", found)
	}
	for at, want := range map[time.Duration]string{
		4500 * ms:   "node3: kill -9 of the leader (1.0 to 4.0 s); node1: drain, not injected (3.0 to 9.0 s)",
		15 * second: "no fault",
	} {
		if diff := cmp.Diff(want, r.During(at)); diff != "" {
			t.Errorf("active faults at %v (-want +got)\n%s", at, diff)
		}
	}
	if got := r.Clock(1500 * ms); got != "03:04:06.500" {
		t.Errorf("Clock = %s, want 03:04:06.500", got)
	}
	costs := r.Costs()
	for i := range costs {
		costs[i].Worst = Injection{}
	}
	want := []Cost{
		{Kind: "kill -9 of the leader", Faults: 1, WithOutage: 1, Median: 500 * ms, Longest: 500 * ms},
		{Kind: "cable cut", Faults: 1},
	}
	if diff := cmp.Diff(want, costs); diff != "" {
		t.Errorf("costs (-want +got)\n%s", diff)
	}
	if long := r.Longest(); len(long) != 2 || long[0].Duration() != 9*second {
		t.Errorf("longest %+v", long)
	}
}

// A daemon that exits repeatedly with the same message produces one finding.
func TestExitsAreMerged(t *testing.T) {
	got := mergeExits([]unexpectedExit{
		{"node1", second, "full"}, {"node2", second, "full"}, {"node1", 2 * second, "full"}, {"node1", 3 * second, "panic"},
	})
	want := []unexpectedExit{{"node1", second, "full (2 times)"}, {"node2", second, "full"}, {"node1", 3 * second, "panic"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
