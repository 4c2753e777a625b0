package main

import (
	"slices"
	"strings"
	"testing"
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
