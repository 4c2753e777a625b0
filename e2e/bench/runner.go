package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
)

// These measurements are selected like faults, but consist of more than a trial.
const (
	longestPauseID = "longest-pause"
	idleID         = "idle"
	packetsID      = "packets"
)

// job is one measurement on a cluster. run adds its outcome to the results.
type job struct {
	id  string
	run func(context.Context, *cluster) error
	// round counts the repetitions of a fault, from 0.
	round int
}

// batch is a list of jobs to run on one cluster.
type batch struct {
	setting setting
	jobs    []job
}

// without returns the batch without the jobs that have a result.
func (b batch) without(done *results) batch {
	b.jobs = slices.DeleteFunc(slices.Clone(b.jobs), func(j job) bool { return done.has(b.setting.id, j) })
	return b
}

// runner executes batches and collects their results.
type runner struct {
	log *log.Logger
	// checkpoint, if set, is the file to which the results are saved after each job.
	checkpoint string
	results    *results
}

// resume continues from the checkpoint.
func (r *runner) resume() error {
	if r.checkpoint == "" {
		return errors.New("cannot resume: only a whole run saves its progress")
	}
	earlier, err := loadResults(r.checkpoint)
	if err != nil {
		return fmt.Errorf("cannot resume: %w", err)
	}
	return r.results.resume(earlier)
}

// checkNothingToResume returns an error if this run would overwrite the checkpoint of an interrupted one.
func (r *runner) checkNothingToResume() error {
	if _, err := os.Stat(r.checkpoint); err == nil {
		return fmt.Errorf("an earlier run was interrupted; continue it with RESUME=1, or delete %s", r.checkpoint)
	}
	return nil
}

// removeCheckpoint removes the checkpoint of a run that is complete.
func (r *runner) removeCheckpoint() error { return os.Remove(r.checkpoint) }

// run executes a batch. A job that fails is recorded in the results and does not end the batch.
func (r *runner) run(ctx context.Context, b batch) (err error) {
	restoreNeighborTable, err := enlargeNeighborTable()
	if err != nil {
		return err
	}
	var c *cluster
	closeCluster := func() (err error) {
		if c != nil {
			err, c = c.close(), nil
		}
		return err
	}
	defer func() { err = errors.Join(err, closeCluster(), restoreNeighborTable()) }()
	for _, j := range b.jobs {
		var failure error
		if c == nil {
			c, failure = openCluster(ctx, b.setting, r.results.ProbeInterval)
		}
		if failure == nil {
			failure = j.run(ctx, c)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if failure == nil {
			continue
		}
		r.log.Printf("%s %s failed: %v", b.setting.id, j.id, failure)
		r.record(func(results *results) { results.Failed = append(results.Failed, b.setting.id+" "+j.id) })
		// The state of the cluster is unknown, so the next job gets a new one.
		if err := closeCluster(); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) record(add func(*results)) {
	add(r.results)
	if r.checkpoint == "" {
		return
	}
	r.results.updateTotals()
	if err := r.results.save(r.checkpoint); err != nil {
		r.log.Printf("cannot save the results so far: %v", err)
	}
}

// trialJobs returns runs rounds of the faults.
func (r *runner) trialJobs(faults []fault, runs int) []job {
	var jobs []job
	for round := range runs {
		for _, f := range faults {
			run := func(ctx context.Context, c *cluster) error { return r.recordTrial(ctx, c, f) }
			jobs = append(jobs, job{id: f.id, run: run, round: round})
		}
	}
	return jobs
}

func (r *runner) recordTrial(ctx context.Context, c *cluster, f fault) error {
	t, err := c.runTrial(ctx, f)
	if err != nil {
		return err
	}
	line := fmt.Sprintf("%s %s: %s; TCP connection: %s", c.id, f.id, cell{t}.summary(f), t.Connection)
	if t.evidence != "" {
		line += "; capture and logs in " + t.evidence
	}
	r.log.Print(line)
	r.record(func(results *results) { results.Trials = append(results.Trials, t) })
	return nil
}

func (r *runner) longestPauseJob() job {
	return job{id: longestPauseID, run: func(ctx context.Context, c *cluster) error {
		pause, err := c.longestPause(ctx)
		if err != nil {
			return err
		}
		r.log.Printf("%s %s: %v", c.id, longestPauseID, pause)
		r.record(func(results *results) { results.LongestPause[c.id] = pause })
		return nil
	}}
}

func (r *runner) idleJob() job {
	return job{id: idleID, run: func(ctx context.Context, c *cluster) error {
		costs, err := c.measureIdle(ctx)
		if err != nil {
			return err
		}
		mean := meanCost(costs)
		r.log.Printf("%s %s: %s of a core, %s", c.id, idleID, formatCPU(mean), formatMemory(mean))
		r.record(func(results *results) { results.Idle = append(results.Idle, costs...) })
		return nil
	}}
}
