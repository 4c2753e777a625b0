package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/status/overview"
)

// Limits on what is shown before the visitor expands a list.
const (
	shownProblems  = 8
	shownGroups    = 50
	shownChecks    = 50
	shownLinks     = 20
	shownAddresses = 3 // of a group
)

// statusPage is the main page.
type statusPage struct {
	snapshot
	period period
	keys   map[string]overview.NodeKey
}

// newStatusPage returns the page for a snapshot. periodKey selects the period of the timeline; see periods.
func newStatusPage(s snapshot, periodKey string) statusPage {
	if s.Err != nil {
		s.Status = unknownStatus(s.Status)
	}
	return statusPage{snapshot: s, period: periodFor(periodKey), keys: overview.NodeKeys(s.Nodes)}
}

// unknownStatus returns what remains of the last status when the daemon has stopped responding.
func unknownStatus(last api.Status) api.Status {
	host := cmp.Or(last.Node, "this host")
	status := last
	status.Health = api.Unknown
	status.Summary = "vipd is not responding on " + host + ", so the state of the cluster is unknown."
	status.Conditions = condition.List{condition.OfNode(condition.NodeUnreachable, host, "")}
	status.Groups = slices.Clone(last.Groups)
	for i := range status.Groups {
		status.Groups[i].State = api.GroupUnknown
	}
	return status
}

func (p statusPage) document() g.Node {
	age := fmt.Sprintf("As seen by %s at %s", p.Node, localTime(p.At))
	if p.Err != nil {
		age = "vipd did not respond at " + localTime(p.At)
	}
	refresh := g.Group{
		h.NoScript(h.Meta(g.Attr("http-equiv", "refresh"), h.Content("5"))),
		h.Script(h.Src("page.js"), h.Defer()),
	}
	return document(p.Summary, "", refresh,
		h.P(h.ID("age"), h.Role("status"), g.Text(age)),
		h.Main(h.ID("content"), h.Data("show", p.period.key), h.Data("node", p.Node), p.content()),
		h.Footer(h.P(g.Text("This page is read-only. Run commands on any node, unless one is named. vipd "+p.Version))))
}

// content returns the part of the page that its script refreshes.
func (p statusPage) content() g.Node {
	stale := p.Err != nil || !p.Quorum
	hasGroups := len(p.Groups) > 0
	dimmed := g.If(stale, h.Class("old"))
	return g.Group{
		h.Header(h.Class(string(p.Health)), h.H1(g.Text(p.Summary))),
		g.If(len(p.Conditions) > 0, p.problemSection()),
		g.If(hasGroups && stale, p.staleNotice()),
		g.If(hasGroups, timelineSection(p.snapshot, p.period, p.keys)),
		g.If(hasGroups, p.groupSection(dimmed)),
		g.If(len(p.Checks) > 0, p.checkSection(dimmed)),
		g.If(len(p.Nodes) > 0, p.nodeSection(dimmed)),
		g.If(len(p.Links) > 0, p.linkSection(g.If(p.Err != nil, h.Class("old")))),
	}
}

func (p statusPage) problemSection() g.Node {
	list := func(all []condition.Condition) g.Node { return h.Ul(h.Class("problems"), g.Map(all, problemItem)) }
	first, rest := cut(p.Conditions, shownProblems)
	return section("problems", "Problems",
		list(first),
		g.If(len(rest) > 0, folded(fmt.Sprint(len(rest), " more"), h.ID("more"), list(rest))))
}

func problemItem(c condition.Condition) g.Node {
	return h.Li(h.Class(string(c.Severity)), h.Data("code", string(c.Code)),
		message(c.Message()+"."),
		g.If(!c.Since.IsZero(), h.Span(h.Class("since"), g.Text(" Started "), timestamp(c.Since), g.Text("."))),
		g.If(len(c.Consequences) > 0, h.Ul(g.Map(c.Consequences, consequenceItem))),
		h.P(h.Class("remedy"), message(c.Remedy())))
}

func consequenceItem(c condition.Condition) g.Node { return h.Li(message(c.Message() + ".")) }

// timestamp returns a time that the page's script replaces with a relative one.
func timestamp(t time.Time) g.Node {
	return h.Time(h.DateTime(t.UTC().Format(time.RFC3339)), g.Text(localTime(t)))
}

func (p statusPage) staleNotice() g.Node {
	what := "out of date"
	if !p.QuorumAt.IsZero() {
		what = fmt.Sprintf("the state that %s saw at %s", p.Node, localTime(p.QuorumAt))
	}
	return h.P(h.Class("stale"), g.Textf("The information below is %s. Other nodes may have taken over since.", what))
}

func (p statusPage) groupSection(class g.Node) g.Node {
	byUrgency := func(a, b api.GroupStatus) int { return cmp.Compare(urgency(b), urgency(a)) }
	first, rest := cut(slices.SortedStableFunc(slices.Values(p.Groups), byUrgency), shownGroups)
	headings := []string{"Group", "State", "Holder", "Since", "Next in line", "Addresses", "Why"}
	return section("groups", "Groups", class,
		table(headings, g.Map(first, p.groupRow)),
		g.If(len(rest) > 0, folded(fmt.Sprint(len(rest), " more groups"), h.ID("rest"), table(nil, g.Map(rest, p.groupRow)))))
}

// urgency is highest for a group that is not up, followed by one without a successor.
func urgency(group api.GroupStatus) int {
	switch {
	case !group.State.Up():
		return 2
	case len(group.Next) == 0:
		return 1
	}
	return 0
}

