package main

import (
	"strings"
	"testing"
	"time"
)

// The pages must render even if most jobs have failed, so that a run is never lost.
func TestRenderIncompleteResults(t *testing.T) {
	r := &results{
		Trials: []trial{{Setting: "vipd", Fault: cableCut.id, Downtime: 912 * time.Millisecond}},
		Failed: []string{"vipd hang"},
	}
	files, err := render(r, readmeBegin+readmeEnd)
	if err != nil {
		t.Fatal(err)
	}
	page := files["docs/measurements.md"]
	for _, want := range []string{"| 910 ms (910 ms to 910 ms) |", "| n/a |", "vipd hang"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not contain %q", want)
		}
	}
	if strings.Contains(page, " 0 MiB") {
		t.Error("the page shows a cost that was not measured as zero")
	}
}

// The pages and the README's figures must be those of the saved results. To update them, run: go run ./e2e/bench render
func TestPagesAreCurrent(t *testing.T) {
	t.Chdir("../..")
	r, err := loadResults(resultsPath)
	if err != nil {
		t.Fatal(err)
	}
	files, err := render(r, readText("README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if readText(path) != want {
			t.Errorf("%s is out of date", path)
		}
		if strings.Contains(want, notMeasured) {
			t.Errorf("%s has a cell that the plan has not measured", path)
		}
	}
}
