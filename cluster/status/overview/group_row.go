package overview

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// Noticeable is the downtime that a client is likely to notice. A planned move takes less.
const Noticeable = 50 * time.Millisecond

// Sizes of a group's row, in pixels. The space above the bars is for the downtime.
const (
	groupRowHeight = 34
	groupBarTop    = 13
)

// palette has colours from Okabe and Ito's set, which colour-blind people can tell apart. Black text is legible on all
// of them. Red is reserved for outages.
var palette = []string{"#56b4e9", "#e69f00", "#009e73", "#cc79a7", "#f0e442", "#8d8d8d"}

// NodeKey identifies a node in a chart. The number tells nodes apart when the colours repeat or cannot be seen.
type NodeKey struct{ Colour, Number string }

// NodeKeys returns the key of each node, by name. The keys change only when the set of nodes does.
func NodeKeys(nodes []api.NodeStatus) map[string]NodeKey {
	names := make([]string, len(nodes))
	for i, node := range nodes {
		names[i] = node.Name
	}
	slices.Sort(names)
	keys := make(map[string]NodeKey, len(nodes))
	for i, name := range names {
		keys[name] = NodeKey{Colour: palette[i%len(palette)], Number: strconv.Itoa(i + 1)}
	}
	return keys
}

// Row returns the group's row of a chart: a bar in the node's colour for each tenure, a red bar for each noticeable
// outage, and a thin mark for each shorter one. link returns the URL of an event, and may be nil.
func (g *GroupHistory) Row(keys map[string]NodeKey, link func(*state.Event) string) Row {
	row := Row{Name: g.Name, Height: groupRowHeight, Middle: (groupBarTop + groupRowHeight) / 2}
	add := func(bar Bar, e *state.Event) {
		bar.Top = groupBarTop
		bar.Height = groupRowHeight - groupBarTop - 2
		bar.Title = g.Name + ": " + bar.Title
		if e != nil && link != nil {
			bar.Link = link(e)
		}
		row.Bars = append(row.Bars, bar)
	}
	for _, tenure := range g.Tenures {
		add(tenureBar(tenure, keys[tenure.Node]), tenure.Event)
	}
	for _, outage := range g.Outages {
		add(outageBar(outage), outage.Event)
	}
	return row
}

func tenureBar(t Tenure, key NodeKey) Bar {
	bar := Bar{From: t.From, To: t.To, Class: "holder", Fill: key.Colour, Text: t.Node, Short: key.Number}
	if t.Event == nil {
		bar.Title = t.Node + " since before the start of the history"
		return bar
	}
	bar.Title = fmt.Sprintf("%s since %s: %s", t.Node, t.From.Local().Format("2 Jan 15:04:05"), t.Event.Reason)
	if t.Event.By != nil {
		bar.Title += " (" + t.Event.By.String() + ")"
	}
	return bar
}

func outageBar(o Outage) Bar {
	const layout = "2 Jan 15:04:05.000"
	bar := Bar{From: o.From, To: o.To, Class: "downtime"}
	switch duration := state.BriefDuration(o.Duration()); {
	case o.Ongoing:
		bar.Title = "down since " + o.From.Local().Format(layout)
		bar.Above = "down since " + o.From.Local().Format("15:04")
	case o.StartUnknown:
		bar.Title = "down for an unknown time, until " + o.To.Local().Format(layout)
		bar.Above = "unknown"
	default:
		bar.Title = fmt.Sprintf("down for at most %s, starting %s", duration, o.From.Local().Format(layout))
		if o.Duration() >= Noticeable {
			bar.Above = duration
		} else {
			bar.Class = "move"
		}
	}
	return bar
}
