package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// The VIPs of the demo.
var (
	vip4 = netip.MustParseAddr("10.9.0.50")
	vip6 = netip.MustParseAddr("fd09::50")
)

const specification = `groups:
- name: web
  interface: eth0
  addresses: [10.9.0.50/24, fd09::50/64]
`

// chapterTimeout is the timeout for one chapter.
const chapterTimeout = 30 * time.Second

// build creates the network and starts the daemons.
func (d *demo) build(ctx context.Context) error {
	d.chapter("Three nodes and a client on one switch, in network namespaces")
	ctx, cancel := context.WithTimeout(ctx, 2*chapterTimeout)
	defer cancel()
	var err error
	if d.bin, err = harness.Binaries(ctx); err != nil {
		return err
	}
	if d.cluster, err = harness.Create(ctx, harness.Options{Nodes: 3, Standalone: true}); err != nil {
		return err
	}
	for _, n := range d.cluster.Nodes {
		d.say("  %-7s %-10s  runs vipd, pid %d", n, n.Host.IPv4.Addr(), n.Process().Pid)
	}
	client := d.cluster.Lab.Client
	d.say("  %-7s %-10s  will ping the VIPs 1000 times per second", client, client.IPv4.Addr())
	return nil
}

// form joins the nodes into a cluster.
func (d *demo) form(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, chapterTimeout)
	defer cancel()
	nodes := d.cluster.Nodes
	d.chapter("The nodes form a cluster")
	if err := d.vipctl(ctx, nodes[0], "", "init"); err != nil {
		return err
	}
	for _, n := range nodes[1:] {
		token, err := d.runQuietly(ctx, nodes[0], "", "token")
		if err != nil {
			return fmt.Errorf("vipctl token on %s: %w", nodes[0], err)
		}
		if err := d.vipctl(ctx, n, token, "join", "-"); err != nil {
			return err
		}
	}
	return d.cluster.AwaitHealthy(ctx)
}

// serve applies the specification and starts the client's probe.
func (d *demo) serve(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, chapterTimeout)
	defer cancel()
	d.chapter("The cluster serves an IPv4 and an IPv6 address")
	file := filepath.Join(d.cluster.Lab.Dir, "vips.yaml")
	if err := os.WriteFile(file, []byte(specification), 0o644); err != nil {
		return err
	}
	if err := d.vipctl(ctx, d.cluster.Nodes[0], "", "apply", "-f", file); err != nil {
		return err
	}
	if err := d.status(ctx, d.cluster.Nodes[0]); err != nil {
		return err
	}
	var err error
	if d.probe, err = probe.Start(d.cluster.ProbeOptions(vip4, vip6)); err != nil {
		return err
	}
	return d.awaitReplies(ctx, "")
}

// cutCable disconnects the holder and reconnects it after the failover.
func (d *demo) cutCable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, chapterTimeout)
	defer cancel()
	holder, err := d.cluster.Holder(ctx, "web")
	if err != nil {
		return err
	}
	d.chapter("Cut the cable of %s, which holds the VIPs", holder)
	at := time.Now()
	if err := holder.Host.Cut(); err != nil {
		return err
	}
	next, err := d.awaitTakeover(ctx, holder)
	if err != nil {
		return err
	}
	d.printTimeline(at, "cable cut", fmt.Sprintf("the cable of %s is cut", holder))
	if err := d.status(ctx, next); err != nil {
		return err
	}
	d.say("The cable is reconnected. %s keeps the VIPs.", next)
	if err := holder.Host.Repair(); err != nil {
		return err
	}
	return d.cluster.AwaitHealthy(ctx)
}

// killLeader moves the group to the leader, kills the leader's daemon, and restarts it after the failover.
func (d *demo) killLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, chapterTimeout)
	defer cancel()
	leader, err := d.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if err := d.moveTo(ctx, leader); err != nil {
		return err
	}
	d.chapter("kill -9 the daemon of %s, which is the Raft leader and holds the VIPs", leader)
	at := time.Now()
	if err := leader.Kill(); err != nil {
		return err
	}
	next, err := d.awaitTakeover(ctx, leader)
	if err != nil {
		return err
	}
	d.printTimeline(at, "leader killed",
		fmt.Sprintf("the daemon of %s is dead; its kernel serves the VIPs until the lease expires", leader))
	if err := d.status(ctx, next); err != nil {
		return err
	}
	d.say("The daemon is restarted.")
	if err := leader.Restart(ctx); err != nil {
		return err
	}
	return d.cluster.AwaitHealthy(ctx)
}

// move performs a planned move with vipctl.
func (d *demo) move(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, chapterTimeout)
	defer cancel()
	holder, err := d.cluster.Holder(ctx, "web")
	if err != nil {
		return err
	}
	to := d.cluster.Except(holder)[0]
	if err := d.awaitEligible(ctx, to); err != nil {
		return err
	}
	d.chapter("Move the VIPs from %s to %s for maintenance", holder, to)
	at := time.Now()
	if err := d.vipctl(ctx, to, "", "move", "web", to.Name); err != nil {
		return err
	}
	if err := d.awaitReplies(ctx, to.Host.Name); err != nil {
		return err
	}
	d.printTimeline(at, "planned move", fmt.Sprintf("the operator requests the move from %s to %s", holder, to))
	return nil
}

// awaitTakeover waits until a node other than from holds the group and replies to the client.
func (d *demo) awaitTakeover(ctx context.Context, from *harness.Node) (holder *harness.Node, err error) {
	err = harness.Await(ctx, "another node serves the VIPs", func(ctx context.Context) error {
		if holder, err = d.cluster.Holder(ctx, "web"); err != nil {
			return err
		}
		if holder == from {
			return errors.New(from.Name + " still holds them")
		}
		return d.awaitReplies(ctx, holder.Host.Name)
	})
	return holder, err
}

func (d *demo) awaitReplies(ctx context.Context, host string) error {
	return errors.Join(d.probe.Await(ctx, vip4, host), d.probe.Await(ctx, vip6, host))
}

// awaitEligible waits until the leader considers a node eligible for the group.
func (d *demo) awaitEligible(ctx context.Context, to *harness.Node) error {
	return d.cluster.AwaitGroup(ctx, "web", "can be held by "+to.Name, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Node == to.Name && c.Eligible })
	})
}

// moveTo moves the group to a node without printing anything.
func (d *demo) moveTo(ctx context.Context, to *harness.Node) error {
	if err := d.awaitEligible(ctx, to); err != nil {
		return err
	}
	if _, err := api.Call(ctx, to.Client, api.MoveRequest{Group: "web", Node: to.Name}); err != nil {
		return err
	}
	return d.awaitReplies(ctx, to.Host.Name)
}
