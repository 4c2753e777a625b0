package web

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"maragu.dev/gomponents"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/overview"
	"vipd/cluster/state"
)

//go:embed assets
var assets embed.FS

// view is what the page shows.
type view struct {
	snapshot
	Names, Picture gomponents.Node
	Begins         time.Time // of the history
	Window         window
	Still          int                         // the number of groups that the timeline omits
	Keys           map[string]overview.NodeKey // of the nodes, as in the picture
	Rows           []api.GroupStatus           // those in trouble first
}

// trouble orders the rows: first the groups that are not up, then those without a successor.
func trouble(r api.GroupStatus) int {
	switch {
	case !r.State.Up():
		return 0
	case len(r.Next) == 0:
		return 1
	}
	return 2
}

// window is the period that the timeline shows.
type window struct {
	Key  string
	Text string
	For  time.Duration // 0: all
}

// windows are the periods that a visitor can choose.
var windows = []window{{"1h", "1 hour", time.Hour}, {"24h", "24 hours", 24 * time.Hour}, {"all", "everything", 0}}

// maxRows is the maximum number of groups in the timeline, which keeps those that moved last.
const maxRows = 40

// pictureWidth is the minimum width of the time axis in pixels. It scrolls on a narrow screen.
const pictureWidth = 640

// drawnSteps is the number of steps in which the timeline advances by its own width. It does not change between
// steps, so the browser's cached copy stays valid.
const drawnSteps = 360

func newView(s snapshot, chosen string) view {
	v := view{snapshot: s, Window: windows[1], Keys: overview.NodeKeys(s.Nodes)}
	for _, w := range windows {
		if w.Key == chosen {
			v.Window = w
		}
	}
	if s.Err != nil {
		host := cmp.Or(s.Node, "this host")
		v.Health = api.Unknown
		v.Summary = "vipd is not responding on " + host + ", so the state of the cluster is unknown."
		v.Groups = slices.Clone(s.Groups) // Other visitors share the snapshot.
		for i := range v.Groups {
			v.Groups[i].State = api.GroupUnknown
		}
		v.Conditions = condition.List{condition.OfNode(condition.NodeUnreachable, host, "")}
	}
	v.Rows = slices.SortedStableFunc(slices.Values(v.Groups), func(a, b api.GroupStatus) int { return cmp.Compare(trouble(a), trouble(b)) })
	v.draw()
	return v
}

// draw renders the timeline.
func (v *view) draw() {
	to := v.At
	v.Begins = to
	if len(v.Events) > 0 {
		v.Begins = v.Events[0].At
	}
	from := v.Begins
	if v.Window.For > 0 && to.Sub(from) > v.Window.For {
		from = to.Add(-v.Window.For)
	}
	to = to.Truncate(to.Sub(from) / drawnSteps).Add(to.Sub(from) / drawnSteps)
	groups := slices.Clone(v.Groups)
	if len(groups) > maxRows {
		slices.SortStableFunc(groups, func(a, b api.GroupStatus) int { return b.Since.Compare(a.Since) })
		v.Still = len(groups) - maxRows
		groups = groups[:maxRows]
	}
	chart := overview.Chart{From: from, To: to, Width: pictureWidth}
	for _, g := range overview.GroupHistories(groups, v.Events, from, to) {
		row := g.Row(v.Keys, func(e *state.Event) string { return fmt.Sprintf("event/%d", e.Seq) })
		row.Link = "#group-" + g.Name
		chart.Rows = append(chart.Rows, row)
	}
	if v.Known.Before(v.At) {
		chart.Marks = append(chart.Marks, overview.Bar{From: v.Known, To: to, Class: "unknown", Title: "unknown: " + v.Node + " has no quorum"})
	}
	names, picture := chart.Parts()
	v.Names, v.Picture = gomponents.Raw(names), gomponents.Raw(picture) // escaped by the chart
}

// pages serves the HTML pages.
type pages struct{ daemon shared[snapshot] }

// overview returns the handler for the main page, or for the part that its script refreshes.
func (p *pages) overview(part func(view) gomponents.Node) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		render(w, r, part(newView(p.daemon.get(r.Context()), r.FormValue("show"))))
	}
}

func (p *pages) event(w http.ResponseWriter, r *http.Request) {
	seq, err := strconv.ParseUint(r.PathValue("seq"), 10, 64)
	m, found := newMoment(p.daemon.get(r.Context()), seq)
	if err != nil || !found {
		http.Error(w, "The history has no such event.", http.StatusNotFound)
		return
	}
	render(w, r, m.page())
}

// render responds with a page, or with 304 Not Modified if the browser has it cached.
func render(w http.ResponseWriter, r *http.Request, page gomponents.Node) {
	var b bytes.Buffer
	if err := page.Render(&b); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "private, no-cache")
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(b.Bytes())))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.Bytes()))
}
