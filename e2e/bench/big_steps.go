package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

// BigSteps holds the durations, in milliseconds, of operations that involve many hosts or groups. A value is 0 if the
// operation did not finish or did not apply.
type BigSteps struct {
	// FirstJoins and LastJoins are the medians of the first and the last ten.
	FirstJoins float64 `json:"first_joins_ms"`
	LastJoins  float64 `json:"last_joins_ms"`
	// Apply is the time until all groups were served, and Most is the largest number of groups on one host.
	Apply float64 `json:"apply_ms"`
	Most  int     `json:"most_groups"`
	// Cuts is the downtime after a cut cable, by the holder's role. Doubles counts the cuts that caused split brain.
	Cuts    map[string]float64 `json:"cut_ms"`
	Doubles int                `json:"doubles"`
	// Drain is the time to drain the host with the most groups.
	Drain float64 `json:"drain_ms"`
	// LeasesLost counts the leases that all hosts lost during the apply and the drain.
	LeasesLost int `json:"leases_lost"`
	// Restart is the time from starting all daemons until each address has exactly one holder.
	Restart float64 `json:"restart_ms"`
}

// stepLimit bounds a step.
const stepLimit = 3 * time.Minute

// form joins the hosts one at a time and applies the specification.
func (s *BigSteps) form(ctx context.Context, v *vipd) error {
	c := v.cluster
	if _, err := api.Call(ctx, c.Nodes[0].Client, api.InitRequest{}); err != nil {
		return err
	}
	joins := make([]float64, len(c.Nodes)-1)
	for i, n := range c.Nodes[1:] {
		if err := timed(ctx, &joins[i], func(ctx context.Context) error { _, err := c.Join(ctx, n, c.Nodes[0]); return err }); err != nil {
			return err
		}
	}
	s.FirstJoins, s.LastJoins = median(joins[:min(10, len(joins))]), median(joins[max(0, len(joins)-10):])
	if err := s.planned(ctx, v, &s.Apply, func(ctx context.Context) error { return v.apply(ctx, "") }); err != nil {
		return fmt.Errorf("apply: %w", err)
	}
	counts, err := holders(v.network(), v.service)
	for _, n := range counts {
		s.Most = max(s.Most, n)
	}
	return err
}

// disturb cuts off a host of each role, drains one host, and restarts all. It waits for calm between the steps.
func (s *BigSteps) disturb(ctx context.Context, v *vipd, calm time.Duration) error {
	s.Cuts = map[string]float64{}
	for _, role := range slices.Backward(restRoles) {
		if err := s.cut(ctx, v, role, calm); err != nil {
			return fmt.Errorf("cut a %s: %w", role, err)
		}
	}
	most, err := mostOf(v.network(), v.service)
	if err != nil {
		return err
	}
	if err := s.planned(ctx, v, &s.Drain, func(ctx context.Context) error {
		_, err := api.Call(ctx, v.cluster.Nodes[0].Client, api.DrainRequest{Node: most.Name, On: true})
		return err
	}); err != nil {
		return fmt.Errorf("drain: %w", err)
	}
	if err := onAll(v, func(n *harness.Node) error { return n.Terminate(ctx) }); err != nil {
		return err
	}
	return timed(ctx, &s.Restart, func(ctx context.Context) error {
		if err := onAll(v, func(n *harness.Node) error { return n.Start(ctx) }); err != nil {
			return err
		}
		return awaitOneHolder(ctx, v.network(), v.service)
	})
}

// The probe's settings during a cut. They are modest, because every host spends CPU time on each broadcast.
const (
	cutProbeEach = 10 * time.Millisecond
	cutProbeRate = 1000
	cutFor       = 3 * time.Second
)

// cut measures the downtime after cutting off a holder with the given role, if there is one.
func (s *BigSteps) cut(ctx context.Context, v *vipd, role string, calm time.Duration) error {
	roles, err := v.roles(ctx)
	if err != nil {
		return err
	}
	for _, victim := range roles[role] {
		on, err := addressesOn(victim)
		if err != nil {
			return err
		}
		held := slices.DeleteFunc(v.service.all(), func(a netip.Addr) bool { return !on[a] })
		if len(held) == 0 {
			continue
		}
		t, err := watchCut(ctx, v.network(), victim, held[0])
		if s.Cuts[role] = t.Downtime; t.Double+t.DoubleAfter > 0 {
			s.Doubles++
		}
		return errors.Join(err, pause(ctx, calm))
	}
	return nil
}

func watchCut(ctx context.Context, l *lab.Lab, victim *lab.Host, addr netip.Addr) (Trial, error) {
	o := probeOptions(l, []netip.Addr{addr}, cutProbeEach)
	o.MaxRate = cutProbeRate
	p, err := probe.Start(o)
	if err != nil {
		return Trial{}, err
	}
	err = pause(ctx, anyMoment+rand.N(anyMoment))
	at := time.Now()
	err = errors.Join(err, victim.Cut(), awaitAll(ctx, p, o.Addrs, except(l.Hosts, victim), settleLimit), pause(ctx, cutFor))
	repaired := time.Now()
	err = errors.Join(err, victim.Repair(), pause(ctx, cutFor))
	report, stopErr := p.Stop()
	return judge(report, at, repaired), errors.Join(err, stopErr)
}

// planned times a step during which no host should lose its lease.
func (s *BigSteps) planned(ctx context.Context, v *vipd, took *float64, step func(context.Context) error) error {
	before := v.leasesLost()
	err := timed(ctx, took, step)
	s.LeasesLost += v.leasesLost() - before
	return err
}

// leasesLost counts the losses of quorum in the logs, because polling many daemons would disturb them.
func (v *vipd) leasesLost() (lost int) {
	for _, n := range v.cluster.Nodes {
		lost += strings.Count(n.Log(16<<20), "lost quorum")
	}
	return lost
}

// timed runs a step and, if it succeeds, stores its duration in took.
func timed(ctx context.Context, took *float64, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepLimit, errors.New("it takes too long"))
	defer cancel()
	begin := time.Now()
	if err := step(ctx); err != nil {
		return err
	}
	*took = ms(time.Since(begin))
	return nil
}

// onAll runs do for all nodes concurrently.
func onAll(v *vipd, do func(*harness.Node) error) error {
	var errs []error
	for _, err := range loop.Parallel(v.cluster.Nodes, do) {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (r *Report) bigStepsTable() *table {
	t := &table{head: []string{
		"hosts", "groups", "join ms, first ten", "last ten", "apply ms", "most groups on a host", "drain ms",
		"leases lost meanwhile", "downtime ms, leader cut off", "voter cut off", "learner cut off", "split brains",
		"restart of all ms",
	}}
	cell := func(ms float64) string {
		if ms == 0 {
			return ""
		}
		return fmt.Sprintf("%.0f", ms)
	}
	for _, g := range r.Growth {
		if s := g.Steps; s != nil {
			last := cell(s.Restart)
			if g.Failed != "" {
				last = "a step did not come to an end"
			}
			t.add(fmt.Sprint(g.Hosts), fmt.Sprint(g.Groups), cell(s.FirstJoins), cell(s.LastJoins), cell(s.Apply),
				fmt.Sprint(s.Most), cell(s.Drain), fmt.Sprint(s.LeasesLost),
				cell(s.Cuts["leader"]), cell(s.Cuts["voter"]), cell(s.Cuts["learner"]), fmt.Sprint(s.Doubles), last)
		}
	}
	return t
}
