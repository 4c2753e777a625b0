package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// errFound reports that the run found a violation.
var errFound = errors.New("a guarantee was violated")

const usage = `chaos injects random faults into five real daemons and two keepalived peers, in network namespaces.
It checks that two nodes never serve the same address, that no acknowledged command is lost or reordered, and that the
cluster recovers when the faults end. It needs root and keepalived, and removes its namespaces when it exits.

Each run writes a directory: report.html shows a timeline, report.json has the raw data, and logs/ has the daemons'
logs. Ctrl-C ends the faults early; the observations so far are still checked and reported.

The same seed and duration yield the same schedule. VIPD_BIN names a directory with vipd; without it, vipd is built.
Exit status: 0 no violation, 1 a guarantee was violated, 2 the run could not be completed.

`

// options configures a run.
type options struct {
	length  time.Duration
	seed    uint64
	dir     string // where to write the report
	upgrade bool   // whether to upgrade the nodes to a simulated future release, and downgrade some
}

func main() {
	probe.Main()
	o, err := parse(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err == nil {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
		context.AfterFunc(ctx, stop) // A second Ctrl-C aborts the cleanup.
		_, err = run(ctx, o, os.Stdout)
		err = errors.Join(err, harness.RemoveBinaries())
	}
	switch {
	case errors.Is(err, errFound):
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(2)
	}
}

func parse(args []string) (o options, err error) {
	flags := flag.NewFlagSet("chaos", flag.ContinueOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	flags.DurationVar(&o.length, "for", 10*time.Minute, "how long to inject faults")
	flags.Uint64Var(&o.seed, "seed", 0, "seed of the schedule; 0 picks a random one")
	flags.StringVar(&o.dir, "report", "", "the report's directory (default chaos-TIME-seed-SEED below the current one)")
	flags.BoolVar(&o.upgrade, "upgrade", true, "upgrade the nodes to a simulated future release, and downgrade some")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 || o.length <= 0 {
		flags.Usage()
		return o, fmt.Errorf("expected no arguments and a positive -for, got %q", args)
	}
	for o.seed == 0 {
		o.seed = rand.Uint64N(1 << 32)
	}
	if o.dir == "" {
		o.dir = fmt.Sprintf("chaos-%s-seed-%d", time.Now().Format("20060102-150405"), o.seed)
	}
	return o, nil
}

// run plays a schedule, checks the observations, and writes the report. It always removes the lab.
func run(ctx context.Context, o options, out io.Writer) (r *Report, err error) {
	if _, err := os.Stat(keepalivedProgram); err != nil {
		return nil, fmt.Errorf("keepalived is missing: %w", err)
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return nil, err
	}
	a, err := build(ctx, o.upgrade, out)
	defer func() { err = errors.Join(err, a.close()) }()
	if err != nil {
		return nil, fmt.Errorf("build the cluster: %w", err)
	}
	r = &Report{
		Seed: o.seed, For: o.length, Began: a.began, Kernel: kernel(),
		Replay: fmt.Sprintf("make chaos SIM=0 FOR=%v SEED=%d", o.length, o.seed),
	}
	if s, err := a.Nodes[0].Status(ctx); err == nil {
		r.Version = s.Version
	}
	fmt.Fprintf(out, "seed %d, faults for %v; to replay: %s\n", o.seed, o.length, r.Replay)
	c := play(ctx, a, r)
	if err := addVerdicts(a, r, c, filepath.Join(o.dir, "logs")); err != nil {
		return r, err
	}
	if err := r.write(o.dir); err != nil {
		return r, err
	}
	r.summary(out, o.dir)
	if !r.OK() {
		return r, errFound
	}
	return r, nil
}

// play runs the faults and the clients, and then waits for the cluster to recover.
func play(ctx context.Context, a *arena, r *Report) *clients {
	clientCtx, stop := context.WithCancel(context.Background())
	if a.releases.upgrade {
		go a.followRaise(clientCtx)
	}
	c := &clients{arena: a}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.run(clientCtx, r.Seed)
	}()
	r.Faults = (&nemesis{arena: a}).play(ctx, Plan(r.Seed, a.cast(), r.For))
	slices.SortFunc(r.Faults, func(a, b Injection) int { return cmp.Compare(a.Injected, b.Injected) })
	stop()
	<-done
	a.printf("the faults are over")
	r.Verdicts = a.settle(context.WithoutCancel(ctx))
	// Acknowledged writes must still be visible at the very end.
	for _, n := range a.Nodes {
		c.read(clientCount, n, Read)
	}
	return c
}

// addVerdicts adds the verdicts to the report.
func addVerdicts(a *arena, r *Report, c *clients, logDir string) error {
	a.supervisor.end()
	err := a.watch.end()
	r.Took = a.since()
	logs, logErr := a.keepLogs(logDir)
	if err := errors.Join(err, logErr); err != nil {
		return err
	}
	for _, lane := range a.watch.lanes {
		r.Nodes = append(r.Nodes, *lane)
	}
	r.Exits = a.supervisor.unexpectedExits()
	r.Commands = c.ops
	r.addProbeReports(a.watch.reports)
	verdicts := []Verdict{r.checkSingleHolder()}
	verdicts = append(verdicts, history(c.ops).check(2*time.Minute)...)
	verdicts = append(verdicts, r.Verdicts...)
	r.Verdicts = append(verdicts, r.checkExits(logs), r.checkCommandRate())
	for _, n := range a.Nodes {
		r.Data = append(r.Data, sizeOf(n.DataDir))
	}
	for _, message := range a.Spinning() {
		a.note("%s", message)
	}
	r.Notes = append(a.notes, "clock jumps were not injected; e2e/bonds tests them in a virtual machine")
	return nil
}

func kernel() string {
	text, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return "unknown"
	}
	return string(text[:len(text)-1])
}
