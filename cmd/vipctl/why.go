package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
)

func (c *ctl) whyCommand() *cobra.Command {
	var r api.WhyRequest
	return command(c, &cobra.Command{
		Use:   "why GROUP",
		Short: "Explain the state of a group, and rank the nodes for it",
		Long: `why shows the state of a group and its problems, why the group is where it is, its last outage, and
which nodes take over if the holder fails.

It then ranks the nodes, the best first. PRIORITY is the configured priority, adjusted by the
weights of health checks and of missing bond links; the line below each node shows the sum. If the
group preempts, the first eligible node takes it from a holder with a lower priority.

Some nodes rank last, whatever their priority:
  - a node that has lost the group twice within a minute, until it has been stable for the group's damping time
    (vipctl move overrides this)
  - a node on which a service check or the probes of the group have failed, for the same time
  - a node whose check fails, if it passes on no other node
  - a node whose kernel rejects an address of the group
  - a node whose interface loses frames, or has received nothing since its link came up
  - a node that holds a group that must be kept apart from this one

Among nodes of equal rank, the holder comes first, then the node with the fewest groups.`,
		Example: "  vipctl why web\n  vipctl why web -o json | jq -r '.nodes[] | select(.eligible).node'",
	}, &r, whyText, &r.Group)
}

func whyText(g api.GroupStatus, p paint) string {
	summary := p.head(g.Summary)
	if !g.State.Up() {
		summary = p.bad(g.Summary)
	}
	view := statusView{paint: p, now: time.Now()}
	sections := []string{summary + "\n", view.conditions(g.Conditions), assignmentText(g), rankingTable(g, p)}
	return strings.Join(slices.DeleteFunc(sections, func(section string) bool { return section == "" }), "\n")
}

// assignmentText says why a group was assigned to its node, when it was last down, and who would take over.
func assignmentText(g api.GroupStatus) string {
	var b strings.Builder
	switch {
	case g.Settled():
		fmt.Fprintf(&b, "Assigned to %s: %s.\n", g.Assigned, g.Reason)
	case g.Assigned != "":
		fmt.Fprintf(&b, "Last assigned to %s: %s.\n", g.Assigned, g.Reason)
	default:
		fmt.Fprintf(&b, "Not assigned to any node: %s.\n", g.Reason)
	}
	if remedy := g.Why.Remedy(); remedy != "" {
		fmt.Fprintln(&b, remedy)
	}
	if g.Preferred != "" {
		fmt.Fprintln(&b, pinnedText(g))
	}
	if e := g.LastOutage; e != nil && g.State.Up() { // Otherwise the last outage is the one that is going on.
		fmt.Fprintf(&b, "Last outage: downtime %s, until %s",
			overview.Downtime(e), e.ServedSince().Local().Format("2 Jan 15:04:05"))
		if e.Reason != "" {
			fmt.Fprintf(&b, " (%s)", e.Reason)
		}
		b.WriteString(".\n")
	}
	waitsForRole := slices.ContainsFunc(g.Nodes, func(n api.Candidate) bool { return n.Cause == state.LacksRole })
	switch {
	case g.Holder == "":
	case len(g.Next) > 0:
		fmt.Fprintf(&b, "Next in line if %s fails: %s.\n", g.Holder, strings.Join(g.Next, ", then "))
	case waitsForRole:
		fmt.Fprintf(&b, "If %s fails, the group moves to the node that takes over its role.\n", g.Holder)
	default:
		fmt.Fprintf(&b, "No node is next in line if %s fails.\n", g.Holder)
	}
	return b.String()
}

// rankingTable is empty while the state of the group is unknown, because the ranking is then outdated too.
func rankingTable(g api.GroupStatus, p paint) string {
	if len(g.Nodes) == 0 || (g.State == api.GroupUnknown && g.Holder == "") {
		return ""
	}
	rows := make([]row, len(g.Nodes))
	for i, n := range g.Nodes {
		priority := "-"
		if n.Priority > 0 {
			priority = fmt.Sprint(n.Priority)
		}
		reasons := slices.DeleteFunc([]string{n.Why, n.Adjusted}, func(reason string) bool { return reason == "" })
		rows[i] = row{
			cells: []string{n.Node, priority, candidateStatus(g, n), orDash(strings.Join(reasons, "; "))},
			notes: priorityNotes(n),
			bad:   !n.Eligible,
		}
	}
	return table(p, []string{"NODE", "PRIORITY", "STATUS", "REASON"}, rows)
}

func candidateStatus(g api.GroupStatus, n api.Candidate) string {
	switch {
	case g.Holder == n.Node:
		return "holder"
	case n.Eligible && n.Damped != "":
		return "not preferred"
	case n.Eligible:
		return "eligible"
	case n.Cause == state.LacksRole:
		return "in another role"
	case n.Priority > 0:
		return "gets no new groups"
	}
	return "not eligible"
}

// priorityNotes lists the terms of a node's priority, and whatever takes precedence over it.
func priorityNotes(n api.Candidate) []string {
	var notes, terms []string
	total := 0
	for _, term := range n.Terms {
		total += term.By
		terms = append(terms, fmt.Sprintf("%+d: %s", term.By, term.What))
	}
	if len(terms) > 0 {
		if total != n.Priority {
			terms = append(terms, fmt.Sprintf("= %d, limited to the range 1 to 254", total))
		}
		notes = append(notes, strings.Join(terms, "; "))
	}
	if n.HoldingPriority > n.Priority {
		notes = append(notes, fmt.Sprintf("%d while it holds the group, so that a missing bond link causes no move",
			n.HoldingPriority))
	}
	if n.ApartConflicts > 0 {
		notes = append(notes,
			fmt.Sprintf("groups on this node that must be kept apart from this one: %d", n.ApartConflicts))
	}
	if n.Damped != "" {
		notes = append(notes, n.Damped)
	}
	return notes
}
