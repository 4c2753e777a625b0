// Command chaos tries to cause split brain. It injects random faults into five real daemons in network namespaces, while
// a client asks every host for every address.
//
// The simulator in cluster/internal/world plays far more faults per minute, and checks much more. This program covers what
// the simulator replaces: the kernel, nftables and ARP.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

const usage = `chaos injects random faults into five real daemons in network namespaces. It checks that two hosts never
serve the same address, that no daemon crashes, and that the cluster recovers when the faults end. It needs root.
Ctrl-C ends the faults early.

A seed repeats the faults, but not the daemons' timing. VIPD_BIN names a directory with vipd; without it, vipd is built.
Exit status: 0 no violation, 1 a guarantee was violated, 2 the run could not be completed.

`

// recoveryTimeout limits the time from the last repair until all addresses are served.
const recoveryTimeout = time.Minute

// errViolation is wrapped by the errors that describe a defect of vipd.
var errViolation = errors.New("a guarantee was violated")

var (
	web4 = netip.MustParseAddr("10.9.0.50")
	web6 = netip.MustParseAddr("fd09::50:1")
	db4  = netip.MustParseAddr("10.9.0.51")
)

func main() {
	probe.Main()
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	length := flag.Duration("for", 10*time.Minute, "how long to inject faults")
	seed := flag.Uint64("seed", 0, "the seed of the faults; 0 picks a random one")
	flag.Parse()
	if *seed == 0 {
		*seed = 1 + rand.Uint64N(1<<32)
	}
	fmt.Printf("to repeat these faults: make chaos FOR=%v SEED=%d\n", *length, *seed)

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second Ctrl-C aborts the cleanup.
	err := run(ctx, *length, *seed, fmt.Sprintf("chaos-%d", *seed), os.Stdout)
	if err = errors.Join(err, harness.RemoveBinaries()); err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "chaos:", err)
	if errors.Is(err, errViolation) {
		os.Exit(1)
	}
	os.Exit(2)
}

// run injects faults for a time, or until ctx ends, and then checks the result. After a split brain, it saves the packets
// and the logs in evidenceDir.
func run(ctx context.Context, length time.Duration, seed uint64, evidenceDir string, out io.Writer) (err error) {
	options := harness.Options{Nodes: 5}
	options.Lab.InMemory = true
	cluster, err := harness.Create(ctx, options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	db := harness.Group("db", db4.String())
	db.Priorities = map[string]int{"node2": 150, "node3": 140}
	if _, err := cluster.Apply(ctx, harness.Group("web", web4.String(), web6.String()), db); err != nil {
		return err
	}

	watch := cluster.ProbeOptions(web4, web6, db4)
	watch.MaxRate = 4000 // The hosts that reply share this machine's CPUs.
	// A preferred node that lost its lease can regain a group about 20 ms later. That must not count as split brain.
	watch.Window = 12 * time.Millisecond
	watch.EvidenceDir = evidenceDir
	watch.LogDir = cluster.Lab.Dir
	client, err := probe.Start(watch)
	if err != nil {
		return err
	}

	faultsCtx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	n := &nemesis{cluster: cluster, client: client, out: out, began: time.Now()}
	var sequences sync.WaitGroup
	for i, node := range cluster.Nodes {
		sequences.Go(func() { n.torment(faultsCtx, node, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	sequences.Go(func() { n.partition(faultsCtx, rand.New(rand.NewPCG(seed, uint64(len(cluster.Nodes))))) })
	sequences.Wait()

	problems := append(n.problems, awaitRecovery(cluster, client, watch.Addrs))
	report, err := client.Stop()
	for _, s := range report.SplitBrains() {
		problems = append(problems, fmt.Errorf("%w: %s and %s both served %s at %.3f s for %v; %s has the evidence",
			errViolation, s.Hosts[0], s.Hosts[1], s.Addr, s.At.Sub(n.began).Seconds(), s.Until.Sub(s.At), evidenceDir))
	}
	if err := errors.Join(append(problems, err)...); err != nil {
		return fmt.Errorf("%w\n%s", err, cluster.Logs(2<<10))
	}
	changes := 0
	for _, address := range report.Addresses {
		changes += len(address.Changes)
	}
	fmt.Fprintf(out, "%d faults, %d changes of holder, no split brain, and the cluster has recovered\n", n.faults, changes)
	return nil
}

// awaitRecovery waits until the cluster is healthy and the client reaches all addresses.
func awaitRecovery(cluster *harness.Cluster, client *probe.Probe, addrs []netip.Addr) error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	err := cluster.AwaitHealthy(ctx)
	for _, addr := range addrs {
		err = errors.Join(err, client.Await(ctx, addr, ""))
	}
	if err != nil {
		return fmt.Errorf("%w: the cluster did not recover: %w", errViolation, err)
	}
	return nil
}
