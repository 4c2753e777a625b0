package web

import (
	"fmt"
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
)

const (
	// maxTimelineRows limits the groups in the timeline. Those that moved last are shown.
	maxTimelineRows = 40
	// timelineWidth is the minimum width of the time axis in pixels. It scrolls on a narrow screen.
	timelineWidth = 640
	// timelineSteps is the number of steps in which the timeline advances by its own width. It does not change between
	// steps, so the browser's cached copy stays valid.
	timelineSteps = 360
)

// period is a span of time that a visitor can choose for the timeline.
type period struct {
	key    string // the value of the query parameter "show"
	label  string
	length time.Duration // 0 means the whole history
}

var (
	defaultPeriod = period{"24h", "24 hours", 24 * time.Hour}
	periods       = []period{{"1h", "1 hour", time.Hour}, defaultPeriod, {"all", "everything", 0}}
)

// periodFor returns the period with a key, or the default if there is none.
func periodFor(key string) period {
	if i := slices.IndexFunc(periods, func(p period) bool { return p.key == key }); i >= 0 {
		return periods[i]
	}
	return defaultPeriod
}

// timelineSection shows who served each group during a period.
func timelineSection(s snapshot, shown period, keys map[string]overview.NodeKey) g.Node {
	historyStart := s.At
	if len(s.Events) > 0 {
		historyStart = s.Events[0].At
	}
	from := historyStart
	if shown.length > 0 && s.At.Sub(from) > shown.length {
		from = s.At.Add(-shown.length)
	}
	groups := slices.Clone(s.Groups)
	if len(groups) > maxTimelineRows {
		slices.SortStableFunc(groups, func(a, b api.GroupStatus) int { return b.Since.Compare(a.Since) })
	}
	groups, omitted := cut(groups, maxTimelineRows)
	names, timeline := timelineChart(s, groups, from, keys).SplitSVG() // The chart escapes its text.

	choice := func(p period) g.Node {
		if p == shown {
			return h.Strong(h.Aria("current", "true"), g.Text(p.label))
		}
		return h.A(h.Href("?show="+p.key), g.Text(p.label))
	}
	return section("history", "Timeline",
		h.P(h.Class("choice"), g.Map(periods, choice)),
		h.Div(h.Class("time"),
			g.Raw(names),
			h.Div(h.Class("scroll"), h.TabIndex("0"), h.Aria("label", "scrollable timeline"), g.Raw(timeline))),
		h.P(h.Class("caption"),
			g.Textf("Red marks downtime. A thin mark is a move that took less than %s. ", state.BriefDuration(overview.Noticeable)),
			g.Textf("Click a mark or a bar for details. The history begins on %s.", localTime(historyStart)),
			g.If(len(omitted) > 0, g.Textf(" %d groups that have not moved recently are not shown.", len(omitted)))))
}

func timelineChart(s snapshot, groups []api.GroupStatus, from time.Time, keys map[string]overview.NodeKey) *overview.Chart {
	step := s.At.Sub(from) / timelineSteps
	to := s.At.Truncate(step).Add(step)
	chart := &overview.Chart{From: from, To: to, Width: timelineWidth}
	eventURL := func(e *state.Event) string { return fmt.Sprintf("event/%d", e.Seq) }
	for _, history := range overview.GroupHistories(groups, s.Events, from, to) {
		row := history.Row(keys, eventURL)
		row.Link = "#group-" + history.Name
		chart.Rows = append(chart.Rows, row)
	}
	if s.QuorumAt.Before(s.At) {
		title := "unknown: " + s.Node + " has no quorum"
		chart.Marks = append(chart.Marks, overview.Bar{From: s.QuorumAt, To: to, Class: "unknown", Title: title})
	}
	return chart
}
