package overview

import (
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// A bar shows its node's name if there is room, and its number otherwise. Markup in a name is escaped.
func TestSVG(t *testing.T) {
	events := []*state.Event{moved(1000, "host1", "host2", 1010, 250), moved(1100, "host2", "host<", 1101, 1)}
	history := GroupHistories([]api.GroupStatus{{Name: "web", Assigned: "host<"}}, events, noon, at(3000))[0]
	keys := NodeKeys([]api.NodeStatus{{Name: "host1"}, {Name: "host2"}, {Name: "host<"}})
	row := history.Row(keys, func(*state.Event) string { return "e" })
	chart := Chart{From: noon, To: at(3000), Width: 600, Rows: []Row{row}}

	names, timeline := chart.SplitSVG()
	svg := names + timeline
	for _, want := range []string{
		">web<", ">host1</text>", ">2</text>", ">host&lt;</text>", ">250 ms</text>", `<a href="e">`, "down for at most 250 ms",
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart lacks %s", want)
		}
	}
	for _, unwanted := range []string{"host<", ">host2</text>"} {
		if strings.Contains(svg, unwanted) {
			t.Errorf("the chart contains %s", unwanted)
		}
	}
}
