package overview

import (
	"cmp"
	"fmt"

	"vipd/cluster/state"
)

// EventText returns what happened, why, and by whose command.
func EventText(e *state.Event) string {
	text := e.Node
	switch e.Kind {
	case state.EventHolder:
		text = fmt.Sprintf("%s: %s → %s", e.Group, cmp.Or(e.From, "NOBODY"), cmp.Or(e.Node, "NOBODY"))
	case state.EventActive:
		text = fmt.Sprintf("%s is on %s", e.Group, e.Node)
		if e.Duration > 0 {
			text += ", after an interruption of at most " + state.BriefDuration(e.Duration)
		}
	case state.EventFailing:
		text = fmt.Sprintf("%s: %s fails", e.Node, e.Subject)
	case state.EventRecovered:
		text = fmt.Sprintf("%s: %s has recovered", e.Node, e.Subject)
	case state.EventPaused:
		text = "automatic moves are paused"
		if e.Duration > 0 {
			text += fmt.Sprintf(", for %v", e.Duration)
		}
	case state.EventResumed:
		text = "automatic moves are enabled again"
	case state.EventDrill:
		text = fmt.Sprintf("%s stops renewing its lease for %v", e.Node, e.Duration)
	case state.EventRestartHold:
		text = fmt.Sprintf("%s, for %v", e.Node, e.Duration)
	}
	switch {
	case text == "" || e.Why.Node == text: // which the reason names
		text = e.Reason
	case e.Reason != "":
		text += ": " + e.Reason
	}
	if e.From != "" && !e.ServedAt.IsZero() {
		if e.Duration > 0 {
			text += "; downtime at most " + state.BriefDuration(e.Duration)
		} else {
			text += "; downtime unknown"
		}
	}
	if e.By != nil {
		text += " (" + e.By.String() + ")"
	}
	return text
}
