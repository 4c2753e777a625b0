package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	chartWidth = 860
	vipdColor  = "#2a6fb0"
	otherColor = "#6b7280"
)

// svg builds a chart. Coordinates are in pixels from the top left corner.
type svg struct{ strings.Builder }

func newSVG(height int, title string) *svg {
	s := &svg{}
	s.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" `+
		`font-family="DejaVu Sans, Segoe UI, Helvetica, Arial, sans-serif" font-size="13">`, chartWidth, height)
	s.add(`<title>%s</title>`, title)
	s.add(`<rect width="%d" height="%d" fill="#fff"/>`, chartWidth, height)
	s.add(`<text x="20" y="28" font-size="15" font-weight="bold">%s</text>`, title)
	return s
}

func (s *svg) add(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

func (s *svg) line(x1, y1, x2, y2 float64, color string) {
	s.add(`<path d="M%.0f %.0fL%.0f %.0f" stroke="%s"/>`, x1, y1, x2, y2, color)
}

// text draws a label. anchor is start, middle or end.
func (s *svg) text(x, y float64, anchor, color, text string) {
	s.add(`<text x="%.0f" y="%.0f" text-anchor="%s" fill="%s">%s</text>`, x, y, anchor, color, text)
}

func (s *svg) finish() string { return s.String() + "</svg>\n" }

func colorOf(setting string) string {
	if productName(setting) == "vipd" {
		return vipdColor
	}
	return otherColor
}

// The plot area of the comparison chart, and the range of both of its logarithmic axes.
const (
	plotLeft, plotRight = 90.0, 830.0
	plotTop, plotBottom = 50.0, 500.0
	axisMin, axisMax    = 30 * time.Millisecond, 100 * time.Second
)

// plotPosition maps a duration to the pixels between from and to.
func plotPosition(d time.Duration, from, to float64) float64 {
	share := math.Log(float64(max(d, axisMin))/float64(axisMin)) / math.Log(float64(axisMax/axisMin))
	return from + share*(to-from)
}

// point is a setting in the comparison chart.
type point struct {
	setting    string
	x, y       float64
	splitBrain bool
}

// comparisonChart plots each setting's failover time against the longest pause that it tolerates.
func comparisonChart(r *results) string {
	s := newSVG(590, "Faster failover tolerates shorter pauses")
	for d := 100 * time.Millisecond; d <= axisMax; d *= 10 {
		x := plotPosition(d, plotLeft, plotRight)
		y := plotPosition(d, plotBottom, plotTop)
		label := strings.Replace(formatDuration(d), ".0", "", 1)
		s.line(x, plotTop, x, plotBottom, "#e5e7eb")
		s.line(plotLeft, y, plotRight, y, "#e5e7eb")
		s.text(x, plotBottom+20, "middle", "#555", label)
		s.text(plotLeft-8, y+4, "end", "#555", label)
	}
	s.add(`<path d="M%.0f %.0fL%.0f %.0f" stroke="#9ca3af" stroke-dasharray="5 5"/>`,
		plotLeft, plotBottom, plotRight, plotTop)
	s.text((plotLeft+plotRight)/2, plotBottom+44, "middle", "#000", "Longest pause without a failover (more is better)")
	s.add(`<text transform="translate(24 %.0f) rotate(-90)" text-anchor="middle">%s</text>`,
		(plotTop+plotBottom)/2, "Downtime after a silent cut (less is better)")
	s.text(plotLeft, plotBottom+74, "start", "#555", "When the holder is partitioned: ● one holder, ○ two holders")
	s.text(plotRight, plotBottom+74, "end", "#555", "Dashed: downtime equals tolerated pause")

	// The area below the diagonal is always empty, so the labels go there, each below the previous one. A line to a point far
	// from the diagonal would cross the others, so such a point has its label right below.
	const farFromDiagonal = 110
	labelY := 0.0
	for _, p := range comparisonPoints(r) {
		color := colorOf(p.setting)
		if diagonalX(p.y)-p.x > farFromDiagonal {
			s.text(p.x, p.y+22, "middle", color, p.setting)
		} else {
			labelY = max(p.y+4, labelY+17)
			labelX := max(diagonalX(labelY), p.x) + 40
			s.line(p.x, p.y, labelX-4, labelY-4, "#c4c9d0")
			s.text(labelX, labelY, "start", color, p.setting)
		}
		// A ring is larger than a dot, so that both are visible when they coincide.
		if p.splitBrain {
			s.add(`<circle cx="%.0f" cy="%.0f" r="7" fill="none" stroke="%s" stroke-width="1.5"/>`, p.x, p.y, color)
		} else {
			s.add(`<circle cx="%.0f" cy="%.0f" r="4" fill="%s"/>`, p.x, p.y, color)
		}
	}
	return s.finish()
}

// diagonalX returns where the diagonal of the plot area is at the height y.
func diagonalX(y float64) float64 {
	return plotLeft + (plotBottom-y)*(plotRight-plotLeft)/(plotBottom-plotTop)
}

// comparisonPoints returns the measured settings from top to bottom.
func comparisonPoints(r *results) []point {
	var points []point
	for _, s := range comparedSettings("") {
		pause, measured := r.LongestPause[s.id]
		cuts := r.cell(s.id, cableCut.id)
		if !measured || len(cuts) == 0 {
			continue
		}
		points = append(points, point{
			setting:    s.id,
			x:          plotPosition(pause, plotLeft, plotRight),
			y:          plotPosition(cuts.medianDowntime(), plotBottom, plotTop),
			splitBrain: r.cell(s.id, "partition").longestTwoHolders() > 0,
		})
	}
	slices.SortStableFunc(points, func(a, b point) int { return cmp.Compare(a.y, b.y) })
	return points
}

// benchmarkChart draws one bar for each setting's median downtime after a cable cut.
func benchmarkChart(r *results) string {
	const barLeft, barSpace, rowHeight = 260.0, 520.0, 32
	settings := newBenchmarkSettings("").failover
	downtime := func(s setting) time.Duration { return r.cell(s.id, cableCut.id).medianDowntime() }
	longest := time.Millisecond
	for _, s := range settings {
		longest = max(longest, downtime(s))
	}
	chart := newSVG(60+rowHeight*len(settings), "Median downtime after the holder's cable is cut")
	for i, s := range settings {
		y := float64(50 + rowHeight*i)
		width := barSpace * downtime(s).Seconds() / longest.Seconds()
		chart.text(barLeft-10, y+16, "end", "#000", benchmarkLabels[s.id])
		chart.add(`<rect x="%.0f" y="%.0f" width="%.0f" height="22" fill="%s"/>`, barLeft, y, width, colorOf(s.id))
		chart.text(barLeft+width+8, y+16, "start", "#000", formatDuration(downtime(s)))
	}
	return chart.finish()
}
