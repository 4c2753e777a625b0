package web

import (
	"html"
	"regexp"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// The pages are built with functions instead of templates. Templates call methods by name, which forces the linker to
// keep every method of every library and adds 3 MiB to the daemon.

// document returns a whole page. root is the relative path from it to the main page.
func document(title, root string, head g.Group, body ...g.Node) g.Node {
	return h.Doctype(h.HTML(h.Lang("en"),
		h.Head(
			h.Meta(h.Charset("utf-8")),
			h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
			h.TitleEl(g.Text(title+" – vipd")),
			h.Link(h.Rel("stylesheet"), h.Href(root+"style.css")),
			head),
		h.Body(body...)))
}

// section returns a part of a page with its heading.
func section(id, heading string, content ...g.Node) g.Node {
	return h.Section(h.Aria("labelledby", id), h.H2(h.ID(id), g.Text(heading)), g.Group(content))
}

// table returns a table, whose rows become cards on a narrow screen. Create its cells with cell.
func table(headings []string, rows g.Group) g.Node {
	heading := func(text string) g.Node { return h.Th(g.Text(text)) }
	return h.Table(h.Class("cards"), g.If(len(headings) > 0, h.THead(h.Tr(g.Map(headings, heading)))), h.TBody(rows))
}

func cell(heading string, content ...g.Node) g.Node {
	return h.Td(h.Data("label", heading), g.Group(content))
}

// folded returns content that is hidden until the visitor clicks its summary.
func folded(summary string, content ...g.Node) g.Node {
	return h.Details(h.Summary(g.Text(summary)), g.Group(content))
}

func bad(text string) g.Node { return h.Span(h.Class("bad"), g.Text(text)) }

func command(line string) g.Node { return h.Code(h.Class("command"), g.Text(line)) }

// code matches a command in a message.
var code = regexp.MustCompile("`([^`]+)`")

// message returns a text with its commands marked up as code.
func message(text string) g.Node {
	return g.Raw(code.ReplaceAllString(html.EscapeString(text), "<code>$1</code>"))
}

func localTime(t time.Time) string { return t.Local().Format("2 Jan 15:04:05") }
