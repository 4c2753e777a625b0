package web

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"vipd/cluster/overview"
	"vipd/cluster/state"
)

// moment is what the page of one event shows.
type moment struct {
	snapshot
	Event  *state.Event
	Move   *state.Event           // the assignment that the event belongs to, if it concerns a group
	Outage *overview.Interruption // the outage that includes the event; nil if there was none
	Around []*state.Event         // the events shortly before and after
	More   int                    // how many of those are omitted
}

const (
	around    = 5 * time.Second // before and after the event
	maxAround = 50              // events
)

func newMoment(s snapshot, seq uint64) (moment, bool) {
	i, found := slices.BinarySearchFunc(s.Events, seq, func(e *state.Event, seq uint64) int { return cmp.Compare(e.Seq, seq) })
	if !found {
		return moment{}, false
	}
	m := moment{snapshot: s, Event: s.Events[i]}
	from, to := m.Event.At.Add(-around), m.Event.At.Add(around)
	for _, e := range s.Events {
		if e.Kind == state.EventHolder && e.Group == m.Event.Group && e.Generation == m.Event.Generation {
			m.Move = e
		}
		switch {
		case e.At.Before(from) || e.At.After(to):
		case len(m.Around) >= maxAround && e.Group != "" && e.Group != m.Event.Group:
			m.More++
		default:
			m.Around = append(m.Around, e)
		}
	}
	if m.Event.Kind == state.EventActive && m.Event.From == "" && m.Event.Reason != "" {
		m.Move = nil // This outage came long after the move, and the group stayed on its node.
	}
	slices.SortStableFunc(m.Around, func(a, b *state.Event) int { return a.At.Compare(b.At) }) // The times come from several clocks.
	for _, group := range overview.GroupHistories(m.Groups, m.Events, from, to) {
		for _, i := range group.Interruptions {
			// A failover is logged after its outage has ended, so the event's time alone does not identify the outage.
			during := !m.Event.At.Before(i.From) && !m.Event.At.After(i.To)
			if group.Name == m.Event.Group && (i.Event == m.Event || during) {
				m.Outage = &i
			}
		}
	}
	return m, true
}

// page returns the page of the event.
func (m moment) page() g.Node {
	cause, by, group := cmp.Or(m.Move, m.Event), "vipd itself", m.Event.Group
	if cause.By != nil {
		by = fmt.Sprint("a command of ", cause.By)
	}
	fact := func(name string, content ...g.Node) g.Node { return g.Group{h.Dt(g.Text(name)), h.Dd(content...)} }
	return document(m.title(), "../", nil, h.Main(
		h.P(h.A(h.Href("../"), g.Text("← Who holds what now"))),
		h.H1(g.Text(m.title())),
		h.Dl(
			fact("When", g.Text(localTime(m.Event.At))),
			g.If(m.Move != nil, fact("Downtime", m.interruption())),
			g.If(cause.Reason != "", fact("Why", message(cause.Reason))),
			fact("By", g.Text(by)),
			g.If(group != "", fact("Now", h.A(h.Href("../#group-"+group), g.Text("who holds "+group)), g.Text(", and why: "), command("vipctl why "+group)))),
		h.H2(g.Text("The ten seconds around this event")),
		h.Ol(h.Class("events"), g.Map(m.Around, m.line)),
		g.If(m.More > 0, h.P(g.Textf("And %d events of other groups: ", m.More), command("vipctl events")))))
}

func (m moment) title() string {
	switch move := m.Move; {
	case move == nil:
		return overview.EventText(m.Event)
	case move.Node == "":
		return fmt.Sprintf("%s lost its holder, %s", move.Group, move.From)
	case move.From == "":
		return fmt.Sprintf("%s came to %s", move.Group, move.Node)
	default:
		return fmt.Sprintf("%s moved from %s to %s", move.Group, move.From, move.Node)
	}
}

func (m moment) interruption() g.Node {
	switch {
	case m.Outage == nil:
		return g.Text("none")
	case m.Outage.Lasts():
		return g.Text("still ongoing")
	}
	return g.Group{h.Strong(g.Text(state.BriefDuration(m.Outage.Duration()))), g.Text(" at most")}
}

// line returns one of the events around this one.
func (m moment) line(e *state.Event) g.Node {
	return h.Li(g.If(e.Seq == m.Event.Seq, g.Group{h.Class("this"), h.Aria("current", "true")}),
		h.Time(g.Text(e.At.Local().Format("15:04:05.000"))), g.Text(" "),
		h.Span(h.Class("kind"), g.Text(string(e.Kind))), g.Text(" "),
		h.Span(message(overview.EventText(e))))
}
