package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

// Trial is one repetition of a fault. Its JSON has milliseconds.
type Trial struct {
	// At is the time of the fault, and Victim is the affected host.
	At     time.Time `json:"at"`
	Victim string    `json:"victim"`
	// Downtime is the longest time between two replies around the fault, over all watched addresses.
	Downtime float64 `json:"downtime_ms"`
	// Double is a lower bound on the duration of split brain before the repair. DoubleAfter is the same after it.
	Double      float64 `json:"double_ms"`
	DoubleAfter float64 `json:"double_after_ms"`
	// Observed is the time from fault to repair.
	Observed float64 `json:"observed_ms"`
	// ProberCPU is the share of a core that the probe took, in percent.
	ProberCPU float64 `json:"prober_cpu_percent"`
	// Standstill is the longest CPU stall around the fault.
	Standstill float64 `json:"standstill_ms"`
	// Stalled is the part of Downtime during which the prober itself stalled.
	Stalled float64 `json:"stalled_ms,omitempty"`
}

// observed is Observed as a duration.
func (t Trial) observed() time.Duration { return time.Duration(t.Observed * float64(time.Millisecond)) }

// disturbed reports whether a CPU stalled during the trial.
func (t Trial) disturbed() bool { return t.Standstill > 0 }

// The probe runs for watchBefore before the fault and for watchAfter after the failover. A random delay of up to anyMoment
// keeps the fault from being synchronised with the hosts' renewals or adverts.
const (
	watchBefore = 150 * time.Millisecond
	anyMoment   = time.Second
	watchAfter  = 250 * time.Millisecond
)

// The number of attempts to place the holder, and how long it may take to reply.
const (
	placings     = 5
	placingLimit = 2 * time.Second
)

// watched is the maximum number of addresses that the probe watches. More would reduce its resolution.
const watched = 8

// maxRate limits the probe's packets per second. The hosts process those packets at the probe's real-time priority, so a
// higher rate would starve the daemons.
const maxRate = 6000

// experiment is one fault applied to one system and service.
type experiment struct {
	system  system
	service service
	fault   fault
	role    role
	// patience bounds the failover.
	patience time.Duration
}

// run does one repetition.
func (e experiment) run(ctx context.Context) (Trial, error) {
	victim, p, err := e.prepare(ctx)
	if err != nil {
		return Trial{}, fmt.Errorf("before the fault: %w", err)
	}
	at, repaired, err := e.watch(ctx, p, victim)
	report, stopErr := p.Stop()
	if err := errors.Join(err, stopErr); err != nil {
		return Trial{}, err
	}
	t := judge(report, at, repaired)
	t.Victim = victim.Name
	return t, nil
}

// prepare places the holder and starts a probe that gets replies from it. It retries if the holder changes in between,
// for example because the machine stalled.
func (e experiment) prepare(ctx context.Context) (*lab.Host, *probe.Probe, error) {
	var errs []error
	for range placings {
		victim, err := e.system.place(ctx, e.role)
		if err != nil {
			return nil, nil, err
		}
		p, err := probe.Start(probeOptions(e.system.network(), e.service.sample(watched), time.Millisecond/2))
		if err != nil {
			return nil, nil, err
		}
		if err = awaitAll(ctx, p, e.service.sample(watched), []*lab.Host{victim}, placingLimit); err == nil {
			return victim, p, nil
		}
		_, stopErr := p.Stop()
		errs = append(errs, err, stopErr)
	}
	return nil, nil, errors.Join(errs...)
}

// watch injects and repairs the fault, and returns when each of the two began.
func (e experiment) watch(ctx context.Context, p *probe.Probe, victim *lab.Host) (at, repaired time.Time, err error) {
	if err := pause(ctx, watchBefore+rand.N(anyMoment)); err != nil {
		return at, repaired, err
	}
	others := except(e.system.network().Hosts, victim)
	at = time.Now()
	if err := e.fault.strike(ctx, e.system, victim); err != nil {
		return at, repaired, fmt.Errorf("%s at %s: %w", e.fault, victim, err)
	}
	missing := awaitAll(ctx, p, e.service.sample(watched), others, e.patience)
	if err := pause(ctx, watchAfter); err != nil {
		return at, repaired, err
	}
	repaired = time.Now()
	if err := errors.Join(missing, e.fault.repair(ctx, e.system, victim)); err != nil {
		return at, repaired, fmt.Errorf("after %s at %s: %w", e.fault, victim, err)
	}
	return at, repaired, pause(ctx, watchAfter)
}

// awaitAll waits until each address is served by one of the given hosts.
func awaitAll(ctx context.Context, p *probe.Probe, addrs []netip.Addr, hosts []*lab.Host, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, a := range addrs {
		if err := awaitAny(ctx, p, a, hosts); err != nil {
			return err
		}
	}
	return nil
}

func awaitAny(ctx context.Context, p *probe.Probe, a netip.Addr, hosts []*lab.Host) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, len(hosts))
	for _, h := range hosts {
		go func() { answers <- p.Await(ctx, a, h.Name) }()
	}
	var errs []error
	for range hosts {
		err := <-answers
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func except(hosts []*lab.Host, one *lab.Host) []*lab.Host {
	var rest []*lab.Host
	for _, h := range hosts {
		if h != one {
			rest = append(rest, h)
		}
	}
	return rest
}

// probeOptions configures a probe that behaves like a real client: it follows announcements, and resolves an address
// again only after a second without replies. It lists every gap between two replies.
func probeOptions(l *lab.Lab, addrs []netip.Addr, interval time.Duration) probe.Options {
	o := probe.Options{
		Do: l.Client.Do, Separate: true, Interface: l.Client.Interface,
		Source4: l.Client.IPv4.Addr(), Source6: l.Client.IPv6.Addr(),
		Addrs: addrs, Interval: interval, Threshold: 1, MaxRate: maxRate,
	}
	for _, h := range l.Hosts {
		o.Hosts = append(o.Hosts, probe.Station{Name: h.Name, MAC: h.MAC})
	}
	return o
}

// judge computes a trial's results from the probe's report. at and repaired are when the fault and the repair began.
func judge(r probe.Report, at, repaired time.Time) Trial {
	t := Trial{At: at, Observed: ms(repaired.Sub(at))}
	t.ProberCPU = r.Prober.CPU.Seconds() / r.End.Sub(r.Start).Seconds() * 100
	for _, a := range r.Addresses {
		for _, s := range a.Echo.Outages {
			if s.End.After(at) && s.Start.Before(repaired) && ms(s.Duration) > t.Downtime {
				t.Downtime, t.Stalled = ms(s.Duration), ms(s.Stalled)
			}
		}
		var double, after float64
		for _, d := range a.SplitBrains {
			double += ms(overlap(d, at, repaired))
			after += ms(overlap(d, repaired, r.End))
		}
		t.Double, t.DoubleAfter = max(t.Double, double), max(t.DoubleAfter, after)
	}
	return t
}

// overlap returns how much of a split brain falls between two times.
func overlap(d probe.SplitBrain, from, to time.Time) time.Duration {
	start, end := d.At, d.Until
	if start.Before(from) {
		start = from
	}
	if end.After(to) {
		end = to
	}
	return max(end.Sub(start), 0)
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
