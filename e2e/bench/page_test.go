package main

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"
)

// A page must render even if most jobs have failed, so that a run of hours is never lost.
func TestRenderIncompleteResults(t *testing.T) {
	r := &results{
		Trials:       []trial{{Setting: "vipd", Fault: cableCut.id, Downtime: 912 * time.Millisecond}},
		LongestPause: map[string]time.Duration{"vipd": 750 * time.Millisecond},
		Failed:       []string{"ctdb hang"},
	}
	for _, p := range []page{comparisonPage, benchmarkPage} {
		files, err := p.render(r)
		if err != nil {
			t.Fatalf("render %s: %v", p.name, err)
		}
		document := files["docs/"+p.name+".md"]
		for _, want := range []string{"910 ms with vipd", "n/a with", "ctdb hang"} {
			if !strings.Contains(document, want) {
				t.Errorf("%s.md does not contain %q", p.name, want)
			}
		}
		if strings.Contains(document, " 0 MiB") {
			t.Errorf("%s.md shows a cost that was not measured as zero", p.name)
		}
		if err := xml.Unmarshal([]byte(files["docs/"+p.name+".svg"]), &struct{}{}); err != nil {
			t.Errorf("%s.svg: %v", p.name, err)
		}
	}
}

// The pages and the README's figures must be those of the saved results. To update them, run: go run ./e2e/bench render
func TestPagesAreCurrent(t *testing.T) {
	t.Chdir("../..")
	for _, p := range []page{comparisonPage, benchmarkPage} {
		r, err := loadResults(p.resultsPath())
		if err != nil {
			t.Fatal(err)
		}
		files, err := p.render(r)
		if err == nil && p.readmeSection != "" {
			files["README.md"], err = p.updateReadme(readText("README.md"), r)
		}
		if err != nil {
			t.Fatal(err)
		}
		for path, want := range files {
			if readText(path) != want {
				t.Errorf("%s is out of date", path)
			}
		}
	}
}
