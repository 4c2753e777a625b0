package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/check"
	"vipd/cluster/health"
	"vipd/cluster/placement"
	"vipd/cluster/spec"
	"vipd/cluster/state"
)

// Simulate returns what placement would decide under the given assumptions, and changes nothing.
func (m handler) Simulate(ctx context.Context, r api.SimulateRequest, _ api.Progress) (api.SimulateResult, error) {
	limited, cancel := context.WithTimeoutCause(ctx, simulateLimit, fmt.Errorf("it takes longer than %v; use fewer assumptions", simulateLimit))
	defer cancel()
	view, hosts := m.View(), hostFacts{}
	if r.Spec != nil {
		hosts = m.examine(limited, view.Nodes, questionsFor(view, r.Spec.Normal().Groups, nil))
	}
	return m.simulate(limited, view, r, hosts)
}

// simulateLimit bounds a simulation. The node has a lease to renew meanwhile.
const simulateLimit = 5 * time.Second

func (m handler) simulate(ctx context.Context, view *state.State, r api.SimulateRequest, hosts hostFacts) (api.SimulateResult, error) {
	supposed, err := suppose(view, r)
	if err != nil {
		return api.SimulateResult{}, err
	}
	result := api.SimulateResult{Groups: []placement.Outcome{}, Assumed: []string{}}
	if supposed.Paused != nil {
		result.Assumed = append(result.Assumed, "automatic moves are paused")
	}
	if left := votersLeft(view, r.NodesDown); 2*left <= len(view.Voters.Names) {
		result.Assumed = append(result.Assumed, fmt.Sprintf("%d of %d voters are left, which is no majority: nobody may hold anything", left, len(view.Voters.Names)))
		result.Groups = withoutMajority(view)
		return result, nil
	}
	if r.Spec != nil {
		result.Assumed = append(result.Assumed, "checks that have not run yet are ok")
	}
	judged := m.Nodes.HealthIf(supposed, func(node string, a *health.Report) { assume(supposed, node, a, r, hosts) })
	outcomes, err := placement.Simulate(ctx, view, supposed, judged)
	if err != nil {
		return api.SimulateResult{}, err
	}
	result.Groups = append(result.Groups, outcomes...)
	result.Unchanged = len(supposed.Groups) - len(slices.DeleteFunc(slices.Clone(result.Groups), func(g placement.Outcome) bool { return supposed.Groups[g.Group] == nil }))
	return result, nil
}

func suppose(view *state.State, r api.SimulateRequest) (*state.State, error) {
	commands := []state.Command{}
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
	dead := state.Ended{Failed: true}
	for _, node := range r.NodesDown {
		n := view.Nodes[node]
		if n == nil {
			return nil, fmt.Errorf("%s: %w; `vipctl status` lists them", node, state.ErrUnknownNode)
		}
		dead.Processes = append(dead.Processes, state.Process{Node: node, Incarnation: n.Incarnation})
	}
	commands = append(commands, state.Command{Ended: &dead})
	s := view
	for _, cmd := range commands {
		next, result := s.Apply(s.Index, cmd)
		if result.Err != nil {
			return nil, result.Err
		}
		s = next
	}
	for _, at := range r.ChecksFail {
		if !s.UsedOn(at.Node, at.Check) {
			return nil, fmt.Errorf("%s runs no check %s; `vipctl checks` lists them", at.Node, at.Check)
		}
	}
	return s, nil
}

// assume changes a node's report by the assumptions. Checks that it cannot have run yet count as ok. Its host's facts say which
// further interfaces it can use.
func assume(s *state.State, node string, a *health.Report, r api.SimulateRequest, hosts hostFacts) {
	a.Checks, a.Interfaces = maps.Clone(a.Checks), maps.Clone(a.Interfaces)
	if a.Checks == nil {
		a.Checks = map[string]check.Status{}
	}
	if a.Interfaces == nil { // no group uses one yet
		a.Interfaces = map[string]string{}
	}
	facts, answered := hosts[node]
	if r.Spec != nil {
		for name := range s.Checks {
			if result, ran := facts.Checks[name]; ran {
				a.Checks[name] = result
			} else if _, ran := a.Checks[name]; !ran {
				a.Checks[name] = check.Status{State: check.OK}
			}
		}
		for _, g := range s.Groups {
			for _, address := range g.Addresses {
				if _, reported := a.Interfaces[address.Interface]; !reported && answered {
					a.Interfaces[address.Interface] = facts.InterfaceProblem(address.Interface)
				}
			}
		}
	}
	for _, at := range r.ChecksFail {
		if at.Node == node {
			a.Checks[at.Check] = check.Status{State: check.Failing, Since: time.Now(), Text: "supposed"}
		}
	}
}

func votersLeft(view *state.State, down []string) int {
	left := 0
	for _, name := range view.Voters.Names {
		if view.Nodes[name].Live() && !slices.Contains(down, name) {
			left++
		}
	}
	return left
}

func withoutMajority(view *state.State) []placement.Outcome {
	moves := []placement.Outcome{}
	for _, name := range slices.Sorted(maps.Keys(view.Groups)) {
		moves = append(moves, placement.Outcome{Group: name, From: view.Assignments[name].Holder, Reason: "no majority of the voters is left"})
	}
	return moves
}
