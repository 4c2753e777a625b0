package member

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// metricsOfGroups returns what a node of three knows of n groups, of which it has the first.
func metricsOfGroups(n int) NodeMetrics {
	of := NodeMetrics{Status: api.Status{Node: "a", Version: "1", Cluster: "c", Quorum: true}, Active: map[string]uint64{"g0": 1}}
	for _, name := range []string{"a", "b", "c"} {
		of.Status.Nodes = append(of.Status.Nodes, api.NodeStatus{Name: name, Role: "voter", State: "alive"})
	}
	for i := range n {
		g := api.GroupStatus{Name: fmt.Sprint("g", i), Holder: "a", Since: time.Unix(1_700_000_000, 0)}
		for _, name := range []string{"a", "b", "c"} {
			g.Nodes = append(g.Nodes, api.Candidate{Node: name, Eligible: name != "c"})
		}
		of.Status.Groups = append(of.Status.Groups, g)
	}
	return of
}

func TestText(t *testing.T) {
	text, err := NewCounters().Text(metricsOfGroups(2))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`vipd_group_active{group="g0"} 1`, `vipd_group_active{group="g1"} 0`, `vipd_group_holder{group="g1",node="a"} 1`,
		`vipd_group_eligible_nodes{group="g0"} 2`, `vipd_voters_spare 1`, `vipd_members{state="alive"} 3`, `vipd_lease_held 1`,
	} {
		if !strings.Contains(string(text), want+"\n") {
			t.Errorf("%s is missing", want)
		}
	}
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
	text, err := c.Text(NodeMetrics{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(string(text)) {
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
	text, err := c.Text(NodeMetrics{})
	if want := `vipd_group_interruption_seconds_count{cause="preempt"} 1`; err != nil || !strings.Contains(string(text), want) {
		t.Errorf("%s is missing: %v", want, err)
	}
}

func BenchmarkText(b *testing.B) {
	c, n := NewCounters(), metricsOfGroups(250)
	for b.Loop() {
		if _, err := c.Text(n); err != nil {
			b.Fatal(err)
		}
	}
}
