package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"vipd/e2e/harness"
)

// checkpointPath has the progress of a whole run until every cell is measured.
const checkpointPath = "bin/bench-checkpoint.json"

// runBenchmark measures the selected cells. Only a whole run replaces the page.
func runBenchmark(ctx context.Context, args []string, logger *log.Logger) error {
	flags := flag.NewFlagSet("bench run", flag.ContinueOnError)
	resume := flags.Bool("resume", false, "continue an interrupted run")
	products := flags.String("products", "", "measure only these settings, such as vipd,keepalived:tuned")
	faults := flags.String("faults", "", "measure only these faults, such as cut,longest-pause")
	if err := flags.Parse(args); err != nil {
		return err
	}
	bin, err := harness.Binaries(ctx)
	if err != nil {
		return err
	}
	r := &runner{log: logger}
	if r.results, err = newResults(ctx, bin, "keepalived", "pacemaker", "corosync"); err != nil {
		return err
	}
	r.results.ProbeInterval = 2 * time.Millisecond
	if *products == "" && *faults == "" {
		r.checkpoint = checkpointPath
	}
	if *resume {
		err = r.resume()
	} else {
		err = r.checkNothingToResume()
	}
	if err != nil {
		return err
	}
	batches, err := selectCells(append(newPlan(bin).batches(r), r.packetBatch(bin)), *products, *faults)
	if err != nil {
		return err
	}
	for _, b := range batches {
		if err := r.run(ctx, b.without(r.results)); err != nil {
			return err
		}
	}
	if r.checkpoint == "" {
		printCells(r.results, batches)
		return r.results.failure()
	}
	if err := errors.Join(publish(r.results), r.results.failure()); err != nil {
		return err
	}
	return r.removeCheckpoint()
}

// selectCells returns the batches of some settings, with only some of their jobs. Both lists are comma-separated IDs.
func selectCells(batches []batch, products, faults string) ([]batch, error) {
	batches, err := selectByID(batches, products, func(b batch) string { return b.setting.id })
	if err != nil {
		return nil, err
	}
	var jobs []job
	for _, b := range batches {
		jobs = append(jobs, b.jobs...)
	}
	if jobs, err = selectByID(jobs, faults, func(j job) string { return j.id }); err != nil {
		return nil, err
	}
	for i := range batches {
		batches[i].jobs = slices.DeleteFunc(batches[i].jobs, func(j job) bool {
			return !slices.ContainsFunc(jobs, func(selected job) bool { return selected.id == j.id })
		})
	}
	return batches, nil
}

// printCells prints the medians of the trials. The log already has all other results.
func printCells(r *results, batches []batch) {
	for _, b := range batches {
		for _, j := range b.jobs {
			if c := r.cell(b.setting.id, j.id); len(c) > 0 && j.round == 0 {
				fmt.Printf("%s, %s (runs: %d): %s; TCP connection: %s\n", b.setting.id, j.id, len(c), c.summary(fault{}), c.connections())
			}
		}
	}
}

// selectByID returns the items whose IDs are in a comma-separated list, or all items if the list is empty.
func selectByID[T any](items []T, list string, idOf func(T) string) ([]T, error) {
	if list == "" {
		return items, nil
	}
	wanted := strings.Split(list, ",")
	var known []string
	var selected []T
	for _, item := range items {
		id := idOf(item)
		if !slices.Contains(known, id) {
			known = append(known, id)
		}
		if slices.Contains(wanted, id) {
			selected = append(selected, item)
		}
	}
	for _, id := range wanted {
		if !slices.Contains(known, id) {
			return nil, fmt.Errorf("unknown name %q; choose from %s", id, strings.Join(known, ", "))
		}
	}
	return selected, nil
}
