package main

import (
	"context"
	"errors"
	"path/filepath"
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
	// killsService means that the holder still replies to the probe, so the downtime lasts until another host replies. Such a
	// fault runs in a cluster of its own, in which the product has a health check.
	killsService bool
	// crowd is the number of waiting clients besides the one that every trial has.
	crowd int
}

// action does something to a cluster. holder is the machine that served the VIP before the trial.
type action func(ctx context.Context, c *cluster, holder *machine) error

// The durations of the transient faults.
const (
	shortPause     = 500 * time.Millisecond
	disturbanceFor = 5 * time.Second
)

var (
	cableCut    = fault{id: "cut", title: "The holder is cut off, and keeps its carrier", inject: cutCable, timesClients: true}
	deadService = fault{id: "service", title: "The service dies", inject: killService, killsService: true}
	cleanStop   = fault{id: "stop", title: "The daemon is stopped cleanly", inject: stopCleanly, mustMove: true, timesClients: true}
	plannedMove = fault{id: "move", title: "An operator moves the VIP", inject: moveVIP, mustMove: true, timesClients: true}

	daemonCrash       = fault{id: "crash", title: "The protocol's process is killed", inject: killProtocolProcess}
	partitionedHolder = fault{id: "partition", title: "The holder is partitioned, but clients reach it", inject: partitionHolder}
)

// withCrowd returns a variant of a fault with 10,000 open connections.
func (f fault) withCrowd() fault {
	f.id += "-crowd"
	f.crowd = 9999
	return f
}

// The faults of the comparison, by section.
var (
	vipdWeaknesses = []fault{
		{id: "two-dead", title: "Both other hosts lose power", inject: powerOffOthers},
		{id: "split", title: "All traffic between the hosts is blocked", inject: partitionAll},
		{id: "kill-flush", title: "The daemon is killed, then the firewall is flushed", inject: killAndFlush},
		{id: "deaf", title: "The holder receives nothing from the other hosts", inject: blockInbound},
	}
	holderFailures = []fault{
		cableCut,
		{id: "reconnect", title: "That cut is repaired", prepare: failOverAfter(cutCable), inject: rejoin, transient: true},
		{id: "pull", title: "The holder's cable is pulled", inject: pullCable, timesClients: true},
		{id: "replug", title: "That cable is plugged in", prepare: failOverAfter(pullCable), inject: rejoin, transient: true},
		deadService,
		partitionedHolder,
		{id: "kill", title: "All processes are killed", inject: killAll},
		daemonCrash,
		{id: "hang", title: "All processes hang", inject: suspendAll},
		{id: "delete", title: "The address is deleted by hand", inject: deleteAddress},
	}
	disturbances = []fault{
		{id: "none", title: "Control: nothing happens for 5 s", inject: wait(disturbanceFor), transient: true},
		{id: "pause", title: "The holder is paused for 0.5 s", inject: pauseFor(shortPause), transient: true},
		{id: "memory", title: "Memory pressure on the holder for 5 s", inject: reclaimMemory, transient: true},
		{id: "loss", title: "20 % packet loss between the hosts for 5 s", inject: losePackets, transient: true},
		{id: "firewall", title: "All hosts reload their firewall", inject: flushFirewalls, transient: true},
	}
	maintenance = []fault{
		cleanStop,
		plannedMove,
		{id: "reboot", title: "The holder reboots, and rejoins", inject: reboot, transient: true, mustMove: true},
	}

	comparedFaults = slices.Concat(holderFailures, maintenance, vipdWeaknesses, disturbances)
)

func cutCable(_ context.Context, _ *cluster, holder *machine) error { return holder.Cut() }

func pullCable(_ context.Context, _ *cluster, holder *machine) error { return holder.CutCarrier() }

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

func killService(_ context.Context, c *cluster, holder *machine) error {
	holder.needsReboot = true // Pacemaker remembers the failure until then.
	c.repairs = append(c.repairs, func(context.Context) error { return c.startEcho(holder) })
	return holder.echo.Close()
}

