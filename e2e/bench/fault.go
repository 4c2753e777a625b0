package main

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

// fault is an event that a trial injects into a healthy cluster. It is one row of a table.
type fault struct {
	// id names the fault in flags and results, and title describes it on the pages.
	id, title string
	// prepare, if set, runs before the measurement begins.
	prepare action
	inject  action
	// transient means that the fault is over when inject returns, so a failover is unnecessary.
	transient bool
	// mustMove means that a run without downtime is no success unless the VIP has moved.
	mustMove bool
	// timesClients means that the pages report when waiting clients are told. The connections are then opened so early that
	// the product can have noted them.
	timesClients bool
	// keepsReplying means that the holder still replies to the probe, so the downtime lasts until another host replies.
	keepsReplying bool
	// crowd is the number of waiting clients besides the one that every trial has.
	crowd int
}

// action does something to a cluster. holder is the machine that served the VIP before the trial.
type action func(ctx context.Context, c *cluster, holder *machine) error

var (
	cableCut          = fault{id: "cut", title: "The holder is cut off, and keeps its carrier", inject: cutCable, timesClients: true}
	cablePull         = fault{id: "pull", title: "The holder's cable is pulled", inject: pullCable}
	plannedMove       = fault{id: "move", title: "An operator moves the VIP", inject: moveVIP, mustMove: true, timesClients: true}
	partitionedHolder = fault{id: "partition", title: "The holder is partitioned, but clients reach it", inject: partitionHolder}
	crowdedMove       = fault{id: "move-crowd", inject: moveVIP, mustMove: true, timesClients: true, crowd: 9999}
)

// The faults of each table.
var (
	vipdWeaknesses = []fault{
		{id: "two-dead", title: "Both other hosts lose power", inject: powerOffOthers},
		{id: "split", title: "All traffic between the hosts is blocked", inject: partitionAll},
		{id: "long-pause", title: "The holder is paused for 2 s", inject: pauseFor(2 * time.Second), transient: true, timesClients: true},
	}
	holderFailures = []fault{
		cablePull,
		{id: "reconnect", title: "A silent cut is repaired", prepare: failOverAfter(cutCable), inject: rejoin, transient: true},
		partitionedHolder,
		{id: "hang", title: "All processes hang", inject: suspendAll},
		{id: "crash", title: "The protocol's process is killed", inject: killProtocolProcess},
		{id: "stop", title: "The daemon is stopped cleanly", inject: stopCleanly, mustMove: true},
		plannedMove,
	}
	comparedFaults = slices.Concat(vipdWeaknesses, holderFailures)

	linkFaults = []fault{cablePull, cableCut, {id: "second-switch", title: "The second network fails", inject: cutSecondNetwork}}
)

func cutCable(_ context.Context, _ *cluster, holder *machine) error { return holder.Cut() }

func pullCable(_ context.Context, _ *cluster, holder *machine) error { return holder.CutCarrier() }

func cutSecondNetwork(_ context.Context, c *cluster, _ *machine) error {
	var errs []error
	for _, m := range c.machines {
		c.repairs = append(c.repairs, func(context.Context) error { return m.Second.Repair() })
		errs = append(errs, m.Second.Cut())
	}
	return errors.Join(errs...)
}

// rejoin repairs the cables, boots the machines that are off, and waits until the cluster is whole again. That includes a
// failback. If the cluster does not recover, the trial's result shows that.
func rejoin(ctx context.Context, c *cluster, _ *machine) error {
	_, err := c.settle(ctx)
	if errors.Is(err, errUnsettled) {
		return context.Cause(ctx)
	}
	return err
}

// failOverAfter returns an action that injects a fault and waits for the failover.
func failOverAfter(inject action) action {
	return func(ctx context.Context, c *cluster, holder *machine) error {
		return c.watch(func(p *probe.Probe) error {
			return errors.Join(inject(ctx, c, holder), c.observe(ctx, p, holder, c.window))
		})
	}
}

func partitionHolder(_ context.Context, c *cluster, holder *machine) error {
	var others []*lab.Host
	for _, m := range c.others(holder) {
		others = append(others, m.Host)
	}
	return c.lab.Partition([]*lab.Host{holder.Host}, others)
}

func partitionAll(_ context.Context, c *cluster, _ *machine) error {
	var sides [][]*lab.Host
	for _, m := range c.machines {
		sides = append(sides, []*lab.Host{m.Host})
	}
	return c.lab.Partition(sides...)
}

func powerOffOthers(ctx context.Context, c *cluster, holder *machine) error {
	var errs []error
	for _, m := range c.others(holder) {
		errs = append(errs, m.powerOff(ctx))
	}
	return errors.Join(errs...)
}

// killProtocolProcess kills the first child of the main program, or that program if it has none.
func killProtocolProcess(_ context.Context, c *cluster, holder *machine) error {
	holder.needsReboot = true
	named, err := holder.processesNamed(c.product.daemon())
	if err != nil {
		return err
	}
	victim := named[min(1, len(named)-1)]
	return processes{victim}.signal(syscall.SIGKILL)
}

func suspendAll(_ context.Context, c *cluster, holder *machine) error {
	all, err := holder.processes()
	c.repairs = append(c.repairs, func(context.Context) error { return all.signal(syscall.SIGCONT) })
	return errors.Join(err, all.signal(syscall.SIGSTOP))
}

// pauseFor emulates the pause of a live migration: the machine neither runs nor receives, but its clocks advance.
func pauseFor(d time.Duration) action {
	return func(ctx context.Context, _ *cluster, holder *machine) error {
		all, err := holder.processes()
		if err != nil {
			return err
		}
		// The calls run in the order of the arguments, and the machine is resumed even if one of them fails.
		return errors.Join(
			all.signal(syscall.SIGSTOP), holder.Cut(),
			sleep(ctx, d),
			holder.Repair(), all.signal(syscall.SIGCONT),
		)
	}
}

func stopCleanly(ctx context.Context, c *cluster, holder *machine) error {
	holder.needsReboot = true
	return c.product.stop(ctx, holder)
}

func moveVIP(ctx context.Context, c *cluster, holder *machine) error {
	c.repairs = append(c.repairs, func(ctx context.Context) error { return c.product.undoMove(ctx, holder) })
	return c.product.move(ctx, holder, c.others(holder)[0])
}
