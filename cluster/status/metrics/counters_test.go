package metrics

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"vipd/cluster/core/state"
)

// countersText returns the counters in the Prometheus text format.
func countersText(c *Counters) (string, error) {
	families, err := c.Gather(nil)
	var text strings.Builder
	for _, family := range families {
		_, writeErr := expfmt.MetricFamilyToText(&text, family)
		err = errors.Join(err, writeErr)
	}
	return text.String(), err
}

// Moves from before the daemon's start are not counted. Each later move is counted once, under its cause.
func TestMovesAreCountedByCause(t *testing.T) {
	view := &state.State{}
	move := func(to string, cause state.Cause, fault bool) {
		e := &state.Event{Kind: state.EventHolder, Group: "web", From: "a", Node: to, Fault: fault}
		e.Seq = uint64(len(view.History)+1) * 100_000
		e.Why.Cause = cause
		view.History = append(view.History, e)
	}
	move("b", "", false)
	c := NewCounters()
	c.countHistory(view)

	move("b", state.NodeFailed, true)
	move("b", state.NodeUnhealthy, true)
	move("b", state.NodeStopped, false)
	move("b", state.ByOperator, false)
	move("b", "", false)
	// No node was next in line, and the leader found one later.
	move("", state.NodeFailed, false)
	move("b", state.NodeFailed, true)
	// A check failed on all nodes, and then recovered on one.
	move("", state.NodeUnhealthy, true)
	move("b", state.NodeUnhealthy, false)
	c.countHistory(view)
	c.countHistory(view)
	text, err := countersText(c)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "vipd_group_moves_total") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	want := []string{
		`vipd_group_moves_total{cause="check",group="web"} 2`,
		`vipd_group_moves_total{cause="command",group="web"} 1`,
		`vipd_group_moves_total{cause="failure",group="web"} 2`,
		`vipd_group_moves_total{cause="preempt",group="web"} 1`,
		`vipd_group_moves_total{cause="stop",group="web"} 1`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The downtime of a move is recorded some time after the move itself, and Prometheus may scrape in between.
func TestInterruptionAfterScrape(t *testing.T) {
	view := &state.State{History: []*state.Event{{Seq: 1, Kind: state.EventCreated}}}
	c := NewCounters()
	c.countHistory(view)
	view.History = append(view.History, &state.Event{
		Seq: 2, Kind: state.EventHolder, Group: "web", From: "a", Node: "b", Generation: 7,
	})
	c.countHistory(view)
	view.History = append(view.History, &state.Event{
		Seq: 3, Kind: state.EventActive, Group: "web", Node: "b", Generation: 7, Duration: time.Second,
	})
	c.countHistory(view)
	text, err := countersText(c)
	if want := `vipd_group_interruption_seconds_count{cause="preempt"} 1`; err != nil || !strings.Contains(text, want) {
		t.Errorf("%s is missing: %v", want, err)
	}
}

func TestSeriesOfDeletedGroupsAndChecksDisappear(t *testing.T) {
	c := NewCounters()
	durations := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "duration"}, []string{"check"})
	c.NewScope().MustRegister(durations)
	durations.WithLabelValues("old-check").Set(1)
	durations.WithLabelValues("kept-check").Set(1)
	for _, groups := range []map[string]*state.Group{{"old-group": {}, "kept-group": {}}, {"kept-group": {}}} {
		if _, err := c.Gather(&state.State{Groups: groups, Checks: map[string]*state.Check{"kept-check": {}}}); err != nil {
			t.Fatal(err)
		}
	}
	text, err := countersText(c)
	if err != nil || strings.Contains(text, "old-") || !strings.Contains(text, "kept-check") || !strings.Contains(text, "kept-group") {
		t.Errorf("%v, with the metrics:\n%s", err, text)
	}
}
