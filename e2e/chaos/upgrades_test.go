package main

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// Each node is upgraded once, in the first half of the run. No node is downgraded before its upgrade, and one is
// downgraded after all are upgraded. A run without upgrades has none of these faults.
func TestPlanUpgradesEachNodeOnce(t *testing.T) {
	for seed := range uint64(50) {
		var upgraded, back []string
		for _, f := range Plan(seed, testCast, 5*time.Minute) {
			switch f.Kind {
			case "upgrade":
				upgraded = append(upgraded, f.Target)
			case "downgrade":
				back = append(back, f.Target)
				if !slices.Contains(upgraded, f.Target) {
					t.Errorf("seed %d: %s is downgraded at %v, before its upgrade; upgraded: %q",
						seed, f.Target, f.At, upgraded)
				}
			default:
				continue
			}
			if f.Until > 150*time.Second {
				t.Errorf("seed %d: %s lasts until %v", seed, f, f.Until)
			}
			if len(back) == 2 && len(upgraded) != len(testCast.Nodes) {
				t.Errorf("seed %d: the second downgrade happens when only %q are upgraded", seed, upgraded)
			}
		}
		slices.Sort(upgraded)
		if !slices.Equal(upgraded, testCast.Nodes) || len(back) != 2 {
			t.Errorf("seed %d: upgraded %q and downgraded %q; want all and two", seed, upgraded, back)
		}
	}
	cast := testCast
	cast.Upgrade = false
	for _, f := range Plan(1, cast, time.Minute) {
		if kindNamed(f.Kind).aims == atNext {
			t.Errorf("a run without upgrades has the fault %s", f)
		}
	}
}

// An older vipd must either work or refuse with the known message. It must not work if it cannot read the log.
func TestOutcome(t *testing.T) {
	const tooOld = "vipd: this vipd is too old for its cluster: a command of version 13 has to be read\n"
	for _, tt := range []struct {
		name          string
		err           error
		ended, raised bool
		log           string
		want          string
		wrong         bool
	}{
		{name: "serves", want: "served"},
		{
			name: "serves with an unreadable log", raised: true,
			want: "served, although it cannot read the cluster's commands", wrong: true,
		},
		{
			name: "too old", err: errors.New("the daemon exited"), ended: true, log: tooOld,
			want: "refused: too old for its cluster",
		},
		{
			name: "crash", err: errors.New("the daemon exited"), ended: true, log: tooOld + "panic: nil map\n",
			want: "exited: panic: nil map", wrong: true,
		},
		{name: "cut off", err: errors.New("no lease"), raised: true, want: "undecided when the fault ended: no lease"},
	} {
		if text, wrong := outcome(tt.err, tt.ended, tt.raised, tt.log); text != tt.want || wrong != tt.wrong {
			t.Errorf("%s: %q, wrong %t; want %q, %t", tt.name, text, wrong, tt.want, tt.wrong)
		}
	}
}

// An exit is excused only if the daemon's last message names an old version or a full disk.
func TestExitsAreExcused(t *testing.T) {
	r := &Report{Faults: []Injection{
		{Fault: Fault{Kind: "downgrade"}, On: "node1", Injected: second, Repaired: 5 * second},
		{Fault: Fault{Kind: "full disk"}, On: "node3", Injected: second, Repaired: 5 * second},
	}}
	const full = "write to the data directory: no space left on device; make room"
	for _, tt := range []struct {
		e    unexpectedExit
		want bool
	}{
		{unexpectedExit{Node: "node1", At: 2 * second, LastLine: "this vipd is too old for its cluster: ..."}, true},
		{unexpectedExit{Node: "node1", At: 2 * second, LastLine: "panic"}, false},
		{unexpectedExit{Node: "node2", At: 2 * second, LastLine: "this vipd is too old for its cluster: ..."}, false},
		{unexpectedExit{Node: "node3", At: 13 * second, LastLine: full}, true}, // The handover took some time.
		{unexpectedExit{Node: "node3", At: 2 * second, LastLine: "panic"}, false},
		{unexpectedExit{Node: "node3", At: 60 * second, LastLine: full}, false},
		{unexpectedExit{Node: "node1", At: 9 * second, LastLine: "this vipd is too old for its cluster: ..."}, false},
	} {
		if got := r.excused(tt.e); got != tt.want {
			t.Errorf("%+v: excused %t, want %t", tt.e, got, tt.want)
		}
	}
}

// Violations become findings, and legitimate outcomes are counted.
func TestReleasesVerdict(t *testing.T) {
	r := &releases{raised: 8 * second, attempts: []attempt{
		{Node: "node1", Outcome: "served"}, {Node: "node2", Outcome: "served"},
		{Node: "node3", Outcome: "undecided when the fault ended: it was cut off"},
	}}
	want := "new commands allowed since 8.0 s; downgrades: 2 served; downgrades: 1 undecided"
	if v := r.verdict(nil, time.Minute); !v.OK || v.Text != want {
		t.Errorf("%+v, want %q", v, want)
	}
	if v := r.verdict(errors.New("node1 runs the older vipd"), time.Minute); v.OK {
		t.Errorf("verdict = %+v, want a violation", v)
	}
	r.attempts[0].Wrong = true
	if v := r.verdict(nil, time.Minute); v.OK {
		t.Errorf("verdict = %+v, want a violation", v)
	}
}
