package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/overview"
	"vipd/cluster/placement"
	"vipd/cluster/state"
)

// groupStatus describes some groups. The state of a virtual router is what its holder has reported, at
// most about a second ago, or what this node itself knows. listed is for placement.RankBest.
func (m commandTarget) groupStatus(view *state.State, listed int, names ...string) []api.GroupStatus {
	if len(names) == 0 {
		return []api.GroupStatus{}
	}
	groups := make([]api.GroupStatus, len(names))
	judged, places, ownRouters, doubts := m.Nodes.Health(view), placement.HoldersOf(view), m.Routers.Status(), m.Reports.ProbeVerdicts(view)
	troubled := map[string]health.Report{}
	for node := range view.Nodes {
		if said, _ := m.Reports.Of(node); len(said.ScriptProblems)+len(said.RouteProblems) > 0 {
			troubled[node] = said
		}
	}
	for i, name := range names {
		g, a := view.Groups[name], view.Assignments[name]
		groups[i] = api.GroupStatus{
			Name: name, Holder: a.Holder, Since: a.Since, Reason: a.Reason.String(), Why: a.Reason, Generation: a.Generation, Pinned: a.Pinned, Paused: view.Paused != nil,
			Next: []string{}, Addresses: []string{}, Waiting: m.waitingFor(view, g, a), Lacking: map[string]string{}, Scripts: map[string]string{},
		}
		groups[i].Nodes, groups[i].OtherNodes = placement.RankBest(view, judged, g, places, listed)
		groups[i].Preferred = placement.Preferred(g, a, groups[i].Nodes)
		if a.Holder != "" && view.Paused == nil {
			groups[i].Next = append(groups[i].Next, a.Next...)
		}
		for _, address := range g.Addresses {
			groups[i].Addresses = append(groups[i].Addresses, address.Prefix.String())
		}
		for node, said := range troubled {
			if problem := said.ScriptProblems[name]; problem != "" {
				groups[i].Scripts[node] = problem
			}
			if problem := said.RouteProblems[name]; problem != "" {
				groups[i].Lacking[node] = problem
			}
		}
		if d := doubts[name]; d != nil {
			groups[i].Unanswered = &api.Unanswered{
				Address: d.Address.Prefix.Addr().String(), Interface: d.Address.Interface, VirtualMAC: g.VRRP != nil && g.VRRP.VirtualMAC,
				Silent: d.FailedProbers, Answered: d.SuccessfulProbers, Since: d.Since.UTC(), What: string(d.Result), By: d.By, Before: d.BlackholedOn,
			}
		}
		if said, _ := m.Reports.Of(a.Holder); said.AttachFailed[name].Why != "" {
			unattached := api.Unattached(said.AttachFailed[name])
			groups[i].Unattached = &unattached
		}
		if g.VRRP != nil {
			router := ownRouters[name]
			if a.Holder != m.Self.Node && !router.WithoutLease {
				said, _ := m.Reports.Of(a.Holder)
				router = said.Routers[name]
			}
			groups[i].VRRP = vrrpStatus(view, g, router)
		}
	}
	return groups
}

// waitingFor returns who has a group's addresses while its holder does not; the holder itself if nobody has; "" if all is well.
func (m commandTarget) waitingFor(view *state.State, g *state.Group, a *state.Assignment) string {
	said, _ := m.Reports.Of(a.Holder)
	holds := said.Holds
	if a.Holder == m.Self.Node {
		holds = m.ActiveGroups() // its report follows some milliseconds later
	}
	if _, routes := said.Routers[g.Name]; a.Holder == "" || routes || holds[g.Name] != 0 {
		return "" // a virtual router that is not master has no addresses, as it should be
	}
	for _, node := range slices.Sorted(maps.Keys(view.Running())) {
		if other, _ := m.Reports.Of(node); other.Holds[g.Name] != 0 {
			return node
		}
	}
	if slices.ContainsFunc(g.IPs(), func(ip netip.Addr) bool { return said.InUse[ip.String()] != "" }) {
		return "a host outside the cluster"
	}
	return a.Holder
}

func vrrpStatus(view *state.State, g *state.Group, s health.RouterStatus) *api.VRRPStatus {
	v := &api.VRRPStatus{
		RouterID: g.VRRP.RouterID, Version: g.VRRP.Version, Interface: g.Interface,
		State: s.State, Alone: s.WithoutLease, Since: s.Since, Priority: s.Priority,
		Sent: s.Sent, Unsent: s.Unsent, Received: s.Received, Dropped: map[string]uint64{},
	}
	maps.Copy(v.Dropped, s.Dropped)
	if s.Master.IsValid() {
		v.Master = s.Master.String()
	}
	if v.Priority == 0 {
		v.Priority = hold.AdvertPriority(view, g, 0)
	}
	return v
}

func (m commandTarget) Why(ctx context.Context, r api.WhyRequest, _ api.Progress) (api.GroupStatus, error) {
	return m.why(m.View(), r.Group)
}

func (m commandTarget) why(view *state.State, group string) (api.GroupStatus, error) {
	if view.Groups[group] == nil {
		return api.GroupStatus{}, fmt.Errorf("%s: %w; `vipctl status` lists them", group, errNoGroup)
	}
	status := m.groupStatus(view, len(view.Nodes), group)[0]
	for _, e := range slices.Backward(view.History) {
		if e.Kind == state.EventActive && e.Group == group && e.Duration >= overview.Noticeable {
			status.Interruption = worded(e)
			break
		}
	}
	return status, nil
}

var errNoGroup = errors.New("no such group")
