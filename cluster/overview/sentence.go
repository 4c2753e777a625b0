// Package overview shows a cluster to people: its health in one sentence, with a list of its problems and the commands that
// solve them ([Of]), and its history as a [Chart].
package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// Level says how bad something is.
type Level string

// The levels.
const (
	OK      Level = "ok"      // every group is held, and would be after another failure
	Warning Level = "warning" // every group is held, but something needs attention
	Bad     Level = "bad"     // a group is not held or not reached, or this node cannot tell
)

// Overview is a cluster's health at a glance.
type Overview struct {
	Level    Level
	Sentence string
	Problems []Problem // the worst first
	// Spare is how many more nodes may fail while every group is still held; -1: unknown.
	Spare int
}

// Of returns the overview of a cluster as one node sees it.
func Of(s api.Status) Overview {
	o := Overview{Level: Bad, Spare: -1, Problems: problems(s)}
	slices.SortStableFunc(o.Problems, func(a, b Problem) int { return rank(a.Level) - rank(b.Level) })
	free := unheld(s)
	silent := groupsWhere(s, func(g api.GroupStatus) bool { return !g.IsReached() })
	unsure := groupsWhere(s, func(g api.GroupStatus) bool { return g.Unanswered != nil && len(g.Unanswered.Answered) == 0 })
	switch {
	case s.Cluster == "":
		o.Sentence = s.Node + " is not in a cluster yet, so it holds nothing."
	case !s.Quorum && alone(s):
		o.Sentence = cutOff(s) + ", so it holds only groups that fall back to VRRP."
	case !s.Quorum:
		o.Sentence = cutOff(s) + ", so it holds nothing." + missed(s)
	case s.CatchingUp:
		o.Sentence = s.Node + " has just started, and does not know yet who holds what."
	case len(s.Groups) == 0:
		o.Level, o.Sentence = Warning, "The cluster works, but has no groups yet."
	case len(free) > 0:
		o.Sentence = failures(s) + down(s, free)
	case len(silent) > 0:
		o.Sentence = fmt.Sprintf("%sClients do not reach %s (%d of %s)%s.", failures(s), enumerate(silent), len(silent), count(len(s.Groups), "group"), clock(" since ", unansweredSince(s)))
	case len(unsure) > 0:
		o.Level, o.Sentence = Warning, fmt.Sprintf("%sNobody can tell whether clients reach %s (%d of %s).", failures(s), enumerate(unsure), len(unsure), count(len(s.Groups), "group"))
	default:
		o.Spare = spare(s)
		o.Level, o.Sentence = held(s, o.Spare)
	}
	if len(o.Problems) > 0 && rank(o.Problems[0].Level) < rank(o.Level) {
		o.Level = o.Problems[0].Level
	}
	return o
}

// down says what nobody holds, and since when.
func down(s api.Status, free []string) string {
	var since time.Time
	var addresses []string
	for _, g := range s.Groups {
		if slices.Contains(free, g.Name) {
			addresses = append(addresses, ips(g)...)
			if since.IsZero() || g.Since.Before(since) {
				since = g.Since
			}
		}
	}
	text := fmt.Sprintf("Nobody holds %s (%d of %s)", enumerate(free), len(free), count(len(s.Groups), "group"))
	if len(free) == 1 && len(addresses) > 0 && !since.IsZero() {
		text += ": " + enumerate(addresses) + " " + areDown(len(addresses)) + clock(" since ", since)
	} else {
		text += clock(", the first since ", since)
	}
	return text + "."
}

// ips returns a group's addresses without their prefix lengths.
func ips(g api.GroupStatus) (list []string) {
	for _, a := range g.Addresses {
		ip, _, _ := strings.Cut(a, "/")
		list = append(list, ip)
	}
	return list
}

func areDown(addresses int) string {
	if addresses == 1 {
		return "has been down"
	}
	return "have been down"
}

// cutOff says that the answering node has no majority, and since when.
func cutOff(s api.Status) string {
	if s.AloneSince.IsZero() {
		return s.Node + " reaches no majority of the nodes"
	}
	return s.Node + " has reached no majority of the nodes" + clock(" since ", s.AloneSince)
}

