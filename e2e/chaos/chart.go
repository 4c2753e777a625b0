package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"strings"
	"time"

	"vipd/cluster/overview"
)

//go:embed report.html.tmpl
var pageText string

var page = template.Must(template.New("report").Funcs(template.FuncMap{
	"seconds": func(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) },
	"exactly": func(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) },
}).Parse(pageText))

// html renders the report as a self-contained page.
func (r *Report) html() ([]byte, error) {
	var b bytes.Buffer
	chart := r.chart()
	names, drawn := chart.SplitSVG()
	err := page.Execute(&b, struct {
		*Report
		Names, Drawing template.HTML
		Colours        map[string]string
	}{r, template.HTML(names), template.HTML(drawn), colours}) // The chart escapes all text that it contains.
	return b.Bytes(), err
}

// colours assigns each host a colour from the Okabe-Ito palette, which is safe for colour-blind readers.
var colours = map[string]string{
	"node1": "#0072b2", "node2": "#e69f00", "node3": "#009e73", "node4": "#cc79a7", "node5": "#56b4e9",
	"legacy1": "#8d8d8d", "legacy2": "#b5b5b5",
}

func colour(host string) string {
	if c, known := colours[host]; known {
		return c
	}
	return "#000000"
}

// Heights of rows in pixels.
const (
	nodeHeight = 46
	rowHeight  = 26
)

// chart draws the timeline, with rows for cluster-wide faults, nodes, addresses and client commands.
func (r *Report) chart() *overview.Chart {
	scale := 6.0 // pixels per second
	if r.Took > 10*time.Minute {
		scale = 3
	}
	c := &overview.Chart{
		From: r.at(0), To: r.at(r.Took), Width: max(int(r.Took.Seconds()*scale), 1000),
		Tick: func(at time.Time) string { return fmt.Sprintf("%.0f s", at.Sub(r.at(0)).Seconds()) },
		Rows: []overview.Row{{Name: "cluster", Bars: r.faultsOf("", rowHeight)}},
	}
	for i := range r.Nodes {
		c.Rows = append(c.Rows, r.node(&r.Nodes[i]))
	}
	for _, peer := range r.peers() {
		c.Rows = append(c.Rows, overview.Row{Name: peer, Bars: r.faultsOf(peer, rowHeight)})
	}
	for _, a := range r.Addresses {
		c.Rows = append(c.Rows, r.address(a))
	}
	c.Rows = append(c.Rows, r.commands())
	for i, f := range r.Findings() {
		c.Marks = append(c.Marks, overview.Bar{ID: fmt.Sprintf("finding%d", i), From: r.at(f.At),
			To: r.at(f.At), Class: "finding",
			Title: fmt.Sprintf("%.3f s: %s", f.At.Seconds(), f.Text)})
	}
	return c
}

// at converts a time since the start of the run to an absolute time.
func (r *Report) at(since time.Duration) time.Time { return r.Began.Add(since) }

func (r *Report) peers() (names []string) {
	seen := map[string]bool{}
	for _, f := range r.Faults {
		if strings.HasPrefix(f.On, "legacy") && !seen[f.On] {
			seen[f.On] = true
			names = append(names, f.On)
		}
	}
	return names
}

// node draws a node's row: its daemon, its lease, its leadership and its faults.
func (r *Report) node(lane *Lane) overview.Row {
	row := overview.Row{Name: lane.Node, Height: nodeHeight}
	add := func(spans []Span, top, height int, class, fill, what string) {
		for _, s := range spans {
			row.Bars = append(row.Bars, overview.Bar{
				From: r.at(s.From), To: r.at(s.To), Top: top, Height: height, Class: class, Fill: fill,
				Title: lane.Node + " " + what,
			})
		}
	}
	add(lane.Up, nodeHeight-10, 8, "up", colour(lane.Node), "is running")
	add(lane.Held, nodeHeight-10, 8, "", colour(lane.Node), "has a lease")
	add(lane.Led, nodeHeight-15, 4, "leads", "", "leads")
	add(lane.Earlier, nodeHeight-2, 2, "earlier", "", "runs the older vipd")
	row.Bars = append(row.Bars, r.faultsOf(lane.Node, nodeHeight-16)...)
	for _, e := range r.Exits {
		if e.Node == lane.Node {
			title := fmt.Sprintf("%.1f s: exited unexpectedly: %s", e.At.Seconds(), e.LastLine)
			row.Bars = append(row.Bars, overview.Bar{From: r.at(e.At), To: r.at(e.At), Class: "ended", Title: title})
		}
	}
	return row
}

// faultsOf draws the faults of one host, or of the whole cluster. It uses two lines, because faults can overlap.
func (r *Report) faultsOf(host string, height int) (bars []overview.Bar) {
	for _, f := range r.Faults {
		if f.On != host {
			continue
		}
		bar := overview.Bar{From: r.at(f.Injected), To: r.at(f.Repaired), Class: "fault", Text: f.Kind,
			Top: 3, Height: height - 6,
			Title: fmt.Sprintf("%s, from %.1f s to %.1f s", f.describe(), f.Injected.Seconds(), f.Repaired.Seconds())}
		if host != "" {
			bar.Top = 2
			bar.Height = (height - 3) / 2
			if kindNamed(f.Kind).part != "process" {
				bar.Top += bar.Height + 1
			}
		}
		if f.Error != "" {
			bar.Class = "fault failed"
			bar.Title = bar.Title + ": " + f.Error
		}
		bars = append(bars, bar)
	}
	return bars
}

// address draws an address's holders, outages and split brains.
func (r *Report) address(a Address) overview.Row {
	row := overview.Row{Name: a.Address.String()}
	for _, s := range a.Holders {
		title := fmt.Sprintf("%s (%s): served by %s from %.2f s", a.Address, a.Group, s.Who, s.From.Seconds())
		row.Bars = append(row.Bars, overview.Bar{From: r.at(s.From), To: r.at(s.To), Fill: colour(s.Who), Title: title})
	}
	for _, s := range a.Outages {
		downtime := (s.To - s.From).Round(time.Millisecond)
		title := fmt.Sprintf("%s: down for %v from %.2f s", a.Address, downtime, s.From.Seconds())
		row.Bars = append(row.Bars, overview.Bar{From: r.at(s.From), To: r.at(s.To), Class: "outage", Title: title})
	}
	for _, two := range r.Overlaps {
		if two.Address != a.Address {
			continue
		}
		class := "handover"
		if two.Violation {
			class = "violation"
		}
		row.Bars = append(row.Bars, overview.Bar{From: r.at(two.From), To: r.at(two.To), Class: class,
			Title: fmt.Sprintf("split brain between %s and %s, for %v from %.3f s",
				two.Hosts[0], two.Hosts[1], two.To-two.From, two.From.Seconds())})
	}
	return row
}

// commands draws one tick for each client command.
func (r *Report) commands() overview.Row {
	row := overview.Row{Name: "clients"}
	for _, op := range r.Commands {
		class, top := "replied", rowHeight/2
		if op.Error != "" {
			class = "error"
			top = 2
		}
		title := fmt.Sprintf("%s of %d at %s, from %.2f s to %.2f s %s",
			op.Kind, op.Value, op.Node, op.Call.Seconds(), op.Return.Seconds(), op.Error)
		row.Bars = append(row.Bars, overview.Bar{
			From: r.at(op.Call), To: r.at(op.Call), Top: top, Height: rowHeight/2 - 2, Class: class, Title: title,
		})
	}
	return row
}
