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

	isRare bool // the single events need not show it
}

var knownFailures = []knownFailure{
	{
		defect:    "Status and the history take a standby's failed service check for an outage",
		trial:     `^service check.*(eth. (loses|cut|pulled)|standby: (machine|daemon hangs))`,
		complaint: `but the history has [0-9]|is unreachable .* but clients are served`,
	},
	{
		defect:    "The history lacks the moment for which a fence closes before a late renewal",
		trial:     `loses 40 percent`,
		complaint: `was down for [0-9.]+ms, but the history has only`,
	},
	{
		defect:    "A node that misses a new holder's reports says that nobody serves",
		trial:     `holder: .* loses 40 percent`,
		complaint: `is down on .* but clients are served`,

		isRare: true,
	},
	{
		defect:    "The history has moves to hosts that never served",
		trial:     `service fails everywhere|switch reboots|loses 40 percent`,
		complaint: `was held by .* but the history has`,
	},
	{
		defect:    "The history lacks moves and outages of the VRRP fallback",
		trial:     `^(router )?pair`,
		complaint: `but the history has`,
	},
	{
		defect:    "A group moves when a check begins or ends to fail on all hosts, and the history is wrong about it",
		trial:     `gateway ignores checks|^(weighted|service) check.*service fails everywhere`,
		complaint: `was held by [a-z,]+$|was down for ([0-9.]+[mµ]s|1\.[0-9]+s), want at most|but the history has`,
	},
	{
		defect:    "A dead port goes unnoticed while the path between two hosts is cut or loses frames",
		trial:     `eth. (cut|drops).*(path to a peer cut|eth. loses)|(path to a peer cut|eth. loses).*eth. (cut|drops)`,
		complaint: `was down for .* want at most`,

		isRare: true,
	},
	{
		defect:    "The fallback starts late if a host of a pair restarts while its peer has a fault",
		trial:     `^(router )?pair.*: .*: (daemon crashes and restarts|daemon restarted|disk full)`,
		complaint: `was down for ([5-9]|1[0-2])\.[0-9]+s, want at most`,

		isRare: true,
	},
	{
		defect:    "A preferred host with a bad cable takes its group back, and loses it again",
		trial:     `loses 40 percent, 30s`,
		complaint: `was down for [0-9.]+ms after .* had healed`,

		isRare: true,
	},
	{
		defect:    "A vrrp section delays the move back to a host that was cut off",
		trial:     `^vrrp section.*holder: (UDP blocked|eth0|machine)`,
		complaint: `was down for [345]\.[0-9]+s, (want at most|but the history has [0-9])`,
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
		if !failuresSeen[k.defect] && !k.isRare {
			t.Errorf("no trial shows this failure any more, so delete it from the list: %s", k.defect)
		}
	}
}
