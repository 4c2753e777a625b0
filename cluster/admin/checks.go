package admin

import (
	"context"
	"maps"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// Checks returns the results of all health checks on all nodes.
func (h handler) Checks(context.Context, api.ChecksRequest, api.Progress) (api.CheckList, error) {
	view := h.Replica.View()
	list := api.CheckList{Checks: []api.CheckStatus{}}
	for _, name := range slices.Sorted(maps.Keys(view.Checks)) {
		list.Checks = append(list.Checks, h.checkStatus(view, view.Checks[name]))
	}
	return list, nil
}

func (h handler) checkStatus(view *state.State, check *state.Check) api.CheckStatus {
	status := api.CheckStatus{
		Name:     check.Name,
		What:     spec.What(check),
		About:    check.About,
		Interval: check.Interval,
		Groups:   []api.CheckUse{},
		Nodes:    []api.CheckResult{},
	}
	for _, g := range view.Catalog().ByCheck[check.Name] {
		for _, use := range g.Checks {
			if use.Name == check.Name {
				status.Groups = append(status.Groups, api.CheckUse{Group: g.Name, Weight: use.Weight, Reverse: use.Reverse})
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(view.Nodes)) {
		if view.UsedOn(node, check.Name) {
			status.Nodes = append(status.Nodes, h.checkResult(node, check))
		}
	}
	return status
}

func (h handler) checkResult(node string, c *state.Check) api.CheckResult {
	report := h.report(node)
	result, ran := report.Checks[c.Name]
	switch {
	case !ran && c.About == state.AboutService:
		return api.CheckResult{Node: node, State: "idle"}
	case !ran:
		return api.CheckResult{Node: node, State: string(check.Waiting)}
	case !h.Health.Cluster().IsCurrent(node):
		return api.CheckResult{Node: node, State: "unknown", Text: node + " is not reporting"}
	}
	return api.CheckResult{
		Node: node, State: string(result.State), Since: result.Since.UTC(), Value: result.Value, Text: result.Text,
		OtherRole: result.State == check.Failing && result.LacksRole(c), Broken: result.IsBroken, AsClient: result.AsClient,
	}
}
