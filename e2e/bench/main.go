package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

func main() {
	probe.Main()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], log.New(os.Stdout, "", log.Ltime))
	stop()
	if err := errors.Join(err, harness.RemoveBinaries()); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, logger *log.Logger) error {
	if len(args) > 0 {
		switch args[0] {
		case "run":
			return runBenchmark(ctx, args[1:], logger)
		case "render":
			return regenerate()
		}
	}
	return errors.New("usage: bench run|render [flags]")
}
