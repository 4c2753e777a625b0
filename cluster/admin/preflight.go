package admin

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/member"
	"vipd/cluster/placement"
	"vipd/cluster/snapshot"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// Before a specification comes into force, apply asks the nodes whether their hosts have what it needs. Otherwise one mistyped
// interface would take a working address down everywhere at once.

// examineLimit is how long a node may take to answer. It asks the network for half a second.
const examineLimit = 3 * time.Second

// hostFacts has the answers of the nodes, by name.
type hostFacts map[string]member.PreflightResult

// examine asks nodes about their hosts. Those that do not answer in time are missing in the result.
func (m handler) examine(ctx context.Context, nodes map[string]*state.Node, questions map[string]member.PreflightRequest) hostFacts {
	limited, cancel := context.WithTimeout(ctx, examineLimit)
	defer cancel()
	facts := hostFacts{}
	for name, f := range loop.Parallel(slices.Collect(maps.Keys(questions)), func(name string) *member.PreflightResult {
		f, err := m.PreflightOn(limited, nodes[name], questions[name])
		if err != nil {
			m.Log.Warn("cannot ask a node about its host", "member", name, "error", err)
			return nil
		}
		return &f
	}) {
		if f != nil {
			facts[name] = *f
		}
	}
	return facts
}

// questionsFor returns what to ask the nodes before next replaces groups that are in force. There is nothing to ask if the
// new groups need only what the present ones need. checks are tried as well.
func questionsFor(view *state.State, next []state.Group, checks []state.Check) map[string]member.PreflightRequest {
	q := member.PreflightRequest{Checks: checks}
	used, other := map[string]bool{}, false
	for _, g := range view.Groups {
		for _, a := range g.Addresses {
			used[a.Interface] = true
		}
	}
	for _, g := range next {
		for _, a := range g.Addresses {
			other = other || !used[a.Interface]
		}
		for _, script := range newScripts(view.Groups[g.Name], &g) {
			q.Scripts = append(q.Scripts, script.Path)
		}
	}
	questions := map[string]member.PreflightRequest{}
	if other || len(q.Scripts)+len(q.Checks) > 0 {
		for name := range view.Running() {
			if !view.Nodes[name].IsWitness() {
				questions[name] = q
			}
		}
	}
	return questions
}

// newScripts returns the scripts that a group has not had yet, by key.
func newScripts(was, next *state.Group) map[string]*state.ScriptCheck {
	scripts := next.Scripts()
	if was != nil {
		for _, old := range was.Scripts() {
			maps.DeleteFunc(scripts, func(_ string, s *state.ScriptCheck) bool { return s.Path == old.Path })
		}
	}
	return scripts
}

// nextSpec is a specification that may replace the one in force.
type nextSpec struct {
	spec.Spec
	changed []state.Group // its groups that are new or changed
	// after is what the state would be.
	after *state.State
	hosts hostFacts
	doc   spec.Document
	warnings
}

// refuseUnholdable returns an error for each new or changed group that no node could hold, or whose scripts some node could not
// run. A group that nobody holds at present is refused only because of interfaces: the rest may come later.
func (m handler) refuseUnholdable(ctx context.Context, view *state.State, next spec.Spec, diff spec.Diff) (warnings, error) {
	n := nextSpec{Spec: next}
	named := func(list []spec.ItemDiff, name string) bool {
		return slices.ContainsFunc(list, func(d spec.ItemDiff) bool { return d.Name == name })
	}
	for _, g := range next.Groups {
		if named(diff.Groups, g.Name) || slices.ContainsFunc(g.Checks, func(u state.CheckUse) bool { return named(diff.Checks, u.Name) }) {
			n.changed = append(n.changed, g)
		}
	}
	assumed := api.SimulateRequest{Spec: &next}
	var err error
	if n.after, err = suppose(view, assumed); err != nil {
		return nil, err
	}
	checks := n.newChecks(view)
	questions := questionsFor(view, n.changed, checks)
	for node, q := range questions { // a node runs only the checks of groups that it may hold
		q.Checks = slices.DeleteFunc(slices.Clone(checks), func(c state.Check) bool { return !n.after.UsedOn(node, c.Name) })
		questions[node] = q
	}
	n.hosts = m.examine(ctx, view.Nodes, questions)
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if _, answered := n.hosts[name]; len(questions) > 0 && !answered && !view.Nodes[name].IsWitness() {
			n.add("%s does not answer, so nobody knows whether its host has what the groups need", name)
		}
	}
	judged := m.Nodes.HealthIf(n.after, func(node string, a *health.Report) { assume(n.after, node, a, assumed, n.hosts) })
	ask, places := map[string]member.PreflightRequest{}, placement.HoldersOf(n.after)
	for _, g := range n.changed {
		ranking := placement.Rank(n.after, judged, &g, places)
		n.checkHolders(view, &g, ranking)
		n.checkScripts(view, &g)
		if i := slices.IndexFunc(ranking, func(c placement.Candidate) bool { return c.MayKeep }); i >= 0 { // it may have started just now
			n.askOutside(view, &g, ranking[i].Node, ask)
		}
	}
	for _, f := range m.examine(ctx, view.Nodes, ask) {
		n.checkOutside(f.Outside)
	}
	return n.warnings, n.doc.Err()
}

