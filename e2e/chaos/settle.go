package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// settleTimeout is how long the cluster may take to recover after the last fault. Nodes that rejoined become voters one
// at a time, each after ten stable seconds, and a busy machine is slower.
const settleTimeout = 90 * time.Second

// repairAll repairs any remaining faults of the hosts and the network. settle undoes the operators' commands.
func (a *arena) repairAll() error {
	errs := []error{a.Lab.Heal()}
	for _, h := range a.Lab.Hosts {
		errs = append(errs, h.Repair())
	}
	for _, n := range a.Nodes {
		errs = append(errs, a.emptyDisk(context.Background(), n))
		a.supervisor.want(n)
		if n.Running() {
			errs = append(errs, n.Cont())
		}
	}
	for _, p := range a.peers {
		errs = append(errs, p.revive(context.Background()))
	}
	errs = append(errs, a.upgradeRest(context.Background()))
	return errors.Join(errs...)
}

// settle waits for the cluster to recover. If it does not, the verdicts say which condition was not met.
func (a *arena) settle(ctx context.Context) []Verdict {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	from := a.since()
	err := errors.Join(a.repairAll(), harness.Await(ctx, "all nodes are in the cluster and all groups held", a.checkMembers))
	if err == nil {
		err = a.restore(ctx)
	}
	if err == nil {
		err = harness.Await(ctx, "all nodes agree", a.checkAgreement)
	}
	verdict := Verdict{Guarantee: "after the faults every group has a holder, and all nodes agree", OK: err == nil}
	verdict.Text = fmt.Sprintf("%.1f s after the last fault", (a.since() - from).Seconds())
	statusVerdict := Verdict{
		Guarantee: "the status is correct", Text: "it agrees with the probe and with the hosts' addresses",
	}
	verdicts := []Verdict{verdict, statusVerdict}
	if err != nil {
		verdicts[0].Text = err.Error()
		verdicts[1].Text = "not checked, because the nodes do not agree"
		return verdicts
	}
	err = retry(ctx, a.checkStatus)
	verdicts[1].OK = err == nil
	if err != nil {
		verdicts[1].Text = err.Error()
	}
	if a.releases.upgrade {
		verdicts = append(verdicts,
			a.releases.verdict(harness.Await(ctx, "all nodes are upgraded", a.allUpgraded), a.since()))
	}
	return verdicts
}

// checkMembers returns nil if every node is running, is a member and has a lease. It rejoins nodes that are not members.
func (a *arena) checkMembers(ctx context.Context) error {
	var errs []error
	for _, n := range a.Nodes {
		s, err := n.Status(ctx)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", n, err))
		case s.Cluster == "" || s.Conditions.Has(condition.NodeRemoved, n.Name):
			errs = append(errs, fmt.Errorf("%s is not a member", n), a.rejoin(ctx, n))
		case a.outdated(ctx, n):
			errs = append(errs, fmt.Errorf("%s has an outdated secret", n), a.rejoin(ctx, n))
		case !s.Quorum:
			errs = append(errs, fmt.Errorf("%s has no lease: %q", n, s.Conditions))
		}
	}
	return errors.Join(errs...)
}

// outdated reports whether a node missed a secret rotation and must rejoin with a token.
func (a *arena) outdated(ctx context.Context, n *harness.Node) bool {
	s, err := api.Call(ctx, n.Client, api.SecretStatusRequest{})
	return err == nil && s.Outdated
}

// restore undoes the operators' commands.
func (a *arena) restore(ctx context.Context) error {
	for _, n := range a.Nodes {
		for _, undo := range []func(context.Context, *arena, Fault) error{drain(false), role("auto")} {
			if err := undo(ctx, a, Fault{Target: n.Name}); err != nil {
				return fmt.Errorf("undo commands on %s: %w", n, err)
			}
		}
	}
	return errors.Join(pause(false)(ctx, a, Fault{}), profile(state.LAN)(ctx, a, Fault{}), voters(0)(ctx, a, Fault{}),
		command(awaitRotation)(ctx, a, Fault{}))
}

