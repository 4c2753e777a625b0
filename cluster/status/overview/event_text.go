package overview

import (
	"cmp"
	"fmt"
	"strings"

	"vipd/cluster/core/state"
)

// EventText describes an event in one line: what happened, why, the downtime, and the operator who caused it.
// e.Reason must be set, as it is in the events that the API returns.
func EventText(e *state.Event) string {
	text := summary(e)
	reasonNamesNode := text == e.Why.Node
	switch {
	case text == "" || reasonNamesNode:
		text = e.Reason
	case e.Reason != "" && e.Kind == state.EventHolder:
		text += ", because " + e.Reason
	case e.Reason != "" && e.Kind == state.EventActive:
		text += ", after an outage because " + e.Reason
	case e.Reason != "" && e.Kind == state.EventFailing:
		text += " (" + e.Reason + ")"
	case e.Reason != "":
		text += ": " + e.Reason
	}
	if e.EndsOutage() {
		text += "; downtime " + Downtime(e)
	}
	if e.By != nil {
		text += " (" + e.By.String() + ")"
	}
	return text
}

// Downtime returns "at most" and the length of the outage that an event ended, or "unknown".
func Downtime(e *state.Event) string {
	if e.Duration == 0 {
		return "unknown"
	}
	return "at most " + state.BriefDuration(e.Duration)
}

// summary says what happened. For most kinds that is just the node's name, because the kind is shown beside it.
func summary(e *state.Event) string {
	switch e.Kind {
	case state.EventHolder:
		if e.From == e.Node {
			return fmt.Sprintf("%s is back on %s", e.Group, e.Node)
		}
		return fmt.Sprintf("%s: %s → %s", e.Group, cmp.Or(e.From, "no node"), cmp.Or(e.Node, "no node"))
	case state.EventActive:
		return fmt.Sprintf("%s is served again by %s", e.Group, e.Node)
	case state.EventStarted, state.EventReturned:
		if e.Why.Cause != "" {
			return e.Node + " is back"
		}
	case state.EventFailing:
		return fmt.Sprintf("%s is failing on %s", e.Subject, e.Node)
	case state.EventRecovered:
		if strings.HasPrefix(e.Subject, "group ") { // Such a verdict also ends without a test.
			return fmt.Sprintf("the failure of %s on %s no longer counts", e.Subject, e.Node)
		}
		return fmt.Sprintf("%s has recovered on %s", e.Subject, e.Node)
	case state.EventPaused:
		if e.Duration > 0 {
			return fmt.Sprintf("automatic moves are paused for %v", e.Duration)
		}
		return "automatic moves are paused"
	case state.EventResumed:
		return "automatic moves are enabled again"
	case state.EventReadmitted:
		return fmt.Sprintf("%s may hold %s again", e.Node, e.Group)
	case state.EventDrill:
		return fmt.Sprintf("%s stops renewing its lease for %v", e.Node, e.Duration)
	case state.EventRestartHold:
		return fmt.Sprintf("%s has a restart-hold of %v", e.Node, e.Duration)
	}
	return e.Node
}
