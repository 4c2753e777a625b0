package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

// Load records how a system behaved on a busy machine, without any injected fault.
type Load struct {
	System  string  `json:"system"`
	Kind    string  `json:"kind"`
	Minutes float64 `json:"minutes"`
	// Changes counts the changes of holder that the client saw.
	Changes int `json:"changes"`
	// Decisions counts the changes of holder that the system itself reported.
	Decisions int `json:"decisions"`
	// Doubles counts the split brains, and LongestDouble is the duration of the longest.
	Doubles       int     `json:"doubles"`
	LongestDouble float64 `json:"longest_double_ms"`
	// Downtime is the longest time between two replies.
	Downtime float64 `json:"downtime_ms"`
	// Stalled is the part of Downtime during which the prober itself stalled.
	Stalled float64 `json:"stalled_ms"`
}

// load runs each profile under several kinds of load. Systems that run together get the same load at the same time.
// Ordinary processes produce the jitter and the slow disks, so those loads need an otherwise idle machine.
func (b *bench) load(ctx context.Context) error {
	for _, l := range []struct {
		burden   burden
		together []variant
	}{
		{busyCores, []variant{vipdLAN, vipdFast, keepalivedSlow}},
		{busyCores, []variant{vipdShortest, keepalivedFast}},
		{busyCores, []variant{vipdWAN, keepalivedMiddle}},
		{jitter, []variant{jitterVariant(vipdLAN), jitterVariant(vipdFast), jitterVariant(keepalivedSlow)}},
		{asking, []variant{statusVariant(vipdShortest), vipdShortest}},
		{slowSyncs, []variant{slowDiskVariant(vipdLAN), slowDiskVariant(vipdWAN)}},
		{slowSyncs, []variant{slowDiskVariant(vipdShortest)}},
	} {
		if !b.filter.wants(l.burden.short) {
			continue
		}
		if err := b.loadAll(ctx, l.burden, b.loadFor, l.together...); err != nil || b.quick {
			return err
		}
	}
	return nil
}

// burden is a kind of load.
type burden struct {
	short, name string
	// carry applies the load for a duration, or until ctx is done.
	carry func(context.Context, time.Duration) error
}

var (
	busyCores = burden{"stress", "stress-ng --cpu 0", stress}
	// These loads are part of the system's variant, so carry only waits.
	asking    = burden{"status", "ten requests for the status a second, if asked", pause}
	slowSyncs = burden{"slow disk", "each disk sync 20 ms slower", pause}
	jitter    = burden{"jitter", fmt.Sprintf("each cable takes 0 to %v", maxJitter), pause}
)

// maxJitter is the longest delay of a frame on one cable. A request and its response cross four cables.
const maxJitter = 15 * time.Millisecond

func jitterVariant(v variant) variant {
	return v.with("jitter", func(_ context.Context, sys system) (system, error) {
		for _, h := range sys.network().Hosts {
			if err := h.Impair(lab.Impairment{Jitter: maxJitter}); err != nil {
				return nil, errors.Join(err, sys.close())
			}
		}
		return sys, nil
	})
}

func (b *bench) loadAll(ctx context.Context, load burden, d time.Duration, variants ...variant) (err error) {
	var watches []*watch
	defer func() {
		for _, w := range watches {
			err = errors.Join(err, w.system.close())
		}
	}()
	for _, v := range b.filter.variants(variants) {
		w := &watch{name: v.name, service: newService(first4, 1, 1)}
		if w.system, err = v.open(ctx, b.labOptions(v), w.service); err != nil {
			return fmt.Errorf("open %s: %w", v.name, err)
		}
		watches = append(watches, w)
	}
	if len(watches) == 0 {
		return nil
	}
	for _, w := range watches {
		if err := w.begin(ctx); err != nil {
			return err
		}
	}
	b.progress("load: %s for %v", load.name, d)
	if err := load.carry(ctx, d); err != nil {
		return err
	}
	for _, w := range watches {
		row, err := w.end(ctx)
		if err != nil {
			return err
		}
		row.Kind, row.Minutes = load.name, d.Minutes()
		b.report.Load = append(b.report.Load, row)
		b.progress("%+v", row)
	}
	return nil
}

// stress keeps every core busy for a while, or until ctx ends.
func stress(ctx context.Context, d time.Duration) error {
	cmd := exec.CommandContext(ctx, "stress-ng", "--quiet", "--cpu", "0", "--timeout", fmt.Sprintf("%.0fs", d.Seconds()))
	// On SIGTERM, stress-ng also stops its workers.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("stress-ng: %w: %s", err, out)
	}
	return nil
}

// watch is a system under load, and the probe that watches it.
type watch struct {
	name      string
	system    system
	service   service
	probe     *probe.Probe
	decisions int
}

func (w *watch) begin(ctx context.Context) (err error) {
	if w.decisions, err = w.system.changes(ctx); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	addrs := w.service.all()
	w.probe, err = probe.Start(probeOptions(w.system.network(), addrs, 5*time.Millisecond))
	if err != nil {
		return err
	}
	return awaitAll(ctx, w.probe, addrs, w.system.network().Hosts, settleLimit)
}

func (w *watch) end(ctx context.Context) (Load, error) {
	r, err := w.probe.Stop()
	if err != nil {
		return Load{}, err
	}
	row := Load{System: w.name}
	for _, a := range r.Addresses {
		row.Changes += len(a.Changes)
		row.Doubles += len(a.SplitBrains)
		for _, d := range a.SplitBrains {
			row.LongestDouble = max(row.LongestDouble, ms(d.Until.Sub(d.At)))
		}
		if s := a.Echo.Longest; ms(s.Duration) > row.Downtime {
			row.Downtime, row.Stalled = ms(s.Duration), ms(s.Stalled)
		}
	}
	now, err := w.system.changes(ctx)
	row.Decisions = now - w.decisions
	return row, err
}