// clusterView is the part of the status on which all nodes must agree.
type clusterView struct {
	Leader string
	Voters []string
	States map[string]string
	Groups map[string]string
	Value  int
}

// checkAgreement returns nil if all nodes report the same, healthy state.
func (a *arena) checkAgreement(ctx context.Context) error {
	var first clusterView
	for i, n := range a.Nodes {
		s, err := n.Status(ctx)
		if err != nil {
			return err
		}
		served, err := api.Call(ctx, n.Client, api.SpecRequest{})
		if err != nil {
			return err
		}
		view := clusterView{Leader: s.Leader, States: map[string]string{}, Groups: map[string]string{}}
		view.Value, _ = valueOf(served.Groups)
		for _, ns := range s.Nodes {
			view.States[ns.Name] = string(ns.State)
			if ns.Role == "voter" {
				view.Voters = append(view.Voters, ns.Name)
			}
		}
		for _, g := range s.Groups {
			view.Groups[g.Name] = g.Holder
			if !g.Settled() {
				return fmt.Errorf("status on %s: %s is held by %q, assigned to %q, %s",
					n, g.Name, g.Holder, g.Assigned, g.Reason)
			}
		}
		if err := view.checkHealthy(); err != nil {
			return fmt.Errorf("status on %s: %w", n, err)
		}
		if i == 0 {
			first = view
		} else if diff := cmp.Diff(first, view); diff != "" {
			return fmt.Errorf("%s and %s differ (-, +)\n%s", a.Nodes[0], n, diff)
		}
	}
	return nil
}

func (t clusterView) checkHealthy() error {
	if t.Leader == "" || len(t.Voters) != nodeCount || len(t.States) != nodeCount {
		return fmt.Errorf("leader %q, voters %q, nodes %v", t.Leader, t.Voters, t.States)
	}
	for name, s := range t.States {
		if s != "alive" {
			return fmt.Errorf("%s is %s", name, s)
		}
	}
	return nil
}

// retry retries an operation that may take several seconds per attempt.
func retry(ctx context.Context, try func(context.Context) error) error {
	for {
		callCtx, cancel := context.WithTimeout(ctx, 20*time.Second)
		err := try(callCtx)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// checkStatus returns nil if each address is served by the holder in the status, and configured on no other node.
func (a *arena) checkStatus(ctx context.Context) error {
	n, err := a.Leader(ctx)
	if err != nil {
		return err
	}
	s, err := n.Status(ctx)
	if err != nil {
		return err
	}
	configuredOn, err := a.configuredOn(ctx)
	if err != nil {
		return err
	}
	for _, g := range s.Groups {
		holder := g.Holder
		if g.VRRP != nil && g.VRRP.State != "MASTER" {
			holder = "" // A keepalived peer is the master.
		}
		for _, text := range g.Addresses {
			addr := netip.MustParsePrefix(text).Addr()
			if on := strings.Join(configuredOn[addr], " and "); on != holder {
				err = errors.Join(err, fmt.Errorf("%s is configured on %q, but the status shows %q", addr, on, holder))
			}
			if slices.Contains(watched, addr) {
				err = errors.Join(err, a.watch.await(ctx, addr, holder))
			}
		}
	}
	return err
}

// configuredOn returns the nodes on which each address is configured.
func (a *arena) configuredOn(ctx context.Context) (map[netip.Addr][]string, error) {
	on := map[netip.Addr][]string{}
	for _, n := range a.Nodes {
		out, err := n.Host.Command(ctx, "ip", "-o", "addr", "show", "dev", "eth0").Output()
		if err != nil {
			return nil, fmt.Errorf("list the addresses of %s: %w", n, err)
		}
		for _, field := range strings.Fields(string(out)) {
			if prefix, err := netip.ParsePrefix(field); err == nil {
				on[prefix.Addr()] = append(on[prefix.Addr()], n.Name)
			}
		}
	}
	return on, nil
}
