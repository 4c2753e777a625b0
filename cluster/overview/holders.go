package overview

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// GroupHistory is the history of one group.
type GroupHistory struct {
	Name          string
	Holdings      []Holding      // oldest first
	Interruptions []Interruption // oldest first
}

// Holding is a period in which a node served a group.
type Holding struct {
	Node     string
	From, To time.Time
	Event    *state.Event // the move to the node; nil if that predates the history
}

// Interruption is a period in which a group may have been down.
type Interruption struct {
	From, To time.Time
	Event    *state.Event // the event that ended the outage, or that began it if it lasts
}

// Duration returns an upper bound on the downtime.
func (i Interruption) Duration() time.Duration { return i.To.Sub(i.From) }

// Lasts reports whether the group is still down.
func (i Interruption) Lasts() bool { return i.Event.ServedSince().IsZero() }

// GroupHistories derives from the cluster's history, oldest first, who held each group from one time to another. The history
// says nothing of a group that has not moved since it begins.
func GroupHistories(now []api.GroupStatus, history []*state.Event, from, to time.Time) []GroupHistory {
	events := map[string][]*state.Event{}
	for _, e := range history {
		if e.Kind == state.EventHolder || e.Kind == state.EventActive {
			events[e.Group] = append(events[e.Group], e)
		}
	}
	groups := make([]GroupHistory, len(now))
	for i, status := range now {
		g := &groups[i]
		g.Name = status.Name
		first := Holding{Node: status.Assigned, From: from}
		if about := events[g.Name]; len(about) == 0 {
			if status.Since.After(from) {
				first.From = status.Since
			}
		} else if first.Node = about[0].From; about[0].Kind == state.EventActive {
			first.Node = about[0].Node // who got it before
		}
		g.follow(first, events[g.Name], to)
		g.Holdings = slices.DeleteFunc(g.Holdings, func(h Holding) bool { return !h.To.After(from) || !h.From.Before(to) })
		g.Interruptions = slices.DeleteFunc(g.Interruptions, func(i Interruption) bool { return !i.To.After(from) || !i.From.Before(to) })
	}
	return groups
}

// follow goes through a group's events. now describes the first holder, and has no Node if there was none.
func (g *GroupHistory) follow(now Holding, events []*state.Event, to time.Time) {
	end := func(at time.Time) {
		if now.Node != "" {
			now.To = at
			g.Holdings = append(g.Holdings, now)
		}
	}
	var released *state.Event // the event that left the group unassigned; nil while it is served
	served := true            // the current holder has served the group at least once
	for _, e := range events {
		if e.Kind == state.EventHolder {
			end(e.At)
			now, served = Holding{Node: e.Node, From: e.At, Event: e}, false
			if e.Node == "" {
				released = e
			}
		}
		servedAt := e.ServedSince()
		if servedAt.IsZero() {
			continue
		}
		if now.Node != e.Node {
			continue // another node has it by now
		}
		// The new holder serves the group. The previous one may have served it until downSince.
		downSince := servedAt.Add(-e.Duration)
		if released != nil && released.At.Before(downSince) {
			downSince = released.At
		}
		if served && e.Duration > 0 && now.From.Before(downSince) {
			end(downSince) // an outage without a move
		}
		released, now.From, served = nil, servedAt, true
		if last := len(g.Holdings) - 1; last >= 0 && (g.Holdings[last].To.After(downSince) || e.Duration > 0) {
			g.Holdings[last].To = downSince
		}
		if downSince.Before(servedAt) {
			g.Interruptions = append(g.Interruptions, Interruption{From: downSince, To: servedAt, Event: e})
		}
	}
	end(to)
	if released != nil {
		g.Interruptions = append(g.Interruptions, Interruption{From: released.At, To: to, Event: released})
	}
}

// palette has colours that colour-blind people can distinguish, too (after Okabe and Ito), and on which black text is legible. Red
// is reserved for interruptions.
var palette = []string{"#56b4e9", "#e69f00", "#009e73", "#cc79a7", "#f0e442", "#8d8d8d"}

// NodeKey identifies a node in a picture by a colour and a number. The number is for people who cannot distinguish the
// colours, and for colours that repeat.
type NodeKey struct{ Colour, Short string }

// NodeKeys returns the key of each node. It stays the same as long as the set of nodes does.
func NodeKeys(nodes []api.NodeStatus) map[string]NodeKey {
	sorted := make([]string, len(nodes))
	for i, n := range nodes {
		sorted[i] = n.Name
	}
	slices.Sort(sorted)
	keys := make(map[string]NodeKey, len(nodes))
	for i, name := range sorted {
		keys[name] = NodeKey{Colour: palette[i%len(palette)], Short: strconv.Itoa(i + 1)}
	}
	return keys
}

// Sizes of a group's row in pixels. The downtime is printed above the bars.
const (
	groupHeight = 34
	groupTop    = 13
)

// Noticeable is the downtime that a client is likely to notice. A planned move takes less.
const Noticeable = 50 * time.Millisecond

// Row returns the row of a group: who held it, by the node's key, red for outages, and thin marks at other moves.
// link returns the URL of an event, and may be nil.
func (g *GroupHistory) Row(keys map[string]NodeKey, link func(*state.Event) string) Row {
	row := Row{Name: g.Name, Height: groupHeight, Middle: (groupTop + groupHeight) / 2}
	add := func(e *state.Event, bar Bar) {
		bar.Top, bar.Height, bar.Title = groupTop, groupHeight-groupTop-2, g.Name+": "+bar.Title
		if e != nil && link != nil {
			bar.Link = link(e)
		}
		row.Bars = append(row.Bars, bar)
	}
	for _, h := range g.Holdings {
		add(h.Event, Bar{From: h.From, To: h.To, Class: "holder", Fill: keys[h.Node].Colour, Text: h.Node, Short: keys[h.Node].Short, Title: h.text()})
	}
	for _, i := range g.Interruptions {
		bar := Bar{From: i.From, To: i.To, Class: "move", Title: i.text()}
		if i.Lasts() || i.Duration() >= Noticeable {
			bar.Class, bar.Above = "silence", i.brief()
		}
		add(i.Event, bar)
	}
	return row
}

func (h Holding) text() string {
	if h.Event == nil {
		return fmt.Sprintf("%s held it already when the history begins", h.Node)
	}
	text := fmt.Sprintf("%s since %s: %s", h.Node, h.From.Local().Format("2 Jan 15:04:05"), h.Event.Reason)
	if h.Event.By != nil {
		text += " (" + h.Event.By.String() + ")"
	}
	return text
}

func (i Interruption) brief() string {
	if i.Lasts() {
		return "nobody since " + i.From.Local().Format("15:04")
	}
	return state.BriefDuration(i.Duration())
}

func (i Interruption) text() string {
	at := i.From.Local().Format("2 Jan 15:04:05.000")
	if i.Lasts() {
		return "nobody has answered since " + at
	}
	return fmt.Sprintf("nobody answered for at most %s from %s on", state.BriefDuration(i.Duration()), at)
}
