package world

import (
	"regexp"
	"slices"
	"testing"
)

// knownFailure is a defect of vipd that the trials find, and that has not been fixed yet. Delete its entry with the fix.
type knownFailure struct {
	defect    string
	trial     string // a regular expression for the names of the trials that show the defect
	complaint string // a regular expression for what the judge says in them
}

var knownFailures = []knownFailure{
	{
		defect:    "A group depends on the cluster's network although it uses another one",
		trial:     `mgmt0|^two networks.*eth0`,
		complaint: `was held by [a-z,]+$|was down for .* want at most`,
	},
}

// failuresSeen has the defects that the trials have shown so far. Trials run one at a time.
var failuresSeen = map[string]bool{}

// complain fails the trial for each complaint that no known failure explains.
func (w *World) complain(tr trial, complaints []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, complaint := range complaints {
		i := slices.IndexFunc(knownFailures, func(k knownFailure) bool {
			return regexp.MustCompile(k.trial).MatchString(tr.String()) && regexp.MustCompile(k.complaint).MatchString(complaint)
		})
		if i < 0 {
			w.fail("%s: %s", tr, complaint)
			continue
		}
		w.note("known failure: %s: %s", knownFailures[i].defect, complaint)
		failuresSeen[knownFailures[i].defect] = true
	}
}

// checkKnownFailuresRemain fails if the list has an entry that no single event has needed, although one should.
func checkKnownFailuresRemain(t *testing.T) {
	for _, k := range knownFailures {
		if !failuresSeen[k.defect] {
			t.Errorf("no trial shows this failure any more, so delete it from the list: %s", k.defect)
		}
	}
}
