package overview

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"vipd/cluster/api"
)

// Problem is something to act on. Those that do not follow from the status alone are its warnings, which package cluster
// finds (warnings.go).
type Problem struct {
	Level   Level
	Text    string   // what is wrong, and what to do
	Details []string // such as a reason for each node
	Command string   // that solves it, or shows more; empty: there is none
	On      string   // the node on which to run the command; empty: any
}

func problems(s api.Status) []Problem {
	list := []Problem{}
	add := func(p Problem) { list = append(list, p) }
	if s.Cluster == "" && len(s.Waiting) == 0 {
		add(Problem{Level: Bad, Text: "To join a cluster, run `vipctl token` on a member, and here `vipctl join -`, which reads what it prints. To make a new one:", Command: "vipctl init", On: s.Node})
	}
	for _, w := range s.Waiting {
		add(Problem{Level: Bad, Text: s.Node + " waits for " + w.For + "."})
	}
	holds := slices.ContainsFunc(s.Groups, func(g api.GroupStatus) bool { return g.Holder == s.Node && g.Waiting == "" })
	if f := s.Fence; f != nil && f.Enforced && !f.Open && s.Quorum && holds {
		add(Problem{Level: Bad, Text: s.Node + " does not answer for its groups: its packet filter is shut, though it has a lease. The log says why.", Command: "journalctl -u vipd", On: s.Node})
	}
	if s.Cluster != "" && s.Quorum && !s.CatchingUp && len(s.Groups) == 0 {
		add(Problem{Level: Warning, Text: "Say which addresses the cluster holds.", Command: "vipctl apply -f FILE"})
	}
	if s.Quorum {
		groupsWithoutNodes(s, add)
		for _, g := range s.Groups {
			if p, is := Unanswered(g); is {
				add(p)
			}
			if p, is := Unattached(g); is {
				add(p)
			}
		}
	}
	if s.Paused != nil {
		text := "Automatic moves are paused"
		if !s.Paused.Until.IsZero() {
			text += " until " + s.Paused.Until.Format(time.RFC3339)
		}
		if s.Paused.Reason != "" {
			text += " (" + strings.TrimSpace(s.Paused.Reason) + ")"
		}
		add(Problem{Level: Warning, Text: text + ". This ends it:", Command: "vipctl resume"})
	}
	if s.Commands != nil && len(s.Commands.Behind) > 0 {
		add(Problem{Level: Warning, Text: "Some features are unavailable until these nodes are upgraded: " + strings.Join(s.Commands.Behind, ", ") + "."})
	}
	cutOff := hearsNobody(s)
	if cutOff {
		add(Problem{Level: Bad, Text: s.Node + " hears no other node, so look at its own network first. The others may be well, and hold the groups.", Command: "vipctl doctor", On: s.Node})
	}
	for _, n := range s.Nodes {
		if !cutOff || n.State != api.Unreachable {
			nodeProblems(n, s, add)
		}
	}
	failingChecks(s.Nodes, add)
	for _, g := range s.Groups {
		sideProblems(g, add)
	}
	for _, w := range s.Warnings {
		add(Problem{Level: Warning, Text: sentence(w, s)})
	}
	return list
}

// groupsWithoutNodes names groups that nobody holds, or that only one node can hold. Those with the same reasons are one problem.
func groupsWithoutNodes(s api.Status, add func(Problem)) {
	type kind struct {
		held bool
		why  string
	}
	names, order := map[kind][]string{}, []kind{}
	for _, g := range s.Groups {
		if g.Holder != "" && (Eligible(g) > 1 || len(s.Nodes) < 2) {
			continue
		}
		nodes := map[string][]string{}
		for _, n := range g.Nodes {
			if !n.Eligible {
				nodes[n.Why] = append(nodes[n.Why], n.Node)
			}
		}
		k := kind{g.Holder != "", strings.Join(byNodes(nodes), "\n")}
		if names[k] == nil {
			order = append(order, k)
		}
		names[k] = append(names[k], g.Name)
	}
	for _, k := range order {
		p := Problem{Level: Bad, Text: "Nobody holds " + enumerate(names[k])}
		if k.held {
			p.Level, p.Text = Warning, "No other node could take over "+enumerate(names[k])
		}
		if k.why == "" {
			p.Text, p.Command = p.Text+".", "vipctl why "+names[k][0]
		} else {
			p.Text, p.Details = p.Text+":", strings.Split(k.why, "\n")
		}
		add(p)
	}
}

