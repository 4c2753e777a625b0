package member

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"

	"vipd/cluster/state"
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

// What the history had when the daemon started is not counted; each later move is, by its cause.
func TestMoves(t *testing.T) {
	command := uint64(100_000)
	event := func(seq uint64, e state.Event) *state.Event {
		e.Seq = seq
		return &e
	}
	view := &state.State{History: []*state.Event{event(command, state.Event{Kind: state.EventHolder, Group: "web", From: "a", Node: "b"})}}
	c := NewCounters()
	c.countHistory(view)
	moved := state.Event{Kind: state.EventHolder, Group: "web", From: "a", Node: "b"}
	failed, checked, stopped, ordered := moved, moved, moved, moved
	failed.Fault, checked.Fault = true, true
	failed.Why.Cause, checked.Why.Cause, stopped.Why.Cause, ordered.Why.Cause = state.NodeFailed, state.NodeUnhealthy, state.NodeStopped, state.ByOperator
	view.History = append(view.History,
		event(2*command, failed),
		event(3*command, checked), event(4*command, stopped), event(5*command, ordered), event(6*command, moved),
		// Nobody was in line, and the leader found somebody later.
		event(7*command, state.Event{Kind: state.EventHolder, Group: "web", From: "a", Why: failed.Why}), event(8*command, failed))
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
	var want []string
	for _, moves := range []string{`cause="check",group="web"} 1`, `cause="command",group="web"} 1`, `cause="failure",group="web"} 2`, `cause="preempt",group="web"} 1`, `cause="stop",group="web"} 1`} {
		want = append(want, "vipd_group_moves_total{"+moves)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A holder says that it answers some time after it got the group, and Prometheus may ask in between.
func TestInterruptionAfterScrape(t *testing.T) {
	view := &state.State{History: []*state.Event{{Seq: 1, Kind: state.EventFounded}}}
	c := NewCounters()
	c.countHistory(view)
	view.History = append(view.History, &state.Event{Seq: 2, Kind: state.EventHolder, Group: "web", From: "a", Node: "b", Generation: 7})
	c.countHistory(view)
	view.History = append(view.History, &state.Event{Seq: 3, Kind: state.EventActive, Group: "web", Node: "b", Generation: 7, Duration: time.Second})
	c.countHistory(view)
	text, err := countersText(c)
	if want := `vipd_group_interruption_seconds_count{cause="preempt"} 1`; err != nil || !strings.Contains(text, want) {
		t.Errorf("%s is missing: %v", want, err)
	}
}
