package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// simulateTimeout bounds the CPU time that a simulation takes away from the daemon's real work.
const simulateTimeout = 5 * time.Second

// Simulate returns what placement would decide under the given assumptions. It changes nothing.
func (h handler) Simulate(ctx context.Context, r api.SimulateRequest, _ api.Progress) (api.SimulateResult, error) {
	tooSlow := fmt.Errorf("it takes longer than %v; use fewer assumptions", simulateTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, simulateTimeout, tooSlow)
	defer cancel()
	view := h.Replica.View()
	var hosts hostFacts
	if r.Spec != nil {
		// Of the hosts' facts, only their interfaces matter to placement, so the checks' new scripts need no inspection.
		hosts = h.queryHosts(ctx, view, preflightRequests(view, view, r.Spec.Normal().Groups, nil))
	}
	return simulate(ctx, view, r, hosts, h.fitnessIf)
}

// fitnessFunc returns the fitness of all nodes in a state, after change has been applied to a copy of each report.
type fitnessFunc func(s *state.State, change func(node string, report *health.Report)) placement.Health

func simulate(
	ctx context.Context, view *state.State, r api.SimulateRequest, hosts hostFacts, fitnessIf fitnessFunc,
) (api.SimulateResult, error) {
	assumed, err := stateAssuming(view, r)
	if err != nil {
		return api.SimulateResult{}, err
	}
	result := api.SimulateResult{Groups: []placement.Outcome{}, Assumed: []string{}}
	if assumed.Paused != nil {
		result.Assumed = append(result.Assumed, "automatic moves are paused")
	}
	if r.Spec != nil {
		result.Assumed = append(result.Assumed, "checks that have not run yet pass")
	}
	fitness := fitnessIf(assumed, func(node string, report *health.Report) {
		applyAssumptions(assumed, node, report, r, hosts)
	})
	outcomes, err := placement.Simulate(ctx, view, assumed, fitness)
	if err != nil {
		return api.SimulateResult{}, err
	}
	voters := len(view.Voters.Names)
	if left := remainingVoters(view, r.NodesDown); left < view.Voters.Quorum() {
		result.Assumed = append(result.Assumed,
			fmt.Sprintf("only %d of %d voters remain, so there is no quorum", left, voters))
		outcomes = withoutQuorum(view, outcomes)
	}
	result.Groups = append(result.Groups, outcomes...)
	result.Unchanged = len(assumed.Groups)
	for _, outcome := range outcomes {
		if assumed.Groups[outcome.Group] != nil {
			result.Unchanged--
		}
	}
	return result, nil
}

// withoutQuorum returns what becomes of the groups after a loss of quorum, given what placement would decide with one. Only
// groups with `on_quorum_loss: vrrp` are still served. Their hosts elect a holder by the priorities that placement uses.
func withoutQuorum(view *state.State, withQuorum []placement.Outcome) (outcomes []placement.Outcome) {
	for _, name := range view.Catalog().Names {
		if !view.Groups[name].FallsBack() {
			outcomes = append(outcomes, placement.Outcome{Group: name, From: view.Assignments[name].Holder, Reason: "no quorum"})
		} else if i := slices.IndexFunc(withQuorum, func(o placement.Outcome) bool { return o.Group == name }); i >= 0 {
			outcomes = append(outcomes, withQuorum[i])
		}
	}
	return outcomes
}

// stateAssuming returns the state that would follow from a request's specification, drains and failures.
func stateAssuming(view *state.State, r api.SimulateRequest) (*state.State, error) {
	var commands []state.Command
	if r.Spec != nil {
		next := r.Spec.Normal()
		if err := spec.Validate(next); err != nil {
			return nil, err
		}
		commands = append(commands, state.Command{SetGroups: &state.SetGroups{Groups: next.Groups, Checks: next.Checks}})
	}
	for _, node := range r.Drain {
		commands = append(commands, state.Command{Drain: &state.Drain{Node: node, On: true}})
	}
	for _, name := range r.NodesDown {
		if view.Nodes[name] == nil {
			return nil, unknownNode(name)
		}
	}

	assumed := view
	for _, command := range commands {
		next, result := assumed.Apply(assumed.Index, command)
		if result.Err != nil {
			return nil, result.Err
		}
		assumed = next
	}
	assumed = placement.IfFailed(assumed, r.NodesDown...)
	for _, failing := range r.ChecksFail {
		if !assumed.UsedOn(failing.Node, failing.Check) {
			return nil, fmt.Errorf("%s does not run the check %s; `vipctl checks` lists the checks",
				failing.Node, failing.Check)
		}
	}
	return assumed, nil
}

// applyAssumptions changes a copy of a node's report to what it would be in the assumed state.
func applyAssumptions(assumed *state.State, node string, report *health.Report, r api.SimulateRequest, hosts hostFacts) {
	// The maps are shared with the real report.
	checks := map[string]check.Status{}
	maps.Copy(checks, report.Checks)
	report.Checks = checks
	interfaces := map[string]string{}
	maps.Copy(interfaces, report.Interfaces)
	report.Interfaces = interfaces

	if r.Spec != nil {
		host, responded := hosts[node]
		for name := range assumed.Checks {
			if result, tried := host.Checks[name]; tried {
				// A new check that passes nowhere is a mistake, so the holder gets no credit for keeping its groups.
				result.Scope = check.Own
				if assumed.Checks[name].About == state.AboutOutside && !hosts.passSomewhere(name) {
					result.Scope = check.Shared
				}
				checks[name] = result
				report.Holds = nil
			} else if _, ran := checks[name]; !ran {
				checks[name] = check.Status{State: check.OK}
			}
		}
		// A node reports only on the interfaces that the current groups use.
		for name := range assumed.Catalog().ByInterface {
			if _, reported := interfaces[name]; !reported && responded {
				interfaces[name] = host.InterfaceProblem(name)
			}
		}
	}
	for _, failing := range r.ChecksFail {
		if failing.Node == node {
			scope := assumedScope(assumed, r, failing.Check)
			checks[failing.Check] = check.Status{State: check.Failing, Scope: scope, Since: time.Now(), Text: "assumed", Holder: node}
		}
	}
}

// assumedScope returns whether a check that a request assumes to fail would still pass on some node.
func assumedScope(assumed *state.State, r api.SimulateRequest, name string) check.Scope {
	others := assumed.Running()
	for _, failing := range r.ChecksFail {
		if failing.Check == name {
			delete(others, failing.Node)
		}
	}
	for node := range others {
		if assumed.UsedOn(node, name) {
			return check.Own
		}
	}
	return check.Shared
}

// remainingVoters counts the live voters that are not in down.
func remainingVoters(view *state.State, down []string) int {
	remaining := 0
	for _, name := range view.Voters.Names {
		if view.Nodes[name].Live() && !slices.Contains(down, name) {
			remaining++
		}
	}
	return remaining
}
