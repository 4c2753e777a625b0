package status

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// IneffectiveChecks returns a warning for each check that can never move its group. That is one whose weight is too small, or a
// host check that connects to the group's own address.
//
// It needs no cluster, because it asks placement what would happen on the nodes that each group names.
func IneffectiveChecks(groups []state.Group, checks []state.Check) (warnings []string) {
	for _, g := range groups {
		for _, use := range g.Checks {
			i := slices.IndexFunc(checks, func(c state.Check) bool { return c.Name == use.Name })
			if i >= 0 && checks[i].About != state.AboutService && checks[i].NeedsAddressOf(&g) {
				warnings = append(warnings, fmt.Sprintf("check %s connects to an address of %s, so it tests the holder from every "+
					"host and can never move the group; use 127.0.0.1, or `about: service`", use.Name, g.Name))
				continue
			}
			// A file check multiplies its weight by the number in the file, which can be as large as necessary.
			if i < 0 || use.Weight == 0 || checks[i].File != "" {
				continue
			}
			if holder := staysOn(g, use, checks[i]); holder != "" {
				warnings = append(warnings, describeIneffective(g, use, holder))
			}
		}
	}
	return warnings
}

func describeIneffective(g state.Group, use state.CheckUse, holder string) string {
	warning := fmt.Sprintf("by itself, check %s can never move %s away from a failing node, because ", use.Name, g.Name)
	if !g.Preempt {
		const reason = "a weight has no effect on the holder with `preempt: false`; use `weight: 0`, or `preempt: true`"
		return warning + reason
	}
	return warning + fmt.Sprintf("its weight of %d does not exceed the gap between priority %d and the next one; "+
		"use `weight: 0`, or a larger weight", use.Weight, g.PriorityOn(holder))
}

// staysOn returns the node that holds a group while a check passes everywhere, if that node would keep the group when the
// check fails on it. It returns "" if the group would move, or has nowhere to go.
func staysOn(g state.Group, use state.CheckUse, c state.Check) string {
	alone := state.Group{
		Name: g.Name, Addresses: g.Addresses, Checks: []state.CheckUse{use},
		Priority: g.Priority, Priorities: g.Priorities, Preempt: g.Preempt,
	}
	nodes := candidatesOf(g)
	view, err := clusterWith(nodes, alone, c)
	if err != nil || len(nodes) < 2 {
		return ""
	}
	interfaces := map[string]string{}
	for _, address := range g.Addresses {
		interfaces[address.Interface] = ""
	}
	fitness := func(failing string) placement.Health {
		all := placement.Health{}
		for _, node := range nodes {
			result := check.Status{State: check.OK}
			if (node == failing) != use.Reverse { // A reversed check counts against a node when it passes.
				result = check.Status{State: check.Failing, Scope: check.Own}
			}
			report := health.Report{Incarnation: node, Interfaces: interfaces, Checks: map[string]check.Status{c.Name: result}}
			all[node] = report.Health(view)
		}
		return all
	}
	holder := placement.Targets(view, fitness(""), []string{g.Name})[g.Name]
	assign := state.Move{To: holder, Groups: []state.Expected{{Group: g.Name, Generation: view.Assignments[g.Name].Generation}}}
	view, _ = view.Apply(view.Index+1, state.Command{Assign: &state.Assign{Moves: []state.Move{assign}}})
	if moves, err := placement.Simulate(context.Background(), view, view, fitness(holder)); err != nil || len(moves) > 0 {
		return ""
	}
	return holder
}

// candidatesOf returns the nodes that a group names and that may hold it. If the group allows any node but names fewer
// than two, nodes with its default priority stand in for the others.
func candidatesOf(g state.Group) []string {
	nodes := slices.Clone(g.Nodes)
	if len(nodes) == 0 {
		nodes = slices.Sorted(maps.Keys(g.Priorities))
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return g.PriorityOn(node) == 0 })
	for len(g.Nodes) == 0 && len(nodes) < 2 {
		nodes = append(nodes, fmt.Sprint("unnamed-", len(nodes)))
	}
	return nodes
}

// clusterWith returns the state of a cluster of running nodes that has one group and one check.
func clusterWith(nodes []string, g state.Group, c state.Check) (*state.State, error) {
	var commands []state.Command
	for i, name := range nodes {
		node := state.Node{Name: name, DataDirID: name, Address: name + ":1", Gossip: name + ":2"}
		if i == 0 {
			commands = append(commands, state.Command{Init: &state.Init{Cluster: "assumed", Profile: state.LAN, Node: node}})
		} else {
			commands = append(commands, state.Command{Join: &state.Join{Node: node}})
		}
		process := state.Process{Node: name, Incarnation: name}
		commands = append(commands, state.Command{Started: &state.Started{Process: process, DataDirID: name}})
	}
	commands = append(commands, state.Command{SetGroups: &state.SetGroups{Groups: []state.Group{g}, Checks: []state.Check{c}}})

	view := state.New()
	for _, command := range commands {
		next, result := view.Apply(view.Index+1, command)
		if result.Err != nil {
			return nil, result.Err
		}
		view = next
	}
	return view, nil
}
