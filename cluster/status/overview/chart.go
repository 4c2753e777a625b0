// Package overview presents the history of a cluster to people: each event as a line of text, and the holders of the
// groups as a [Chart].
package overview

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strings"
	"time"
)

// Chart is a timeline that renders as SVG.
type Chart struct {
	From, To time.Time
	Width    int // minimum width of the time axis, in pixels
	Rows     []Row
	Marks    []Bar // drawn across all rows
}

// Row is one line of a chart.
type Row struct {
	Name   string
	Link   string // optional target of a click on the name
	Height int    // in pixels; 0 means 26
	Middle int    // vertical position of the name in pixels; 0 centres it
	Bars   []Bar  // later bars are drawn over earlier ones
}

// Bar is an interval on the time axis.
type Bar struct {
	ID          string // optional anchor for links
	From, To    time.Time
	Class       string // CSS class
	Fill        string // optional colour that overrides the class
	Title       string // the tooltip, which screen readers also use
	Text        string // shown in the bar if there is room
	Short       string // shown in the bar if there is no room for Text
	Above       string // shown above the bar if there is room; the longest bars come first
	Link        string // optional target of a click
	Top, Height int    // position in the row in pixels; a Height of 0 fills the row
}

const (
	axisHeight    = 22
	rowHeight     = 26
	rowGap        = 4
	letterWidth   = 7 // approximate width of the widest letters
	minTickWidth  = 80
	maxNameLength = 24
	minBarWidth   = 0.1 // percent
)

// SplitSVG returns the names and the timeline as two SVG elements of the same height, so that a page can keep the
// names in place while the timeline scrolls. The timeline fills the available width.
func (c *Chart) SplitSVG() (names, timeline string) {
	names = fmt.Sprintf(`<svg width="%d" height="%d">%s</svg>`, c.nameWidth(), c.height(), c.names())
	timeline = fmt.Sprintf(`<svg width="100%%" height="%d" style="min-width:%dpx" role="group" aria-label="timeline">%s</svg>`,
		c.height(), c.Width, c.timeline())
	return names, timeline
}

func (c *Chart) height() int {
	height := axisHeight
	for _, r := range c.Rows {
		height += r.height() + rowGap
	}
	return height
}

func (r *Row) height() int { return cmp.Or(r.Height, rowHeight) }

func (c *Chart) nameWidth() int {
	longest := 0
	for _, r := range c.Rows {
		longest = max(longest, len([]rune(shorten(r.Name))))
	}
	return longest*(letterWidth+1) + 12 // names are bold
}

func shorten(name string) string {
	if letters := []rune(name); len(letters) > maxNameLength {
		return string(letters[:maxNameLength-1]) + "…"
	}
	return name
}

func (c *Chart) names() string {
	var b strings.Builder
	y := axisHeight
	for _, r := range c.Rows {
		text := fmt.Sprintf(`<text x="4" y="%d" class="name">%s<title>%s</title></text>`,
			y+cmp.Or(r.Middle, r.height()/2)+4, html.EscapeString(shorten(r.Name)), html.EscapeString(r.Name))
		b.WriteString(linked(r.Link, text))
		y += r.height() + rowGap
	}
	return b.String()
}

func (c *Chart) timeline() string {
	var b strings.Builder
	y := axisHeight
	for _, r := range c.Rows {
		fmt.Fprintf(&b, `<rect x="0" y="%d" width="100%%" height="%d" class="row"/>`, y, r.height())
		y += r.height() + rowGap
	}
	c.writeAxis(&b)

	y = axisHeight
	for _, r := range c.Rows {
		for _, bar := range r.Bars {
			if bar.Height == 0 {
				bar.Top = 2
				bar.Height = r.height() - 4
			}
			bar.Top += y
			c.writeBar(&b, bar)
		}
		c.writeLabelsAbove(&b, r, y)
		y += r.height() + rowGap
	}
	for _, mark := range c.Marks {
		mark.Top = axisHeight - 6
		mark.Height = y - axisHeight
		c.writeBar(&b, mark)
	}
	return b.String()
}

func (c *Chart) isVisible(bar Bar) bool { return !bar.To.Before(c.From) && !bar.From.After(c.To) }