// newChecks returns the new and changed checks of groups that are held. The service of a new group may start later.
func (n *nextSpec) newChecks(view *state.State) (checks []state.Check) {
	for _, c := range n.Checks {
		if was := view.Checks[c.Name]; was != nil && was.Same(&c) {
			continue
		}
		if slices.ContainsFunc(n.changed, func(g state.Group) bool {
			return isHeld(view, g.Name) && slices.ContainsFunc(g.Checks, func(u state.CheckUse) bool { return u.Name == c.Name })
		}) {
			checks = append(checks, c)
		}
	}
	return checks
}

func isHeld(view *state.State, group string) bool {
	a := view.Assignments[group]
	return a != nil && a.Holder != ""
}

func (n *nextSpec) key(g *state.Group) string { return n.doc.Item("groups", 0, g.Name) }

// checkHolders reports a group that no node could hold, and warns of nodes that could not.
func (n *nextSpec) checkHolders(view *state.State, g *state.Group, ranking []placement.Candidate) {
	able, held := false, isHeld(view, g.Name)
	for _, c := range ranking {
		able = able || c.Eligible || c.MayKeep && !c.Pending && held && view.Assignments[g.Name].Holder == c.Node
	}
	if able {
		for _, c := range ranking {
			if c.AtFault && c.Why != "" {
				n.add("%s cannot hold %s: %s", c.Node, g.Name, c.Why)
			}
		}
		return
	}
	key, remedy := n.missingInterface(g)
	if key == "" && held {
		key, remedy = n.key(g), "change that first; "+orForce
	}
	if key != "" {
		n.doc.Add(key, fmt.Sprintf("no node could hold %s (%s)", g.Name, snapshot.Exclusions(ranking)), remedy)
	}
}

// missingInterface returns the key of an interface that a node lacks, and what to do; "" if there is none.
func (n *nextSpec) missingInterface(g *state.Group) (key, remedy string) {
	var names []string // of usable interfaces
	for _, f := range n.hosts {
		for name, problem := range f.Interfaces {
			if problem == "" && name != "lo" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	for i, a := range g.Addresses {
		for _, f := range n.hosts {
			if f.InterfaceProblem(a.Interface) == "" {
				continue
			}
			key = fmt.Sprintf("%s.addresses[%d]", n.key(g), i)
			if a.Interface == g.Interface {
				key = n.key(g) + ".interface"
			}
			if meant := spec.Nearest(a.Interface, names); meant != "" {
				return key, fmt.Sprintf("did you mean `%s`? %s", meant, orForce)
			}
			return key, fmt.Sprintf("create %s on the hosts, or use one that they have, such as %s; %s", a.Interface, strings.Join(names[:min(len(names), 3)], ", "), orForce)
		}
	}
	return "", ""
}

const orForce = "--force applies it anyway"

// checkScripts reports scripts of a group that nodes could not run.
func (n *nextSpec) checkScripts(view *state.State, g *state.Group) {
	for key, script := range newScripts(view.Groups[g.Name], g) {
		nodes := map[string][]string{} // by problem
		for _, node := range slices.Sorted(maps.Keys(n.hosts)) {
			if problem := n.hosts[node].Scripts[script.Path]; problem != "" && !view.Nodes[node].IsWitness() && g.Excludes(view.Nodes[node]) == "" {
				nodes[problem] = append(nodes[problem], node)
			}
		}
		for _, problem := range slices.Sorted(maps.Keys(nodes)) {
			n.doc.Add(n.key(g)+"."+key, fmt.Sprintf("%s cannot run it: %s", strings.Join(nodes[problem], ", "), problem), "repair that first; "+orForce)
		}
	}
}

// askOutside has a node that may hold a group ask the network for the group's new addresses.
func (n *nextSpec) askOutside(view *state.State, g *state.Group, node string, ask map[string]member.PreflightRequest) {
	for _, a := range g.Addresses {
		ip := a.Prefix.Addr()
		if view.GroupOf(ip) != nil || !g.NeedsConflictProbe() {
			continue
		}
		if ask[node].Outside == nil {
			ask[node] = member.PreflightRequest{Outside: map[string][]netip.Addr{}}
		}
		ask[node].Outside[a.Interface] = append(ask[node].Outside[a.Interface], ip)
	}
}

// checkOutside reports addresses that hosts outside the cluster have.
func (n *nextSpec) checkOutside(used map[netip.Addr]string) {
	for _, g := range n.changed {
		for i, ip := range g.IPs() {
			if by := used[ip]; by != "" {
				n.doc.Add(fmt.Sprintf("%s.addresses[%d]", n.key(&g), i), fmt.Sprintf("%s is in use by the host %s, which does not belong to the cluster", ip, by),
					"choose a free address, or take it off that host; "+orForce)
			}
		}
	}
}
