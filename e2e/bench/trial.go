package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"vipd/e2e/probe"
)

// trial is the result of injecting one fault once.
type trial struct {
	Setting string `json:"setting"`
	Fault   string `json:"fault"`
	// Started and Observed tell when the fault began, and for how long the VIP was watched from then on.
	Started  time.Time     `json:"started,omitzero"`
	Observed time.Duration `json:"observed_ns,omitempty"`
	// Utilization is the share of all CPUs that was busy during the trial, in percent.
	Utilization int `json:"cpu_utilization_percent,omitempty"`
	// Outages are the periods in which the client's requests were lost, in order.
	Outages []time.Duration `json:"outages_ns,omitempty"`
	// Downtime is the longest outage. If the holder keeps replying, it is the time until another host replied.
	Downtime time.Duration `json:"downtime_ns,omitempty"`
	// TwoHolders is the total time during which several hosts provably served the VIP.
	TwoHolders time.Duration `json:"two_holders_ns,omitempty"`
	// EndedDown and EndedSplit mean that no host, or more than one, served the VIP when the observation ended.
	EndedDown  bool `json:"ended_down,omitempty"`
	EndedSplit bool `json:"ended_split,omitempty"`
	// Moved means that more than one host served the VIP in the course of the trial.
	Moved      bool `json:"moved,omitempty"`
	Connection fate `json:"connection"`
	// ToldAfter is the time from the fault until the last waiting client was reset. It is 0 unless all were.
	ToldAfter time.Duration `json:"told_after_ns,omitempty"`

	// evidence is the directory with the capture and the logs. It is empty unless there were two holders.
	evidence string
}

// countUntilMoved sets the downtime to the time from a fault until another host replied.
func (t *trial) countUntilMoved(address *probe.AddressReport, injected time.Time) {
	var moves []time.Time
	for _, change := range address.Changes {
		moves = append(moves, change.At)
	}
	for _, overlap := range address.SplitBrains { // The probe reports no change of holder during an overlap.
		moves = append(moves, overlap.At)
	}
	moves = slices.DeleteFunc(moves, injected.After)
	if len(moves) == 0 {
		t.EndedDown = true
		return
	}
	t.Downtime = slices.MinFunc(moves, time.Time.Compare).Sub(injected)
}

// evidenceRoot receives a directory for each trial with two holders.
const evidenceRoot = "bin/split-brain"

// stablePolls is the number of consecutive polls with the same single holder after which a failover is complete.
const stablePolls = 5

// runTrial waits until the cluster is healthy, injects a fault, and observes the VIP. The fault remains until the next
// call of settle.
func (c *cluster) runTrial(ctx context.Context, f fault) (trial, error) {
	holder, err := c.settle(ctx)
	if err != nil {
		return trial{}, fmt.Errorf("before the fault: %w", err)
	}
	if f.prepare != nil {
		if err := f.prepare(ctx, c, holder); err != nil {
			return trial{}, err
		}
	}
	clients, err := connectClients(ctx, c.lab.Client, holder, f.crowd)
	if err != nil {
		return trial{}, err
	}
	defer clients.close()
	if f.timesClients {
		if err := sleep(ctx, c.listingInterval); err != nil {
			return trial{}, err
		}
	}

	options := c.probeOptions(c.probeInterval)
	options.LogDir = c.lab.Dir
	options.EvidenceDir = filepath.Join(evidenceRoot, fmt.Sprintf("%s-%s-%d", c.id, f.id, time.Now().UnixMilli()))
	p, err := probe.Start(options)
	if err != nil {
		return trial{}, err
	}
	ticks := readCPUTicks()
	c.trialProbe = p
	injected, err := c.injectAndObserve(ctx, p, f, holder)
	c.trialProbe = nil
	report, stopErr := p.Stop()
	if err := errors.Join(err, stopErr); err != nil {
		return trial{}, err
	}

	t := evaluate(report)
	if f.keepsReplying {
		t.countUntilMoved(report.Address(vip), injected)
	}
	t.Setting = c.id
	t.Fault = f.id
	t.Started = injected.UTC().Truncate(time.Second)
	t.Observed = report.End.Sub(injected)
	t.Utilization = int(readCPUTicks().busyPercentSince(ticks))
	var told time.Time
	t.Connection, told = clients.fate()
	if t.Connection == reset {
		t.ToldAfter = told.Sub(injected)
	}
	if t.TwoHolders > 0 {
		t.evidence = options.EvidenceDir
	}
	return t, nil
}

// injectAndObserve returns the time at which the fault began.
func (c *cluster) injectAndObserve(ctx context.Context, p *probe.Probe, f fault, holder *machine) (time.Time, error) {
	if err := sleep(ctx, holderLookback+c.randomPhase()); err != nil {
		return time.Time{}, err
	}
	if holders := c.holders(p); len(holders) == 1 && f.prepare == nil {
		holder = holders[0] // A very sensitive setting may have failed over without a fault.
	}
	p.Mark("%s: %s", holder, f.id)
	began := time.Now()
	if err := f.inject(ctx, c, holder); err != nil {
		return began, err
	}
	if f.transient {
		return began, sleep(ctx, max(c.window/3, time.Second))
	}
	return began, c.observe(ctx, p, holder, c.window)
}

// observe returns once another host has been the only holder for stablePolls, or after the timeout. Replies from the
// former holder never end the observation, because the other hosts may not have noticed the fault yet.
func (c *cluster) observe(ctx context.Context, p *probe.Probe, formerHolder *machine, timeout time.Duration) error {
	var previous []*machine
	stable := 0
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline) && stable < stablePolls; {
		if err := sleep(ctx, holderLookback); err != nil {
			return err
		}
		holders := c.holders(p)
		if !slices.Equal(holders, previous) {
			stable = 0
		}
		if len(holders) == 1 && holders[0] != formerHolder {
			stable++
		}
		previous = holders
	}
	return nil
}

// evaluate derives a trial's measurements from the probe's report.
func evaluate(report probe.Report) trial {
	address := report.Address(vip)
	interval := report.Prober.Interval
	t := trial{
		Moved:     len(address.Census) > 1 || len(address.Changes) > 0 || len(address.SplitBrains) > 0,
		EndedDown: address.First.IsZero(),
	}
	for _, outage := range address.Echo.Outages {
		// A gap in which the prober sent nothing is not the product's fault.
		if outage.Duration-outage.Stalled < interval*3/2 {
			continue
		}
		// Even without downtime, two replies are one interval apart.
		t.Outages = append(t.Outages, outage.Duration-interval)
		t.Downtime = max(t.Downtime, outage.Duration-interval)
		if outage.Open && outage.Duration > holderLookback {
			t.EndedDown = true
		}
	}

	// With three holders, the periods of different pairs overlap.
	periods := slices.SortedFunc(slices.Values(address.SplitBrains), func(a, b probe.SplitBrain) int {
		return a.At.Compare(b.At)
	})
	var counted time.Time
	for _, period := range periods {
		if period.At.After(counted) {
			counted = period.At
		}
		if period.BothUntil.After(counted) {
			t.TwoHolders += period.BothUntil.Sub(counted)
			counted = period.BothUntil
		}
	}
	t.EndedSplit = t.TwoHolders > holderLookback && report.End.Sub(counted) < holderLookback
	return t
}
