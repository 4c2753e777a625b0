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

const (
	// selectedCellsPath receives the raw results of a run that covers only part of the table.
	selectedCellsPath = "bin/comparison-cells.json"
	// checkpointPath has the progress of a serial run of the whole table, which takes hours, until every cell is measured.
	checkpointPath = "bin/comparison-checkpoint.json"
)

// variableFaults have a downtime that varies by a whole interval of advertisements or checks, so a few runs could rank two
// similar settings wrongly. A serial run of the whole table multiplies their runs by variableFactor.
var variableFaults = []fault{cableCut, deadService}

const variableFactor = 5

// comparisonOptions holds the flags of `bench compare`.
type comparisonOptions struct {
	// timeLimit, if positive, selects the quick mode.
	timeLimit time.Duration
	runs      int
	resume    bool
	// products and faults are comma-separated IDs. An empty list selects all.
	products, faults string
}

// runComparison measures the selected cells. Only a run of the whole table replaces docs/comparison.md.
func runComparison(ctx context.Context, args []string, logger *log.Logger) error {
	var o comparisonOptions
	flags := flag.NewFlagSet("bench compare", flag.ContinueOnError)
	flags.DurationVar(&o.timeLimit, "quick", 0,
		"measure all products at the same time, and start no further repetitions after this `duration`")
	flags.IntVar(&o.runs, "runs", 3, "repetitions of each fault")
	flags.BoolVar(&o.resume, "resume", false, "continue an interrupted run of the whole table")
	flags.StringVar(&o.products, "products", "", "measure only these columns, such as vipd,keepalived:100ms")
	flags.StringVar(&o.faults, "faults", "", "measure only these rows, such as cut,longest-pause")
	if err := flags.Parse(args); err != nil {
		return err
	}
	bin, err := harness.Binaries(ctx)
	if err != nil {
		return err
	}
	r := &runner{log: logger}
	if r.results, err = newResults(ctx, bin, "keepalived", "ucarp", "frr", "pacemaker", "corosync", "ctdb"); err != nil {
		return err
	}
	r.results.Command = o.command()
	r.results.Concurrent = o.timeLimit > 0
	r.results.ProbeInterval = 10 * time.Millisecond

	allJobs := append([]job{r.idleJob(), r.longestPauseJob()}, r.trialJobs(comparedFaults, o.runs)...)
	isWholeTable := o.products == "" && o.faults == ""
	if isWholeTable && !r.results.Concurrent {
		r.checkpoint = checkpointPath
		isScheduled := func(j job) bool { return j.round < o.runs }
		allJobs = append(allJobs, slices.DeleteFunc(r.trialJobs(variableFaults, variableFactor*o.runs), isScheduled)...)
	}
	if o.resume {
		err = r.resume()
	} else {
		err = r.checkNothingToResume()
	}
	if err != nil {
		return err
	}

	jobs, faultErr := selectByID(allJobs, o.faults, func(j job) string { return j.id })
	settings, productErr := selectByID(comparedSettings(bin), o.products, func(s setting) string { return s.id })
	if err := errors.Join(faultErr, productErr); err != nil {
		return err
	}
	for _, b := range o.batches(settings, jobs) {
		if b = b.without(r.results); len(b.jobs) == 0 {
			continue
		}
		switch err := r.run(ctx, b); {
		case err != nil && r.checkpoint != "":
			return fmt.Errorf("%w; continue with `%s RESUME=1`", err, r.results.Command)
		case err != nil:
			return comparisonPage.rescue(r.results, err)
		}
	}
	if isWholeTable {
		if err := errors.Join(comparisonPage.publish(r.results), r.results.failure()); err != nil {
			return err
		}
		return r.removeCheckpoint()
	}
	r.results.updateTotals()
	return errors.Join(printCells(r.results, settings), r.results.save(selectedCellsPath))
}

func (o comparisonOptions) command() string {
	if o.timeLimit > 0 {
		return fmt.Sprintf("make compare QUICK=1 FOR=%.0fm RUNS=%d", o.timeLimit.Minutes(), o.runs)
	}
	return fmt.Sprintf("make compare RUNS=%d", o.runs)
}

// batches puts the jobs that need a health check in clusters of their own, so that the check does not affect the others. Slow
// products skip the additional runs of variableFaults, and products without a check skip those of the dead service.
func (o comparisonOptions) batches(settings []setting, jobs []job) []batch {
	jobsFor := func(needsCheck, skipsAdditional bool) []job {
		return slices.DeleteFunc(slices.Clone(jobs), func(j job) bool {
			return j.needsCheck != needsCheck || (skipsAdditional && j.round >= o.runs)
		})
	}
	together := 1
	if o.timeLimit > 0 {
		together = len(settings)
	}
	var batches []batch
	for plain := range slices.Chunk(settings, together) {
		isSlow := slices.ContainsFunc(plain, func(s setting) bool { return s.labs > 1 })
		_, hasCheck := plain[0].product.(serviceChecker)
		var checked []setting
		for _, s := range plain {
			checked = append(checked, s.withServiceCheck())
		}
		batches = append(batches,
			batch{settings: plain, jobs: jobsFor(false, isSlow), timeLimit: o.timeLimit},
			batch{settings: checked, jobs: jobsFor(true, isSlow || !hasCheck), timeLimit: o.timeLimit / 10})
	}
	return batches
}

// printCells prints the measured cells as they would appear on the page. It returns an error if a job has failed.
func printCells(r *results, settings []setting) error {
	for _, s := range settings {
		for _, f := range comparedFaults {
			if c := r.cell(s.id, f.id); len(c) > 0 {
				fmt.Printf("%s, %s (runs: %d): %s; TCP connection: %s\n", s.id, f.id, len(c), c.summary(f), c.connections())
			}
		}
	}
	return r.failure()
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