// writeLabelsAbove writes the labels above the bars of the row at y. Where labels would overlap, the longer bar wins.
func (c *Chart) writeLabelsAbove(b *strings.Builder, r Row, y int) {
	bars := slices.DeleteFunc(slices.Clone(r.Bars), func(bar Bar) bool { return bar.Above == "" || !c.isVisible(bar) })
	slices.SortStableFunc(bars, func(a, b Bar) int { return cmp.Compare(b.To.Sub(b.From), a.To.Sub(a.From)) })
	type span struct{ left, right float64 } // in percent
	var taken []span
	for _, bar := range bars {
		width := 100 * float64(textWidth(bar.Above)+letterWidth) / float64(c.Width)
		x := c.x(bar.From)
		label := span{x, x + width}
		anchor := "start"
		if label.right > 100 {
			x = c.x(bar.To)
			label = span{x - width, x}
			anchor = "end"
		}
		if slices.ContainsFunc(taken, func(other span) bool { return label.left < other.right && other.left < label.right }) {
			continue
		}
		taken = append(taken, label)
		fmt.Fprintf(b, `<text x="%.3f%%" y="%d" class="above" text-anchor="%s">%s</text>`,
			x, y+bar.Top-3, anchor, html.EscapeString(bar.Above))
	}
}

func (c *Chart) writeBar(b *strings.Builder, bar Bar) {
	if !c.isVisible(bar) {
		return
	}
	x := c.x(bar.From)
	width := max(c.x(bar.To)-x, minBarWidth) // a bar without width would be invisible
	var shape strings.Builder
	fmt.Fprintf(&shape, `<rect x="%.3f%%" y="%d" width="%.3f%%" height="%d" class="%s"`,
		x, bar.Top, width, bar.Height, bar.Class)
	if bar.ID != "" {
		fmt.Fprintf(&shape, ` id="%s"`, bar.ID)
	}
	if bar.Fill != "" {
		fmt.Fprintf(&shape, ` fill="%s"`, bar.Fill)
	}
	fmt.Fprintf(&shape, `><title>%s</title></rect>`, html.EscapeString(bar.Title))

	if label := bar.label(width / 100 * float64(c.Width)); label != "" {
		position := fmt.Sprintf(`x="%.3f%%" dx="3"`, x)
		if !bar.To.Before(c.To) {
			// A narrow screen shows only the right end of the timeline, so the last bar has its label there.
			position = fmt.Sprintf(`x="%.3f%%" dx="-3" text-anchor="end"`, x+width)
		}
		fmt.Fprintf(&shape, `<text %s y="%d" class="label">%s</text>`,
			position, bar.Top+bar.Height/2+4, html.EscapeString(label))
	}
	b.WriteString(linked(bar.Link, shape.String()))
	b.WriteByte('\n')
}

// label returns the text that fits into a bar of a width in pixels, or "" if none does.
func (bar Bar) label(width float64) string {
	fits := func(text string) bool { return text != "" && float64(textWidth(text)+4) < width }
	switch {
	case fits(bar.Text) && len([]rune(bar.Text)) <= maxNameLength:
		return bar.Text
	case fits(bar.Short):
		return bar.Short
	}
	return ""
}

// textWidth estimates the width of a text in pixels.
func textWidth(text string) int { return letterWidth * len([]rune(text)) }

func linked(to, content string) string {
	if to == "" {
		return content
	}
	return fmt.Sprintf(`<a href="%s">%s</a>`, html.EscapeString(to), content)
}

// x returns the position of a time on the axis in percent, clamped to the chart.
func (c *Chart) x(at time.Time) float64 {
	return 100 * min(max(float64(at.Sub(c.From))/float64(max(c.To.Sub(c.From), 1)), 0), 1)
}

// tickIntervals are the possible distances between two ticks of the axis.
var tickIntervals = []time.Duration{
	10 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute,
	time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour,
}

func (c *Chart) writeAxis(b *strings.Builder) {
	step := tickIntervals[len(tickIntervals)-1]
	for _, s := range tickIntervals {
		if float64(s)/float64(max(c.To.Sub(c.From), 1))*float64(c.Width) >= minTickWidth {
			step = s
			break
		}
	}
	for at := roundUp(c.From, step); !at.After(c.To); at = at.Add(step) {
		x := c.x(at)
		fmt.Fprintf(b, `<line x1="%.3f%%" x2="%.3f%%" y1="%d" y2="%d" class="grid"/>`, x, x, axisHeight-4, c.height())
		if x/100*float64(c.Width) < float64(c.Width-minTickWidth/2) {
			fmt.Fprintf(b, `<text x="%.3f%%" dx="2" y="12" class="tick">%s</text>`, x, at.Local().Format(layoutFor(step)))
		}
	}
}

// roundUp returns the first time not before at that is a multiple of step in local time.
func roundUp(at time.Time, step time.Duration) time.Time {
	_, offset := at.Local().Zone()
	shift := time.Duration(offset) * time.Second
	rounded := at.Add(shift).Truncate(step).Add(-shift)
	if rounded.Before(at) {
		rounded = rounded.Add(step)
	}
	return rounded
}

func layoutFor(step time.Duration) string {
	switch {
	case step < time.Second:
		return "15:04:05.00"
	case step < time.Minute:
		return "15:04:05"
	case step < 24*time.Hour:
		return "Mon 15:04"
	}
	return "2 Jan"
}
