package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

var comparisonPage = page{
	name:  "comparison",
	view:  func(r *results) any { return comparisonView{r, comparedSettings("")} },
	chart: comparisonChart,
	// The README takes all its figures from the comparison.
	readmeSection: "readme.md.tmpl",
}

// comparisonView is the data of comparison.md.tmpl.
type comparisonView struct {
	Results  *results
	settings []setting
}

// Defaults returns the table of the default settings.
func (v comparisonView) Defaults() table {
	return v.table(func(s setting) bool { return !strings.Contains(s.id, ":") })
}

// Tuned returns the table of the tuned settings.
func (v comparisonView) Tuned() table {
	return v.table(func(s setting) bool { return strings.Contains(s.id, ":") && !s.isSpecial })
}

// Special returns the table of the other settings.
func (v comparisonView) Special() table { return v.table(func(s setting) bool { return s.isSpecial }) }

// ByTolerance returns the failover times of vipd, keepalived and Pacemaker, sorted by the pause that they tolerate.
func (v comparisonView) ByTolerance() table {
	settings := slices.DeleteFunc(slices.Clone(v.settings), func(s setting) bool {
		return s.isUntuned || !slices.Contains([]string{"vipd", "keepalived", "pacemaker"}, productName(s.id))
	})
	slices.SortStableFunc(settings, func(a, b setting) int {
		return cmp.Compare(v.Results.LongestPause[a.id], v.Results.LongestPause[b.id])
	})
	t := table{{"", "Longest pause without a failover", "Downtime after a cut: median (best to worst run)"}}
	for _, s := range settings {
		t = append(t, []string{s.id, v.Pause(s.id), v.Results.cell(s.id, cableCut.id).medianAndRange()})
	}
	return t
}

func (v comparisonView) table(includes func(setting) bool) table {
	var t table
	addRow := func(title string, value func(setting) string) {
		row := []string{title}
		for _, s := range v.settings {
			if includes(s) {
				row = append(row, value(s))
			}
		}
		t = append(t, row)
	}
	addHeading := func(title string) { addRow("**"+title+"**", func(setting) string { return "" }) }
	addFaults := func(faults []fault) {
		for _, f := range faults {
			addRow(rowTitle(f.title, f.id), func(s setting) string { return v.Results.cell(s.id, f.id).summary(f) })
		}
	}

	addRow("", func(s setting) string { return s.id })
	addHeading("Where vipd loses")
	addFaults(vipdWeaknesses)
	addRow(rowTitle("Longest pause without a failover", longestPauseID), func(s setting) string { return v.Pause(s.id) })
	addRow(rowTitle("Idle CPU and memory per host", idleID), func(s setting) string { return v.Idle(s.id) })
	addHeading("The holder fails")
	addFaults(holderFailures)
	addHeading("Disturbances that need no failover")
	addFaults(disturbances)
	addHeading("Maintenance")
	addFaults(maintenance)
	addHeading("An open TCP connection")
	for _, f := range comparedFaults {
		if slices.Contains([]string{"cut", "stop", "move", "pause"}, f.id) {
			addRow(rowTitle(f.title, f.id), func(s setting) string { return v.Results.cell(s.id, f.id).connections() })
		}
	}
	addHeading("Measurement")
	addRow("Runs per cell", func(s setting) string { return runsPerCell(v.Results, s, comparedFaults) })
	addRow("Fault observed for up to", func(s setting) string { return fmt.Sprintf("%.0f s", s.window.Seconds()) })
	return t
}

func rowTitle(title, id string) string { return fmt.Sprintf("%s (`%s`)", title, id) }

// Pause returns the longest pause that a setting tolerated.
func (v comparisonView) Pause(setting string) string {
	pause, measured := v.Results.LongestPause[setting]
	switch {
	case !measured:
		return notMeasured
	case pause == 0:
		return "under " + formatDuration(slices.Min(pauseSteps()))
	default:
		return formatDuration(pause)
	}
}

// Idle returns the CPU time and the memory that a setting uses on an idle host.
func (v comparisonView) Idle(setting string) string {
	costs := v.Results.idleCosts(setting)
	if len(costs) == 0 {
		return notMeasured
	}
	return formatCPU(meanCost(costs)) + ", " + formatMemory(meanCost(costs))
}

// Configurations returns the files of each setting's first host. Files that an earlier setting has too are omitted.
func (v comparisonView) Configurations() string {
	settings := slices.Clone(v.settings)
	for _, s := range v.settings {
		if _, hasCheck := s.product.(serviceChecker); hasCheck && s.id == productName(s.id) {
			s.id += ": with a check"
			settings = append(settings, s.withServiceCheck())
		}
	}
	byProduct := slices.SortedStableFunc(slices.Values(settings), func(a, b setting) int {
		return strings.Compare(productName(a.id), productName(b.id))
	})
	var text strings.Builder
	shown := map[string]bool{}
	for _, s := range byProduct {
		var listing string
		files := s.product.files(1)
		for _, path := range slices.Sorted(maps.Keys(files)) {
			file := fmt.Sprintf("==> %s <==\n%s", path, files[path])
			if !shown[file] {
				listing += file
				shown[file] = true
			}
		}
		if p, ok := s.product.(vipd); ok && p.profile != "" {
			listing += "vipctl profile " + p.profile + "\n"
		}
		fmt.Fprintf(&text, "<details><summary>%s</summary>\n\n```\n%s```\n\n</details>\n", s.id, listing)
	}
	return text.String()
}

// productName returns the part of a setting's ID before the variant.
func productName(id string) string {
	name, _, _ := strings.Cut(id, ":")
	return name
}

func runsPerCell(r *results, s setting, faults []fault) string {
	low := math.MaxInt
	high := 0
	for _, f := range faults {
		runs := len(r.cell(s.id, f.id))
		low = min(low, runs)
		high = max(high, runs)
	}
	return formatRange(low, high)
}
