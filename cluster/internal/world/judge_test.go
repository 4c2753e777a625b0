package world

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/state"
)

// Users are promised what the judge demands.
func TestTableIsDocumented(t *testing.T) {
	design, err := os.ReadFile("../../../docs/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	defaults := terms{lease: state.LAN.Lease, probe: 2 * time.Second}
	specification := everydaySetups[0].specification()
	defaults.include(&specification.Groups[0], map[string]*state.Check{localCheck: &specification.Checks[0]})
	for r, downtime := range downtimes(defaults) {
		_, line, _ := strings.Cut(string(design), fmt.Sprintf("\n| %s |", r))
		line, _, _ = strings.Cut(line, "\n")
		if !strings.HasSuffix(line, fmt.Sprintf("| %v |", downtime)) {
			t.Errorf("docs/guarantees.md says %q about %q, want %v", line, r, downtime)
		}
	}
}

// A holder that clients lose for an instant has no excuse, even while a standby is down.
func TestJudgeNoticesAShortOutage(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		holder := w.Holder("g1")
		w.Hosts(holder)[0].PowerOff()
		w.Sleep(time.Second)
		if found := w.judgeTotals([]row{failover}); len(found) > 0 {
			w.Fail("the judge complains too early: %q", found)
		}
		w.fault(func() { w.network.neighbors[addressOf(0)] = nil }, "the clients forget the holder")
		w.Sleep(time.Millisecond)
		w.fault(func() { w.network.neighbors[addressOf(0)] = holder }, "the clients find the holder")
		if found := w.judgeTotals([]row{failover}); len(found) != 1 {
			w.Fail("the complaints are %q, want one", found)
		}
	})
}
