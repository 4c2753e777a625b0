package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var testCast = Cast{
	Nodes:   []string{"node1", "node2", "node3", "node4", "node5"},
	Peers:   []string{"legacy1", "legacy2"},
	Groups:  []string{"web", "db"},
	Upgrade: true,
}

// The schedule depends on the seed and on nothing else.
func TestPlanIsDeterministic(t *testing.T) {
	if diff := cmp.Diff(Plan(7, testCast, time.Minute), Plan(7, testCast, time.Minute)); diff != "" {
		t.Errorf("one seed yields different schedules:\n%s", diff)
	}
	if cmp.Equal(Plan(7, testCast, time.Minute), Plan(8, testCast, time.Minute)) {
		t.Error("seeds 7 and 8 yield the same schedule")
	}
}

// Each fault ends within the run, has a target of the right type, and does not overlap with another on the same part.
func TestPlanIsSound(t *testing.T) {
	const length = 2 * time.Minute
	for seed := range uint64(50) {
		faults := Plan(seed, testCast, length)
		if len(faults) < 30 {
			t.Errorf("seed %d: only %d faults", seed, len(faults))
		}
		for i, f := range faults {
			k := kindNamed(f.Kind)
			if f.At <= 0 || f.Until > length || f.Until-f.At < k.minDuration {
				t.Errorf("seed %d: %s from %v to %v", seed, f, f.At, f.Until)
			}
			hasTarget := k.aims == atNode || k.aims == atPeer || k.aims == atLeader || k.aims == atNext
			if (k.aims == atSides) != (len(f.Sides) > 0) || hasTarget != (f.Target != "") {
				t.Errorf("seed %d: %s is for %q and %q", seed, f, f.Target, f.Sides)
			}
			for _, other := range faults[:i] {
				same := f.Target == other.Target || f.Target == leaderTarget || other.Target == leaderTarget
				if same && kindNamed(other.Kind).part == k.part && f.At < other.Until {
					t.Errorf("seed %d: %s at %v while %s lasts until %v", seed, f, f.At, other, other.Until)
				}
			}
		}
	}
}

// The schedule keeps quorum most of the time, but not always, and it uses every kind of fault.
func TestPlanMostlyKeepsQuorum(t *testing.T) {
	seen := map[string]bool{}
	var with, without int
	for seed := range uint64(20) {
		faults := Plan(seed, testCast, 5*time.Minute)
		for at := time.Duration(0); at < 5*time.Minute; at += 100 * ms {
			var now []Fault
			for _, f := range faults {
				seen[f.Kind] = true
				if f.At <= at && at < f.Until {
					now = append(now, f)
				}
			}
			if testCast.largestHealthySet(now) > len(testCast.Nodes)/2 {
				with++
			} else {
				without++
			}
		}
	}
	if share := float64(without) / float64(with+without); share < 0.02 || share > 0.3 {
		t.Errorf("no quorum for %.0f %% of the time", 100*share)
	}
	t.Logf("no quorum in %d of %d samples", without, with+without)
	for _, k := range kinds {
		if !seen[k.name] {
			t.Errorf("%s is never scheduled", k.name)
		}
	}
}

// Every kind of fault can be injected and repaired.
func TestEveryKindHasAnExecutor(t *testing.T) {
	for _, k := range kinds {
		if e := executors[k.name]; e.inject == nil || e.repair == nil {
			t.Errorf("%s cannot be injected or repaired", k.name)
		}
	}
	for name := range executors {
		kindNamed(name)
	}
}
