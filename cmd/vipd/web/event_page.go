package web

import (
	"fmt"
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
)

const (
	// nearbyPeriod is how far before and after an event its page looks for other events.
	nearbyPeriod = 5 * time.Second
	// maxNearby is the number of nearby events after which those of other groups are only counted.
	maxNearby = 50
)

// eventPage is the page of one event.
type eventPage struct {
	event   *state.Event
	nearby  []*state.Event // by time, including event
	omitted int            // the number of nearby events that are not listed
}

// newEventPage returns the page of the event with a sequence number, or false if there is no such event.
func newEventPage(events []*state.Event, seq uint64) (eventPage, bool) {
	i := slices.IndexFunc(events, func(e *state.Event) bool { return e.Seq == seq })
	if i < 0 {
		return eventPage{}, false
	}
	p := eventPage{event: events[i]}
	for _, e := range events {
		ofOtherGroup := e.Group != "" && e.Group != p.event.Group
		switch {
		case e.At.Sub(p.event.At).Abs() > nearbyPeriod:
		case ofOtherGroup && len(p.nearby) >= maxNearby:
			p.omitted++
		default:
			p.nearby = append(p.nearby, e)
		}
	}
	// The times come from several clocks, so their order can differ from that of the history.
	slices.SortStableFunc(p.nearby, func(a, b *state.Event) int { return a.At.Compare(b.At) })
	return p, true
}

func (p eventPage) document() g.Node {
	e := p.event
	initiator := "vipd"
	if e.By != nil {
		initiator = e.By.String()
	}
	fact := func(name string, content ...g.Node) g.Node { return g.Group{h.Dt(g.Text(name)), h.Dd(content...)} }
	groupLink := h.A(h.Href("../#group-"+e.Group), g.Text("State of "+e.Group))
	return document(p.title(), "../", nil, h.Main(
		h.P(h.A(h.Href("../"), g.Text("← Cluster status"))),
		h.H1(g.Text(p.title())),
		h.Dl(
			fact("Time", g.Text(localTime(e.At))),
			g.If(e.EndsOutage(), fact("Downtime", p.downtime())),
			g.If(e.Reason != "", fact("Cause", message(e.Reason))),
			fact("Initiated by", g.Text(initiator)),
			g.If(e.Group != "", fact("Now", groupLink, g.Text("; for details, run "), command("vipctl why "+e.Group)))),
		h.H2(g.Text("The ten seconds around this event")),
		h.Ol(h.Class("events"), g.Map(p.nearby, p.listItem)),
		g.If(p.omitted > 0, h.P(g.Textf("%d events of other groups are not shown. Run ", p.omitted), command("vipctl events")))))
}

func (p eventPage) title() string {
	switch e := p.event; {
	case e.Kind == state.EventActive:
		return fmt.Sprintf("%s was down and is served again by %s", e.Group, e.Node)
	case e.Kind != state.EventHolder:
		return overview.EventText(e)
	case e.Node == "":
		return fmt.Sprintf("%s lost its holder, %s", e.Group, e.From)
	case e.From == "" || e.From == e.Node:
		return fmt.Sprintf("%s was assigned to %s", e.Group, e.Node)
	default:
		return fmt.Sprintf("%s moved from %s to %s", e.Group, e.From, e.Node)
	}
}

func (p eventPage) downtime() g.Node {
	if p.event.Duration == 0 {
		return g.Text("unknown")
	}
	return g.Group{g.Text("at most "), h.Strong(g.Text(state.BriefDuration(p.event.Duration)))}
}

func (p eventPage) listItem(e *state.Event) g.Node {
	return h.Li(g.If(e == p.event, g.Group{h.Class("this"), h.Aria("current", "true")}),
		h.Time(g.Text(e.At.Local().Format("15:04:05.000"))), g.Text(" "),
		h.Span(h.Class("kind"), g.Text(string(e.Kind))), g.Text(" "),
		h.Span(message(overview.EventText(e))))
}
