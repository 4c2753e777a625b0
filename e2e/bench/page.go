package main

import (
	"bytes"
	"embed"
	"fmt"
	"path/filepath"
	"strings"
	"text/template"
	"time"
)

//go:embed *.md.tmpl
var templates embed.FS

// page is a generated document with one chart. All paths are relative to the root of the repository.
type page struct {
	// name is the base name of the results, the template, the document and the chart.
	name string
	// view returns the template's data.
	view  func(*results) any
	chart func(*results) string
}

func (p page) resultsPath() string { return filepath.Join("e2e/bench/results", p.name+".json") }

// publish saves the results of a complete run and regenerates the page.
func (p page) publish(r *results) error {
	r.finish()
	if err := r.save(p.resultsPath()); err != nil {
		return err
	}
	return p.regenerate()
}

// rescue saves the results of a run that ended with an error, and leaves the page alone.
func (p page) rescue(r *results, cause error) error {
	r.finish()
	path := filepath.Join("bin", p.name+"-incomplete.json")
	if err := r.save(path); err != nil {
		return fmt.Errorf("%w; saving the results so far also failed: %w", cause, err)
	}
	return fmt.Errorf("%w; the results so far are in %s", cause, path)
}

// regenerate writes the document and the chart from the saved results.
func (p page) regenerate() error {
	r, err := loadResults(p.resultsPath())
	if err != nil {
		return err
	}
	files, err := p.render(r)
	if err != nil {
		return err
	}
	for path, content := range files {
		if err := writeFile(path, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// render returns the document and the chart, by path.
func (p page) render(r *results) (map[string]string, error) {
	functions := template.FuncMap{
		"join":     strings.Join,
		"duration": formatDuration,
		"minutes":  func(d time.Duration) string { return fmt.Sprintf("%.0f minutes", d.Minutes()) },
		"median":   func(setting, fault string) string { return r.cell(setting, fault).median() },
	}
	name := p.name + ".md.tmpl"
	t, err := template.New(name).Funcs(functions).ParseFS(templates, name)
	if err != nil {
		return nil, err
	}
	var document bytes.Buffer
	if err := t.Execute(&document, p.view(r)); err != nil {
		return nil, err
	}
	return map[string]string{"docs/" + p.name + ".md": document.String(), "docs/" + p.name + ".svg": p.chart(r)}, nil
}

// table is a Markdown table. Its first row is the header.
type table [][]string

func (t table) String() string {
	var lines []string
	for i, row := range t {
		lines = append(lines, "| "+strings.Join(row, " | ")+" |")
		if i == 0 {
			lines = append(lines, strings.Repeat("|---", len(row))+"|")
		}
	}
	return strings.Join(lines, "\n")
}

// formatDuration rounds to what the measurements can resolve.
func formatDuration(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d < time.Millisecond:
		return "under 1 ms"
	case d < 100*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
	case d < 995*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Round(10*time.Millisecond).Milliseconds())
	default:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
}

// formatRange formats the smallest and the largest number of runs.
func formatRange(low, high int) string {
	if low == high {
		return fmt.Sprint(low)
	}
	return fmt.Sprintf("%d to %d", low, high)
}

func formatCPU(cost idleCost) string {
	if cost.CPU < 0.095 {
		return fmt.Sprintf("%.2f %%", cost.CPU)
	}
	return fmt.Sprintf("%.1f %%", cost.CPU)
}

func formatMemory(cost idleCost) string { return fmt.Sprintf("%.0f MiB", float64(cost.MemoryKiB)/1024) }
