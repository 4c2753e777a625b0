// Command demo shows vipd in action. It runs three nodes and a client in network namespaces, and measures the downtime
// of a cut cable, a killed leader and a planned move. It requires root, changes nothing outside its namespaces, and
// removes them when it exits.
//
// With KEEP=1 in the environment, the cluster keeps running until Ctrl-C. VIPD_BIN names a directory that contains
// vipd and vipctl; without it, the demo builds them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

func main() {
	probe.Main()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second Ctrl-C aborts the cleanup.
	err := run(ctx, os.Stdout, os.Getenv("KEEP") != "")
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "demo: interrupted; the namespaces have been removed")
		os.Exit(130)
	case err != nil:
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

// run plays the demo. It always cleans up before it returns.
func run(ctx context.Context, out io.Writer, keep bool) (err error) {
	d := &demo{out: out, paint: paintFor(out)}
	defer func() { err = errors.Join(err, d.close()) }()
	for _, chapter := range []func(context.Context) error{
		d.build, d.form, d.serve, d.cutCable, d.killLeader, d.move,
	} {
		if err := chapter(ctx); err != nil {
			return interrupted(ctx, err)
		}
		d.pauseForReading(ctx)
	}
	d.summary()
	if keep {
		d.explain()
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// interrupted returns the context's error if the user interrupted the demo, and err otherwise.
func interrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// demo holds the state of a running demo.
type demo struct {
	out     io.Writer
	paint   paint
	cluster *harness.Cluster
	bin     string // the directory of vipctl
	probe   *probe.Probe
	figures []figure
}

func (d *demo) close() error {
	if d.probe != nil {
		// The results have been printed already.
		_, _ = d.probe.Stop()
	}
	var err error
	if d.cluster != nil {
		err = d.cluster.Close()
	}
	return errors.Join(err, harness.RemoveBinaries())
}
