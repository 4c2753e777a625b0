package overview

import (
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

func nodes(names ...string) (list []api.NodeStatus) {
	for _, name := range names {
		list = append(list, api.NodeStatus{Name: name})
	}
	return list
}

// A picture names who held a group, if there is room, and how long nobody did. Names cannot break it.
func TestSVG(t *testing.T) {
	events := []*state.Event{holder(1000, "host1", "host2"), active(1010, "host2", 250), holder(1100, "host2", "host<"), active(1101, "host<", 1)}
	groups := GroupHistories([]api.GroupStatus{{Name: "web", Assigned: "host<"}}, events, noon, at(3000))
	chart := Chart{From: noon, To: at(3000), Width: 600, Rows: []Row{groups[0].Row(NodeKeys(nodes("host1", "host2", "host<")), func(*state.Event) string { return "e" })}}
	svg := chart.SVG()
	for _, want := range []string{">web<", ">host1</text>", ">2</text>", ">host&lt;</text>", ">250 ms</text>", `<a href="e">`, "nobody answered for at most 250 ms"} {
		if !strings.Contains(svg, want) {
			t.Errorf("the picture lacks %s", want)
		}
	}
	for _, no := range []string{"host<", ">host2</text>"} {
		if strings.Contains(svg, no) {
			t.Errorf("the picture has %s", no)
		}
	}
}
