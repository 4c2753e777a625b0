package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

const (
	// meanPause is the mean time between two faults of one node. It leaves the cluster a quorum for most of the time.
	meanPause = 6 * time.Second
	// longestFault is several leases.
	longestFault = 4 * time.Second
	// actionTimeout limits the time for injecting or repairing a fault.
	actionTimeout = time.Minute
)

// An action injects or repairs a fault of one node.
type action func(context.Context, *harness.Node) error

var faults = []struct {
	name           string
	inject, repair action
}{
	{"kill -9", atOnce((*harness.Node).Kill), start},
	{"kill -9 of all processes", atOnce((*harness.Node).KillAll), start},
	{"SIGSTOP", atOnce((*harness.Node).Stop), atOnce((*harness.Node).Cont)},
	{"clean stop", terminate, start},
	{"stop under a restart-hold", stopUnderHold, start},
	{"firewall reload", flushRuleset, atOnce(func(*harness.Node) error { return nil })},
	{"upstream failure", onCable((*lab.Port).Cut), repairCable},
	{"cable pulled", onCable((*lab.Port).CutCarrier), repairCable},
	{"inbound traffic lost", onCable((*lab.Port).CutInbound), repairCable},
	{"outbound traffic lost", onCable((*lab.Port).CutOutbound), repairCable},
	{"30 % of the frames lost", onCable(func(p *lab.Port) error { return p.DropFrames(300) }), repairCable},
	{"throttled link", onCable(func(p *lab.Port) error { return p.Throttle(60_000) }), repairCable},
	{"frames delayed, reordered and duplicated", onCable(impair), repairCable},
}

func start(ctx context.Context, n *harness.Node) error     { return n.Start(ctx) }
func terminate(ctx context.Context, n *harness.Node) error { return n.Terminate(ctx) }

func atOnce(do func(*harness.Node) error) action {
	return func(_ context.Context, n *harness.Node) error { return do(n) }
}

func onCable(do func(*lab.Port) error) action {
	return atOnce(func(n *harness.Node) error { return do(n.Host.Port) })
}

var repairCable = onCable((*lab.Port).Repair)

func impair(p *lab.Port) error {
	return p.Impair(lab.Impairment{Delay: 50 * time.Millisecond, Jitter: 50 * time.Millisecond, Reorder: 200, Duplicate: 200})
}

func stopUnderHold(ctx context.Context, n *harness.Node) error {
	holdCtx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	// Other faults may keep the hold from being granted. The node then stops without one.
	_, _ = api.Call(holdCtx, n.Client, api.RestartHoldRequest{Duration: 3 * time.Second})
	return n.Terminate(ctx)
}

func flushRuleset(ctx context.Context, n *harness.Node) error {
	return n.Host.Command(ctx, "nft", "flush", "ruleset").Run()
}

// nemesis injects the faults.
type nemesis struct {
	cluster *harness.Cluster
	client  *probe.Probe
	out     io.Writer
	began   time.Time

	mu       sync.Mutex
	faults   int
	problems []error
}

// torment injects one fault after another into a node, until ctx ends. It leaves the node repaired.
func (n *nemesis) torment(ctx context.Context, node *harness.Node, random *rand.Rand) {
	for loop.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(meanPause))) && n.isRunning(node) {
		fault := faults[random.IntN(len(faults))]
		duration := n.announce(random, "%s: %s", node, fault.name)
		n.perform(fault.inject, node)
		loop.Sleep(ctx, duration)
		n.perform(fault.repair, node)
	}
	n.isRunning(node)
}

// partition splits the hosts into two sides from time to time, until ctx ends. The client reaches both sides.
func (n *nemesis) partition(ctx context.Context, random *rand.Rand) {
	for loop.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(meanPause))) {
		hosts := harness.HostsOf(n.cluster.Nodes...)
		random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		minority := 1 + random.IntN(len(hosts)/2)
		duration := n.announce(random, "partition of %v from %v", hosts[:minority], hosts[minority:])
		err := n.cluster.Lab.Partition(hosts[:minority], hosts[minority:])
		loop.Sleep(ctx, duration)
		n.record(errors.Join(err, n.cluster.Lab.Heal()))
	}
}

// announce counts and prints a fault, and returns a random duration for it.
func (n *nemesis) announce(random *rand.Rand, format string, args ...any) time.Duration {
	duration := time.Duration(random.Int64N(int64(longestFault))).Round(time.Millisecond)
	text := fmt.Sprintf("%s, for %v", fmt.Sprintf(format, args...), duration)
	n.client.Mark("%s", text)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults++
	fmt.Fprintf(n.out, "%8.1f s  %s\n", time.Since(n.began).Seconds(), text)
	return duration
}

func (n *nemesis) perform(do action, node *harness.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), actionTimeout)
	defer cancel()
	n.record(do(ctx, node))
}

// isRunning reports whether a node's daemon is running, and records a violation if it has exited by itself.
func (n *nemesis) isRunning(node *harness.Node) bool {
	if !node.Running() {
		n.record(fmt.Errorf("%w: vipd on %s has exited", errViolation, node))
		return false
	}
	return true
}

func (n *nemesis) record(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.problems = append(n.problems, err)
}
