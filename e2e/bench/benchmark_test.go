package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSelectByID(t *testing.T) {
	jobs := []string{"cut", "move", "cut", "move"}
	identity := func(id string) string { return id }

	if got, err := selectByID(jobs, "", identity); err != nil || !slices.Equal(got, jobs) {
		t.Errorf("an empty list selects %v (%v), want all", got, err)
	}
	if got, err := selectByID(jobs, "cut", identity); err != nil || !slices.Equal(got, []string{"cut", "cut"}) {
		t.Errorf("cut selects %v (%v), want both repetitions", got, err)
	}
	_, err := selectByID(jobs, "cut,typo", identity)
	if want := `"typo"; choose from cut, move`; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("error = %v, want one that ends with %s", err, want)
	}
}

// A resumed run measures exactly what the interrupted one lacks, and only on the same setup.
func TestResume(t *testing.T) {
	path := filepath.Join(t.TempDir(), "checkpoint.json")
	runnerOf := func(version string) *runner {
		return &runner{checkpoint: path, results: &results{Versions: []string{version}, LongestPause: map[string]time.Duration{}}}
	}
	runnerOf("vipd 1").record(func(r *results) {
		r.LongestPause["vipd"] = 0
		r.Trials = []trial{{Setting: "vipd", Fault: cableCut.id}, {Setting: "keepalived", Fault: cableCut.id}}
		r.Failed = []string{"vipd idle"}
	})
	if err := runnerOf("vipd 2").resume(); err == nil {
		t.Error("a run of another version was resumed")
	}
	if err := runnerOf("vipd 1").checkNothingToResume(); err == nil {
		t.Error("a new run may overwrite the checkpoint")
	}

	r := runnerOf("vipd 1")
	if err := r.resume(); err != nil {
		t.Fatal(err)
	}
	jobs := append([]job{r.idleJob(), r.longestPauseJob()}, r.trialJobs([]fault{cableCut}, 3)...)
	var remaining []string
	for _, j := range (batch{setting{id: "vipd"}, jobs}).without(r.results).jobs {
		remaining = append(remaining, j.id)
	}
	if want := []string{idleID, cableCut.id, cableCut.id}; !slices.Equal(remaining, want) || r.results.failure() != nil {
		t.Errorf("the jobs %v remain, and %v have failed; want %v and none", remaining, r.results.Failed, want)
	}
}
