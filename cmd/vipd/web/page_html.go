package web

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// Limits on what is shown before the visitor expands a list.
const (
	shownProblems  = 8
	shownGroups    = 50
	shownAddresses = 3 // of a group
)

// page returns the main page.
func (v view) page() g.Node {
	age := fmt.Sprintf("As seen by %s at %s", v.Node, localTime(v.At))
	if v.Err != nil {
		age = "vipd did not respond at " + localTime(v.At)
	}
	refresh := g.Group{h.NoScript(h.Meta(g.Attr("http-equiv", "refresh"), h.Content("5"))), h.Script(h.Src("page.js"), h.Defer())}
	return document(v.Summary, "", refresh,
		h.P(h.ID("age"), h.Role("status"), g.Text(age)),
		h.Main(h.ID("content"), h.Data("show", v.Window.Key), h.Data("node", v.Node), v.content()),
		h.Footer(h.P(g.Text("This page is read-only. Run commands on any node, unless one is named. vipd "+v.Version))))
}

// content returns the part of the page that its script refreshes.
func (v view) content() g.Node {
	old := v.Err != nil || !v.Quorum
	some := len(v.Rows) > 0
	dimmed := g.If(old, h.Class("old"))
	return g.Group{
		h.Header(h.Class(string(v.Health)), h.H1(g.Text(v.Summary))),
		g.If(len(v.Conditions) > 0, v.problems()),
		g.If(some && old, v.staleness()),
		g.If(some, v.history()),
		g.If(some, v.groups(dimmed)),
		g.If(len(v.Nodes) > 0, section("nodes", "Nodes", dimmed,
			table([]string{"Node", "State", "Role", "Groups", "Address", "Version"}, g.Map(v.Nodes, v.nodeRow)))),
	}
}

func (v view) problems() g.Node {
	list := func(all []condition.Condition) g.Node { return h.Ul(h.Class("problems"), g.Map(all, problem)) }
	first, rest := cut(v.Conditions, shownProblems)
	return section("problems", "Problems", list(first), g.If(len(rest) > 0, folded(fmt.Sprint(len(rest), " more"), h.ID("more"), list(rest))))
}

func problem(c condition.Condition) g.Node {
	return h.Li(h.Class(string(c.Severity)), h.Data("code", string(c.Code)),
		message(c.Message()+"."),
		g.If(!c.Since.IsZero(), h.Span(h.Class("since"), g.Text(" Started "), timestamp(c.Since), g.Text("."))),
		h.P(h.Class("remedy"), message(c.Remedy())))
}

// timestamp returns a time that the page's script replaces with a relative one.
func timestamp(t time.Time) g.Node {
	return h.Time(h.DateTime(t.UTC().Format(time.RFC3339)), g.Text(localTime(t)))
}

func (v view) staleness() g.Node {
	what := "out of date"
	if !v.Known.IsZero() {
		what = fmt.Sprintf("the state that %s saw at %s", v.Node, localTime(v.Known))
	}
	return h.P(h.Class("stale"), g.Textf("The information below is %s. Other nodes may have taken over since.", what))
}

func (v view) history() g.Node {
	choice := func(w window) g.Node {
		if w == v.Window {
			return h.Strong(h.Aria("current", "true"), g.Text(w.Text))
		}
		return h.A(h.Href("?show="+w.Key), g.Text(w.Text))
	}
	return section("history", "Timeline",
		h.P(h.Class("choice"), g.Map(windows, choice)),
		h.Div(h.Class("time"), v.Names, h.Div(h.Class("scroll"), h.TabIndex("0"), h.Aria("label", "scrollable timeline"), v.Picture)),
		h.P(h.Class("caption"),
			g.Text("Red marks downtime. A thin mark is a move that took less than 50 ms. "),
			g.Textf("Click a mark or a bar for details. The history begins on %s.", localTime(v.Begins)),
			g.If(v.Still > 0, g.Textf(" %d groups that have not moved recently are not shown.", v.Still))))
}

func (v view) groups(class g.Node) g.Node {
	first, rest := cut(v.Rows, shownGroups)
	return section("groups", "Groups", class,
		table([]string{"Group", "State", "Holder", "Since", "Next in line", "Addresses", "Why"}, g.Map(first, v.groupRow)),
		g.If(len(rest) > 0, folded(fmt.Sprint(len(rest), " more groups"), h.ID("rest"), table(nil, g.Map(rest, v.groupRow)))))
}

func (v view) groupRow(r api.GroupStatus) g.Node {
	state := g.Text(string(r.State))
	if !r.State.Up() {
		state = bad(string(r.State))
	}
	holder := g.Text("–")
	if r.Holder != "" {
		holder = v.nodeName(r.Holder)
	}
	return h.Tr(h.ID("group-"+r.Name),
		h.Th(h.Scope("row"), g.Text(r.Name)),
		cell("State", state),
		cell("Holder", holder),
		cell("Since", g.If(!r.Since.IsZero(), timestamp(r.Since))),
		cell("Next in line", g.Text(strings.Join(r.Next, ", ")), g.If(len(r.Next) == 0 && v.Quorum, bad("no node"))),
		cell("Addresses", addresses(r.Addresses)),
		cell("Why", folded(cmp.Or(r.Reason, "–"),
			h.Ul(g.Map(r.Nodes, candidate), g.If(r.OtherNodes > 0, h.Li(g.Textf("%d more could hold it", r.OtherNodes)))),
			command("vipctl why "+r.Name))))
}

func addresses(all []string) (lines g.Group) {
	first, rest := cut(all, shownAddresses)
	for i, address := range first {
		lines = append(lines, g.If(i > 0, h.Br()), g.Text(address))
	}
	return append(lines, g.If(len(rest) > 0, g.Group{h.Br(), g.Text("and others")}))
}

func candidate(c api.Candidate) g.Node {
	if !c.Eligible {
		return h.Li(g.Textf("%s: cannot hold it: %s", c.Node, c.Why))
	}
	return h.Li(g.Textf("%s: priority %d", c.Node, c.Priority),
		g.If(c.Adjusted != "", g.Textf(" (%s)", c.Adjusted)),
		g.If(c.Damped != "", g.Text("; "+c.Damped)))
}

func (v view) nodeRow(n api.NodeStatus) g.Node {
	state := g.Text(string(n.State))
	if n.State != api.Alive {
		state = bad(string(n.State))
	}
	return h.Tr(
		h.Th(h.Scope("row"), v.nodeName(n.Name)),
		cell("State", state, g.If(n.Drained, g.Text(", drained"))),
		cell("Role", g.Text(n.Role), g.If(n.Leader, g.Text(", leader"))),
		cell("Groups", g.Textf("%d", len(n.Groups))),
		cell("Address", g.Text(n.Address)),
		cell("Version", g.Text(cmp.Or(n.Version, "–"))))
}

// nodeName returns a node's name with its colour and number in the timeline.
func (v view) nodeName(name string) g.Node {
	key := v.Keys[name]
	return h.Span(h.Class("node"),
		h.Span(h.Class("key"), h.Style("background:"+key.Colour), h.Aria("hidden", "true"), g.Text(key.Short)),
		h.Span(g.Text(name)))
}

// cut splits a list after its first n elements.
func cut[T any](all []T, n int) (first, rest []T) {
	n = min(n, len(all))
	return all[:n], all[n:]
}