func (p statusPage) groupRow(group api.GroupStatus) g.Node {
	state := g.Text(string(group.State))
	if !group.State.Up() {
		state = bad(string(group.State))
	}
	holder := g.Text("–")
	if group.Holder != "" {
		holder = p.nodeName(group.Holder)
	}
	ranking := h.Ul(
		g.Map(group.Nodes, candidateItem),
		g.If(group.OtherNodes > 0, h.Li(g.Textf("%d more nodes are eligible", group.OtherNodes))))
	return h.Tr(h.ID("group-"+group.Name),
		h.Th(h.Scope("row"), g.Text(group.Name)),
		cell("State", state),
		cell("Holder", holder),
		cell("Since", g.If(!group.Since.IsZero(), timestamp(group.Since))),
		cell("Next in line", g.Text(strings.Join(group.Next, ", ")), g.If(len(group.Next) == 0 && p.Quorum, bad("no node"))),
		cell("Addresses", addressLines(group.Addresses)),
		cell("Why", folded(cmp.Or(group.Reason, "–"), ranking, command("vipctl why "+group.Name))))
}

func addressLines(addresses []string) (lines g.Group) {
	first, rest := cut(addresses, shownAddresses)
	for i, address := range first {
		lines = append(lines, g.If(i > 0, h.Br()), g.Text(address))
	}
	return append(lines, g.If(len(rest) > 0, g.Group{h.Br(), g.Textf("and %d more", len(rest))}))
}

func candidateItem(c api.Candidate) g.Node {
	if !c.Eligible {
		return h.Li(g.Textf("%s: not eligible: %s", c.Node, c.Why))
	}
	return h.Li(g.Textf("%s: priority %d", c.Node, c.Priority),
		g.If(c.Adjusted != "", g.Textf(" (%s)", c.Adjusted)),
		g.If(c.Damped != "", g.Text("; "+c.Damped)))
}

// checkSection has a row for each check on each node, the failing ones first.
func (p statusPage) checkSection(class g.Node) g.Node {
	var failing, others []g.Node
	for _, check := range p.Checks {
		for _, result := range check.Nodes {
			if result.IsFault() {
				failing = append(failing, p.checkRow(check, result, bad(result.Describe())))
			} else {
				others = append(others, p.checkRow(check, result, g.Text(result.Describe())))
			}
		}
	}
	first, rest := cut(append(failing, others...), shownChecks)
	return section("checks", "Checks", class,
		table([]string{"Check", "Node", "State", "Since", "Tests", "Result"}, first),
		g.If(len(rest) > 0, h.P(g.Textf("%d more results are left out. ", len(rest)), command("vipctl checks"))))
}

func (p statusPage) checkRow(check api.CheckStatus, result api.CheckResult, state g.Node) g.Node {
	return h.Tr(
		h.Th(h.Scope("row"), g.Text(check.Name)),
		cell("Node", p.nodeName(result.Node)),
		cell("State", state),
		cell("Since", g.If(!result.Since.IsZero(), timestamp(result.Since))),
		cell("Tests", g.Text(check.What)),
		cell("Result", g.Text(cmp.Or(result.Text, "–"))))
}

func (p statusPage) nodeSection(class g.Node) g.Node {
	headings := []string{"Node", "State", "Role", "Groups", "Address", "Version"}
	return section("nodes", "Nodes", class, table(headings, g.Map(p.Nodes, p.nodeRow)))
}

func (p statusPage) nodeRow(n api.NodeStatus) g.Node {
	state := g.Text(string(n.State))
	if n.State != api.Alive {
		state = bad(string(n.State))
	}
	return h.Tr(
		h.Th(h.Scope("row"), p.nodeName(n.Name)),
		cell("State", state, g.If(n.Drained, g.Text(", drained"))),
		cell("Role", g.Text(n.Role), g.If(n.Leader, g.Text(", leader"))),
		cell("Groups", g.Textf("%d", len(n.Groups))),
		cell("Address", g.Text(n.Address)),
		cell("Version", g.Text(cmp.Or(n.Version, "–"))))
}

// linkSection has a row for each link of the local node, those that are down first.
func (p statusPage) linkSection(class g.Node) g.Node {
	byState := func(a, b api.LinkStatus) int { return strings.Compare(a.State(), b.State()) }
	first, rest := cut(slices.SortedStableFunc(slices.Values(p.Links), byState), shownLinks)
	headings := []string{"To", "State", "Interface", "Local end", "Remote end", "Carries"}
	return section("links", "Links of "+p.Node, class,
		table(headings, g.Map(first, p.linkRow)),
		g.If(len(rest) > 0, folded(fmt.Sprint(len(rest), " more links"), h.ID("more-links"), table(nil, g.Map(rest, p.linkRow)))))
}

func (p statusPage) linkRow(l api.LinkStatus) g.Node {
	state := g.Text(l.State())
	if !l.Up {
		state = bad(l.State())
	}
	return h.Tr(
		h.Th(h.Scope("row"), p.nodeName(l.Peer)),
		cell("State", state),
		cell("Interface", g.Text(cmp.Or(l.Interface, "–"))),
		cell("Local end", g.Text(l.Local)),
		cell("Remote end", g.Text(l.Remote)),
		cell("Carries", g.Text(l.Carries())))
}

// nodeName returns a node's name with its colour and number in the timeline.
func (p statusPage) nodeName(name string) g.Node {
	key := p.keys[name]
	return h.Span(h.Class("node"),
		h.Span(h.Class("key"), h.Style("background:"+key.Colour), h.Aria("hidden", "true"), g.Text(key.Number)),
		h.Span(g.Text(name)))
}

// cut splits a list after its first n elements.
func cut[T any](all []T, n int) (first, rest []T) {
	n = min(n, len(all))
	return all[:n], all[n:]
}