// missed says which addresses the answering node had when it lost the majority. It does not know whether another one has them.
func missed(s api.Status) string {
	var addresses []string
	for _, g := range s.Groups {
		if g.Holder == s.Node {
			addresses = append(addresses, ips(g)...)
		}
	}
	if len(addresses) == 0 || s.AloneSince.IsZero() {
		return ""
	}
	return " Unless another node has taken over, " + enumerate(addresses) + " " + areDown(len(addresses)) + " since then."
}

// clock returns a time after a text; "" if it is unknown.
func clock(before string, at time.Time) string {
	switch {
	case at.IsZero():
		return ""
	case time.Since(at) > 12*time.Hour:
		return before + at.Local().Format("2 Jan 15:04")
	}
	return before + at.Local().Format("15:04:05")
}

func rank(l Level) int { return slices.Index([]Level{Bad, Warning, OK}, l) }

func held(s api.Status, spare int) (Level, string) {
	failed := failures(s)
	all := failed + s.Groups[0].Name + " is held"
	if n := len(s.Groups); n > 1 {
		all = fmt.Sprintf("%sAll %d groups are held", failed, n)
	}
	more := ""
	if failed != "" {
		more = " more"
	}
	switch {
	case s.Paused != nil:
		return Warning, all + ", but nobody takes over if a node fails: automatic moves are paused."
	case spare == 0:
		return Warning, all + ", but the next failure would be an outage."
	case spare == 1:
		return OK, fmt.Sprintf("%s. One%s node can fail without an outage.", all, more)
	}
	return OK, fmt.Sprintf("%s. Any %d%s nodes can fail without an outage.", all, spare, more)
}

func failures(s api.Status) string {
	var names []string
	for _, n := range s.Nodes {
		if n.State == api.Failed {
			names = append(names, n.Name)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return names[0] + " has failed. "
	}
	return enumerate(names) + " have failed. "
}

// alone reports whether this node runs a virtual router without a majority.
func alone(s api.Status) bool {
	return slices.ContainsFunc(s.Groups, func(g api.GroupStatus) bool { return g.VRRP != nil && g.VRRP.Alone })
}

// spare returns how many nodes may fail before the majority is lost, or a group has no node that could hold it.
func spare(s api.Status) int {
	_, left := Voters(s)
	for _, g := range s.Groups {
		left = min(left, Eligible(g)-1)
	}
	return max(left, 0)
}

// Voters returns how many voters there are, and how many of them may fail before the majority is lost; below 0: it is lost.
func Voters(s api.Status) (voters, spare int) {
	alive := 0
	for _, n := range s.Nodes {
		if n.Role == "learner" {
			continue
		}
		voters++
		if n.State == api.Alive {
			alive++
		}
	}
	return voters, alive - (voters/2 + 1)
}

// Eligible returns how many nodes could hold a group, its holder among them. A database's replica counts as well: it becomes
// the primary when the primary dies.
func Eligible(g api.GroupStatus) (count int) {
	for _, n := range g.Nodes {
		if n.Eligible || n.Cause == state.LacksRole {
			count++
		}
	}
	return count + g.OtherNodes
}

func unheld(s api.Status) (names []string) {
	for _, g := range s.Groups {
		// A member releases an address within milliseconds. A host outside the cluster may have it for days.
		byOther := g.Waiting != "" && !slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.Name == g.Waiting })
		if g.Holder == "" || byOther {
			names = append(names, g.Name)
		}
	}
	return names
}

// unansweredSince returns when clients first did not reach one of the groups that they do not reach now.
func unansweredSince(s api.Status) (first time.Time) {
	for _, g := range s.Groups {
		if g.IsReached() {
			continue
		}
		var since time.Time
		if u := g.Unattached; u != nil && !u.Unsure {
			since = u.Since
		} else {
			since = g.Unanswered.Since
		}
		if first.IsZero() || since.Before(first) {
			first = since
		}
	}
	return first
}

func groupsWhere(s api.Status, holds func(api.GroupStatus) bool) (names []string) {
	for _, g := range s.Groups {
		if holds(g) {
			names = append(names, g.Name)
		}
	}
	return names
}

const maxNamed = 3

func enumerate(names []string) string {
	if more := len(names) - maxNamed; more > 0 {
		names = append(slices.Clone(names[:maxNamed]), fmt.Sprintf("%d more", more))
	}
	if len(names) == 1 {
		return names[0]
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
