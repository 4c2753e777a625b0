package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

const defaultHosts = 3

// settleTimeout bounds how long a cluster may take to form, or to recover from a fault.
const settleTimeout = 2 * time.Minute

// holderLookback is the period in which a host must have replied to count as a holder.
const holderLookback = 250 * time.Millisecond

// errUnsettled means that a product has not recovered within settleTimeout.
var errUnsettled = errors.New("the cluster has not recovered")

// cluster runs one setting in its own lab. It is not safe for concurrent use.
type cluster struct {
	setting
	lab      *lab.Lab
	machines []*machine
	// probeInterval is the time between the client's requests, and therefore the resolution of all results.
	probeInterval time.Duration
	// repairs undo the faults since the last call of settle.
	repairs []func(context.Context) error
	// trialProbe is the probe that measures the current trial, or nil.
	trialProbe *probe.Probe

	servicesCtx  context.Context // ends when the cluster is closed
	stopServices context.CancelFunc
	services     sync.WaitGroup
}

// openCluster builds a lab, starts the product and waits until it is ready. The caller must close the cluster.
func openCluster(ctx context.Context, s setting, probeInterval time.Duration) (*cluster, error) {
	l, err := lab.Create(ctx, lab.Options{Hosts: cmp.Or(s.hosts, defaultHosts), SecondNetwork: s.hasSecondNetwork})
	if err != nil {
		return nil, err
	}
	c := &cluster{setting: s, lab: l, probeInterval: probeInterval}
	for i, host := range l.Hosts {
		c.machines = append(c.machines, &machine{Host: host, number: i + 1})
	}
	c.servicesCtx, c.stopServices = context.WithCancel(ctx)
	if err := c.form(c.servicesCtx); err != nil {
		log := readText(filepath.Join(l.Hosts[0].Dir, "daemon.log"))
		err = fmt.Errorf("start %s: %w\n%s", s.id, err, log[max(len(log)-2000, 0):])
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) form(ctx context.Context) error {
	if err := os.Mkdir(c.powerSwitchDir(), 0o755); err != nil {
		return err
	}
	// The machines see this directory as /run/common-storage, like shared storage.
	if err := os.Mkdir(filepath.Join(c.lab.Dir, "common-storage"), 0o755); err != nil {
		return err
	}
	c.services.Go(func() { c.servePowerSwitch(ctx) })
	for _, m := range c.machines {
		if err := c.provision(ctx, m); err != nil {
			return err
		}
	}
	if err := c.bootMissing(ctx); err != nil {
		return err
	}
	if b, ok := c.product.(bootstrapper); ok {
		if err := b.bootstrap(ctx, c); err != nil {
			return err
		}
	}
	_, err := c.settle(ctx)
	return err
}

func (c *cluster) provision(ctx context.Context, m *machine) error {
	if err := c.startEcho(m); err != nil {
		return err
	}
	return m.install(c.product.files(m.number))
}

// startEcho starts the service on a machine.
func (c *cluster) startEcho(m *machine) error {
	listener, err := listenEcho(m.Host)
	if err != nil {
		return err
	}
	c.services.Go(func() { serveEcho(c.servicesCtx, listener) })
	return nil
}

func (c *cluster) close() error {
	c.stopServices()
	c.services.Wait()
	return c.lab.Close()
}

func (c *cluster) powerSwitchDir() string { return filepath.Join(c.lab.Dir, "power-off") }

// servePowerSwitch emulates a power switch that always works. To use it, a machine creates a file with the victim's
// name in /run/power-off. The file disappears once the victim is off.
func (c *cluster) servePowerSwitch(ctx context.Context) {
	for sleep(ctx, 50*time.Millisecond) == nil {
		for _, m := range c.machines {
			request := filepath.Join(c.powerSwitchDir(), m.Name)
			if _, err := os.Stat(request); err == nil && m.powerOff(ctx) == nil {
				_ = os.Remove(request) // After a failure, the next iteration tries again.
			}
		}
	}
}

// bootMissing boots the machines that are off, and starts the product on them.
func (c *cluster) bootMissing(ctx context.Context) error {
	for _, m := range c.machines {
		if m.isOn() {
			continue
		}
		if err := m.boot(ctx); err != nil {
			return err
		}
		if err := c.product.start(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// settle repairs all damage, waits until the cluster is ready and has a single holder, and returns that holder.
func (c *cluster) settle(ctx context.Context) (*machine, error) {
	if err := c.repair(ctx); err != nil {
		return nil, fmt.Errorf("repair: %w", err)
	}
	var holder *machine
	err := c.watch(func(p *probe.Probe) (err error) {
		holder, err = c.awaitReady(ctx, p)
		return err
	})
	return holder, err
}

// awaitReady waits until the cluster is ready and has a single holder, and returns that holder. After a timeout, the error is
// errUnsettled, unless a machine has failed to boot, which is the lab's fault.
func (c *cluster) awaitReady(ctx context.Context, p *probe.Probe) (*machine, error) {
	var holder *machine
	var bootErr error
	err := c.retry(ctx, func() error {
		// A machine may be fenced well after the fault.
		if err := c.bootMissing(ctx); err != nil {
			bootErr = err
			return err
		}
		if err := sleep(ctx, 2*holderLookback); err != nil {
			return err
		}
		holders := c.holders(p)
		if len(holders) != 1 {
			return fmt.Errorf("the VIP is served by %v", holders)
		}
		holder = holders[0]
		if err := c.product.ready(ctx, c, holder); err != nil {
			return err
		}
		if !slices.Equal(c.holders(p), holders) {
			return errors.New("the VIP is still moving")
		}
		return nil
	})
	switch {
	case err == nil:
		return holder, nil
	case bootErr != nil:
		return nil, fmt.Errorf("boot: %w", bootErr)
	default:
		return nil, fmt.Errorf("%w: %w", errUnsettled, err)
	}
}

// watch calls do with a running probe. During a trial that is the trial's own, because two probes would take each other's ARP
// replies for theirs.
func (c *cluster) watch(do func(*probe.Probe) error) error {
	if c.trialProbe != nil {
		return do(c.trialProbe)
	}
	p, err := probe.Start(c.probeOptions(50 * time.Millisecond))
	if err != nil {
		return err
	}
	err = do(p)
	_, stopErr := p.Stop()
	return errors.Join(err, stopErr)
}

func (c *cluster) repair(ctx context.Context) error {
	errs := []error{c.lab.Heal()}
	for _, m := range c.machines {
		if m.needsReboot {
			errs = append(errs, m.powerOff(ctx))
			m.needsReboot = false
		}
		errs = append(errs, m.Repair())
	}
	for _, repair := range c.repairs {
		errs = append(errs, repair(ctx))
	}
	c.repairs = nil
	return errors.Join(errs...)
}

// retry calls attempt until it succeeds, for at most settleTimeout. Slow products are polled less often, because
// their status commands are expensive.
func (c *cluster) retry(ctx context.Context, attempt func() error) error {
	deadline := time.Now().Add(settleTimeout)
	for {
		err := attempt()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := sleep(ctx, c.window/20); err != nil {
			return err
		}
	}
}

// probeOptions configures a probe that behaves like a client with a valid ARP entry: it follows gratuitous ARP, and
// resolves the address again only after a second without replies. Every lost request is listed as an outage.
func (c *cluster) probeOptions(interval time.Duration) probe.Options {
	client := c.lab.Client
	o := probe.Options{
		Do:             client.Do,
		Separate:       true,
		Interface:      client.Interface,
		Source4:        client.IPv4.Addr(),
		Addrs:          []netip.Addr{vip},
		Interval:       interval,
		CensusInterval: max(2*interval, time.Duration(len(c.machines))*3*time.Millisecond),
		Threshold:      interval * 3 / 2,
		Relearn:        time.Second,
	}
	for _, m := range c.machines {
		o.Hosts = append(o.Hosts, probe.Station{Name: m.Name, MAC: m.MAC})
	}
	return o
}

// holders returns the machines that have recently replied to the probe.
func (c *cluster) holders(p *probe.Probe) []*machine {
	events := p.Since(time.Now().Add(-holderLookback)).Events
	var holders []*machine
	for i, m := range c.machines {
		if slices.ContainsFunc(events, func(e probe.Event) bool { return int(e.Host) == i && !e.Announcement }) {
			holders = append(holders, m)
		}
	}
	return holders
}

// others returns all machines except one.
func (c *cluster) others(except *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return m == except })
}

// sleep waits for d, or returns an error as soon as ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