// byNodes returns each text after the nodes that it is about.
func byNodes(nodes map[string][]string) (list []string) {
	for text, names := range nodes {
		slices.Sort(names)
		list = append(list, enumerate(names)+": "+text)
	}
	slices.Sort(list)
	return list
}

// failingChecks names checks that fail. One that fails on all nodes in the same way is one problem.
func failingChecks(all []api.NodeStatus, add func(Problem)) {
	nodes := map[string][]string{}
	for _, n := range all {
		for _, check := range n.Failing {
			nodes[check] = append(nodes[check], n.Name)
		}
	}
	for _, text := range byNodes(nodes) {
		add(Problem{Level: Warning, Text: "A check fails on " + text + ". Repair what it checks. This shows all checks:", Command: "vipctl checks"})
	}
}

// hearsNobody reports whether this node is cut off from all others, of which there are several.
func hearsNobody(s api.Status) bool {
	return !s.Quorum && len(s.Nodes) > 2 && !slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.Name != s.Node && n.State != api.Unreachable })
}

// sideProblems names what is wrong with a group that is held nevertheless.
func sideProblems(g api.GroupStatus, add func(Problem)) {
	for _, node := range slices.Sorted(maps.Keys(g.Lacking)) {
		add(Problem{Level: Warning, Text: node + " lacks routes of " + g.Name + ": " + g.Lacking[node]})
	}
	scripts := map[string][]string{}
	for node, problem := range g.Scripts {
		scripts[problem] = append(scripts[problem], node)
	}
	for _, text := range byNodes(scripts) {
		add(Problem{Level: Warning, Text: "A notify script of " + g.Name + " fails on " + text})
	}
}

func nodeProblems(n api.NodeStatus, s api.Status, add func(Problem)) {
	switch {
	case n.State == api.Failed:
		add(Problem{Level: Warning, Text: n.Name + " does not answer. Start the host if it is off; else look at vipd there, and at its network. If it is lost for good: `vipctl remove " + n.Name + "`.",
			Command: "systemctl status vipd", On: n.Name})
	case n.State == api.Unreachable:
		add(Problem{Level: Bad, Text: s.Node + " does not hear " + n.Name + ". Start that host if it is off; else look at vipd there, and at the network between them.",
			Command: "systemctl status vipd", On: n.Name})
	case n.State == api.Off:
		add(Problem{Level: Warning, Text: "vipd is stopped on " + n.Name + ".", Command: "systemctl start vipd", On: n.Name})
	case n.State == api.NoLease && n.Name != s.Node: // this node has a warning that says why
		add(Problem{Level: Warning, Text: "vipd runs on " + n.Name + ", but can hold nothing at present. This says why.", Command: "vipctl status", On: n.Name})
	}
	if n.Drained {
		add(Problem{Level: Warning, Text: n.Name + " is drained, so it gets no groups. This ends it:", Command: "vipctl undrain " + n.Name})
	}
}

// NoLease begins the warning of a node without a lease. An overview's sentence says the same.
const NoLease = "this node has no lease from a majority of the voters, so it answers for nothing: "

// sentence makes a sentence of a warning, which is worded for a line of `vipctl status` on its node.
func sentence(warning string, s api.Status) string {
	if why, is := strings.CutPrefix(warning, NoLease); is {
		warning = s.Node + ": " + why
	}
	warning = strings.ReplaceAll(warning, "this node", s.Node)
	first, _, _ := strings.Cut(warning, " ")
	if !slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return strings.TrimRight(first, ",:") == n.Name }) {
		letters := []rune(warning)
		letters[0] = unicode.ToUpper(letters[0])
		warning = string(letters)
	}
	return warning + "."
}
