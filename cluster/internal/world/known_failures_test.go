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

	needsSeveralEvents bool
}

var knownFailures = []knownFailure{
	{
		defect:    "A verdict of a failed service or an unreachable address never ends",
		trial:     `^service check|drops VIPs|loses 40 percent`,
		complaint: `reports (service_failed|blackholed|single_point_of_failure)|cannot be drained|drill is refused|not the preferred host`,
	},
	{
		defect:    "A prober with a bad cable blames the holder",
		trial:     `eth. loses 40 percent`,
		complaint: `was held by [a-z,]+$|but clients are served|had healed`,
	},
	{
		defect:    "Status and the history take a standby's failed probe or check for an outage",
		trial:     `eth. (loses|cut outbound)|^service check.*standby: (machine|daemon hangs)`,
		complaint: `but the history has [0-9]|is unreachable .* but clients are served`,
	},
	{
		defect:    "The history lacks the moment for which a fence closes before a late renewal",
		trial:     `loses 40 percent`,
		complaint: `but the history has only`,
	},
	{
		defect:    "The history has moves to hosts that never served, and lacks some of the VRRP fallback",
		trial:     `^(router )?pair|service fails everywhere|switch reboots`,
		complaint: `but the history has`,
	},
	{
		defect:    "A leader that does not hear every host keeps leading, so a group gets no better holder",
		trial:     `(UDP blocked|path to a peer cut), 30s`,
		complaint: `had healed`,

		needsSeveralEvents: true,
	},
	{
		defect:    "A dead port goes unnoticed while the path between two hosts is cut",
		trial:     `eth. (cut|drops).*path to a peer cut|path to a peer cut.*eth. (cut|drops)`,
		complaint: `was down for .* want at most`,

		needsSeveralEvents: true,
	},
	{
		defect:    "A holder gives way to a restarted host although the gateway ignores both",
		trial:     `gateway ignores checks`,
		complaint: `was down for .* want at most|was held by [a-z,]+$`,

		needsSeveralEvents: true,
	},
	{
		defect:    "A vrrp section delays a move between vipd's own nodes",
		trial:     `^vrrp section`,
		complaint: `was down for .*(want at most|but the history has [0-9])`,
	},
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
		if !failuresSeen[k.defect] && !k.needsSeveralEvents {
			t.Errorf("no trial shows this failure any more, so delete it from the list: %s", k.defect)
		}
	}
}
