package web

import (
	"html"
	"regexp"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// The pages are made of functions and not of templates. A template calls methods by name, so the linker would have to keep all methods of
// all libraries: 3 MiB more in each daemon.

// document returns a whole page. root is the way from it to the first page.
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

// table returns a table, of which a telephone shows each row as a card. Its cells are made by cell.
func table(headings []string, rows g.Group) g.Node {
	heading := func(text string) g.Node { return h.Th(g.Text(text)) }
	return h.Table(h.Class("cards"), g.If(len(headings) > 0, h.THead(h.Tr(g.Map(headings, heading)))), h.TBody(rows))
}

func cell(heading string, content ...g.Node) g.Node {
	return h.Td(h.Data("label", heading), g.Group(content))
}

// folded returns what a visitor sees after choosing its summary.
func folded(summary string, content ...g.Node) g.Node {
	return h.Details(h.Summary(g.Text(summary)), g.Group(content))
}

func bad(text string) g.Node { return h.Span(h.Class("bad"), g.Text(text)) }

func command(line string) g.Node { return h.Code(h.Class("command"), g.Text(line)) }

// code is a command in a message.
var code = regexp.MustCompile("`([^`]+)`")

// message returns a text with its commands set apart.
func message(text string) g.Node {
	return g.Raw(code.ReplaceAllString(html.EscapeString(text), "<code>$1</code>"))
}

func localTime(t time.Time) string { return t.Local().Format("2 Jan 15:04:05") }
