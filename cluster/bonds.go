package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/wiring"
)

// Bonds returns the state of this host's links.
func (n *Node) Bonds(_ context.Context, r api.BondsRequest, _ api.Progress) (api.Bonds, error) {
	if err := n.options.Links.Refresh(); err != nil {
		return api.Bonds{}, err
	}
	list := api.Bonds{Node: n.options.Name, Bonds: []api.BondStatus{}}
	views := n.options.Links.Links()
	groups := n.groupsOn(views)
	for _, v := range views {
		if r.Name == "" || r.Name == v.Name {
			list.Bonds = append(list.Bonds, bondStatus(v, groups[v.Name], r.Name != ""))
		}
	}
	if r.Name != "" && len(list.Bonds) == 0 {
		return api.Bonds{}, fmt.Errorf("no bond or team named %s on this host; see `vipctl bond`", r.Name)
	}
	return list, nil
}

// bondStatus converts a link for vipctl. It includes the link's events only if history is set.
func bondStatus(v bond.MonitoredLink, groups []string, history bool) api.BondStatus {
	s := api.BondStatus{
		Status:  v.Status,
		InFile:  v.InFile,
		Usable:  v.Usable(),
		Problem: v.Problem,
		// Empty lists must be [] in JSON, not null.
		Groups:   append([]string{}, groups...),
		Findings: append([]bond.Finding{}, bond.Diagnose(v.Status)...),
	}
	if v.Health.Unfit {
		s.Ineligible = v.Health.Reason
	}
	slices.SortStableFunc(s.Findings, func(a, b bond.Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	if history {
		s.Events = v.Events
	}
	return s
}

// groupsOn returns, for each link, the groups that have addresses on it or on an interface above it, such as a VLAN or a bridge.
func (n *Node) groupsOn(views []bond.MonitoredLink) map[string][]string {
	on := map[string][]string{}
	m := n.current()
	if m == nil {
		return on
	}
	below := map[string][]string{}
	for _, v := range views {
		below[v.Name] = v.Below
	}
	view := m.View()
	for _, name := range slices.Sorted(maps.Keys(view.Groups)) {
		for _, a := range view.Groups[name].Addresses {
			for _, link := range append([]string{a.Interface}, below[a.Interface]...) {
				if !slices.Contains(on[link], name) {
					on[link] = append(on[link], name)
				}
			}
		}
	}
	return on
}

// BondPlan returns what BondApply would change.
func (n *Node) BondPlan(context.Context, api.BondPlanRequest, api.Progress) (api.BondPlan, error) {
	configs, err := n.options.Bonds()
	return api.BondPlan{Bonds: bond.PlanAll(configs)}, err
}

// BondApply changes the bonds to match the node file. If the node had a lease before and cannot renew it afterwards,
// the change is rolled back.
func (n *Node) BondApply(ctx context.Context, r api.BondApplyRequest, progress api.Progress) (api.BondPlan, error) {
	configs, err := n.options.Bonds()
	if err != nil {
		return api.BondPlan{}, err
	}
	// The change may disconnect the caller, but must still be completed or rolled back.
	ctx = context.WithoutCancel(ctx)
	m := n.current()
	hadLease := m.HasLease()
	steps, err := n.options.Links.Apply(ctx, configs, progress, func() error {
		if r.ConfirmWithin == 0 || !hadLease {
			return nil
		}
		progress(fmt.Sprintf("waiting at most %v for the lease to be renewed", r.ConfirmWithin))
		return awaitRenewal(ctx, m, r.ConfirmWithin)
	})
	if err == nil {
		record(ctx, n.current(), "bond apply")
	}
	return api.BondPlan{Bonds: steps}, err
}

// awaitRenewal waits for a lease renewal that was sent after the call. The current lease proves nothing, because it
// remains valid for a while after connectivity is lost.
func awaitRenewal(ctx context.Context, m *wiring.Member, timeout time.Duration) error {
	renewed := m.Clock.Now().Add(m.View().Profile.Lease)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for m.Lease.Status().Expiry.Before(renewed) {
		if !loop.Sleep(ctx, renewalPollInterval) {
			return fmt.Errorf("this node lost quorum for %v after the change, so the change was undone; "+
				"the node file still contains it, but a restart of vipd will not apply it; "+
				"check the cables and the switch, or use --confirm-within 0 to keep the change anyway", timeout)
		}
	}
	return nil
}

const renewalPollInterval = 20 * time.Millisecond

// BondFailover makes a member of a bond the active one.
func (n *Node) BondFailover(ctx context.Context, r api.BondFailoverRequest, _ api.Progress) (api.None, error) {
	err := n.options.Links.Failover(r.Bond, r.Member)
	if err == nil {
		record(ctx, n.current(), fmt.Sprintf("bond failover %s %s", r.Bond, r.Member))
	}
	return api.None{}, err
}

// Reload makes the daemon read its node file again.
func (n *Node) Reload(ctx context.Context, _ api.ReloadRequest, progress api.Progress) (api.Reloaded, error) {
	if n.options.Reload == nil {
		return api.Reloaded{}, errors.New("this daemon has no node file")
	}
	out, err := n.options.Reload(ctx, progress)
	if err == nil {
		record(ctx, n.current(), "reload")
	}
	return out, err
}

// record adds a command that concerned only this host to the history. A host without a cluster has no history.
func record(ctx context.Context, m *wiring.Member, what string) {
	if m != nil {
		m.History.RecordCommand(what, api.By(ctx, m.Self.Node))
	}
}
