package world

import (
	"os"
	"strings"
	"testing"
)

// judge plays a scenario and fails the test if the scenario fails.
//
// A seed fixes the faults and the network's delays, but not Go's scheduler, so each run tries another interleaving.
// That makes every scenario a small random search, which now and then finds a rare delay or an inexact status. A
// regression test must not fail for a reason that is unrelated to the change under test, so judge plays a failed
// scenario again. If the failure does not repeat, it is only logged.
//
// There is no second run after a safety violation, in the long tests, or with WORLD_STRICT=1. `make test-long` sets
// that variable, and so searches all scenarios for rare failures.
func judge(t *testing.T, play func() *World) {
	t.Helper()
	long := strings.HasPrefix(t.Name(), "TestLong")
	if long && testing.Short() {
		t.Skip("slow; skipped with -short")
	}
	w := play()
	strict := long || os.Getenv("WORLD_STRICT") != ""
	if len(w.failures) > 0 && !w.unsafe && !strict {
		t.Logf("playing again to see whether this failure repeats: %s\n%s", strings.Join(w.failures, "\n"), w.journal)
		w = play()
	}
	w.report(t)
}