// reboot keeps the machine off until another one has taken over, and then waits until the cluster is whole again.
func reboot(ctx context.Context, c *cluster, holder *machine) error {
	if err := failOverAfter(shutDown)(ctx, c, holder); err != nil {
		return err
	}
	return rejoin(ctx, c, holder)
}

// shutDown stops the product cleanly, and powers the machine off.
func shutDown(ctx context.Context, c *cluster, holder *machine) error {
	if err := c.product.stop(ctx, holder); err != nil {
		return err
	}
	err := c.retry(ctx, func() error {
		if _, err := holder.processesNamed(filepath.Base(c.product.programs()[0])); err == nil {
			return errors.New("the product has not stopped")
		}
		return nil
	})
	return errors.Join(err, holder.powerOff(ctx))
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

func blockInbound(_ context.Context, c *cluster, holder *machine) error {
	var errs []error
	for _, m := range c.others(holder) {
		errs = append(errs, c.lab.Block(m.Host, holder.Host))
	}
	return errors.Join(errs...)
}

func losePackets(ctx context.Context, c *cluster, _ *machine) error {
	return errors.Join(c.lab.DropBetweenHosts(200), sleep(ctx, disturbanceFor), c.lab.Heal())
}

func powerOffOthers(ctx context.Context, c *cluster, holder *machine) error {
	var errs []error
	for _, m := range c.others(holder) {
		errs = append(errs, m.powerOff(ctx))
	}
	return errors.Join(errs...)
}

// killAll suspends the processes first, so that none can react to the death of another.
func killAll(_ context.Context, _ *cluster, holder *machine) error {
	holder.needsReboot = true
	all, err := holder.processes()
	return errors.Join(err, all.signal(syscall.SIGSTOP), all.signal(syscall.SIGKILL))
}

func killAndFlush(ctx context.Context, c *cluster, holder *machine) error {
	return errors.Join(killAll(ctx, c, holder), sleep(ctx, 1500*time.Millisecond), holder.flushFirewall(ctx))
}

// killProtocolProcess kills the first child of the main program, or that program if it has none. keepalived starts its VRRP
// child before the one for BFD.
func killProtocolProcess(_ context.Context, c *cluster, holder *machine) error {
	holder.needsReboot = true
	named, err := holder.processesNamed(filepath.Base(c.product.programs()[0]))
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

func deleteAddress(ctx context.Context, _ *cluster, holder *machine) error {
	holder.needsReboot = true
	return holder.deleteVIP(ctx)
}

// flushFirewalls does what a reload of Debian's nftables service does first.
func flushFirewalls(ctx context.Context, c *cluster, _ *machine) error {
	var errs []error
	for _, m := range c.machines {
		errs = append(errs, m.flushFirewall(ctx))
	}
	return errors.Join(errs...)
}

// reclaimMemory evicts the daemons' executables ten times per second, so that they keep reading them from the disk.
func reclaimMemory(ctx context.Context, _ *cluster, holder *machine) error {
	all, err := holder.processes()
	if err != nil {
		return err
	}
	for end := time.Now().Add(disturbanceFor); time.Now().Before(end); {
		for _, p := range all {
			if err := p.pageOut(holder.programs); err != nil {
				return err
			}
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func stopCleanly(ctx context.Context, c *cluster, holder *machine) error {
	holder.needsReboot = true
	return c.product.stop(ctx, holder)
}

func moveVIP(ctx context.Context, c *cluster, holder *machine) error {
	c.repairs = append(c.repairs, func(ctx context.Context) error { return c.product.undoMove(ctx, holder) })
	return c.product.move(ctx, holder, c.others(holder)[0])
}

func wait(d time.Duration) action {
	return func(ctx context.Context, _ *cluster, _ *machine) error { return sleep(ctx, d) }
}
