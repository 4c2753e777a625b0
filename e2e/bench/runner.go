package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// These measurements are selected like faults, but consist of more than a trial.
const (
	longestPauseID = "longest-pause"
	idleID         = "idle"
)

// job is one measurement on a cluster. run adds its outcome to the results.
type job struct {
	id  string
	run func(context.Context, *cluster) error
	// round counts the repetitions of a fault, from 0. Only the first round runs once the time limit has passed.
	round int
	// needsCheck is set if the product must have a health check.
	needsCheck bool
}

// batch is a list of jobs to run for each of several settings, all at the same time and each in its own labs.
type batch struct {
	settings []setting
	jobs     []job
	// timeLimit, if positive, is the time after which no repetition starts. Slow products then run in several labs.
	timeLimit time.Duration
}

// without returns the batch without the jobs for which all its settings have a result.
func (b batch) without(done *results) batch {
	b.jobs = slices.DeleteFunc(slices.Clone(b.jobs), func(j job) bool {
		for _, s := range b.settings {
			if !done.has(s.id, j) {
				return false
			}
		}
		return true
	})
	return b
}

// runner executes batches and collects their results.
type runner struct {
	log *log.Logger
	// checkpoint, if set, is the file to which the results are saved after each job.
	checkpoint string

	mu      sync.Mutex // guards results while a batch runs
	results *results
}

// worker owns one lab, and takes jobs from a queue that it shares with the other workers of its setting.
type worker struct {
	setting setting
	queue   <-chan job
	// cluster is nil if the next job has to open one.
	cluster *cluster
}

// resume continues from the checkpoint.
func (r *runner) resume() error {
	if r.checkpoint == "" {
		return errors.New("cannot resume: only a serial run of the whole table saves its progress")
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
func (r *runner) removeCheckpoint() error {
	if r.checkpoint == "" {
		return nil
	}
	return os.Remove(r.checkpoint)
}

// run executes a batch. A job that fails is recorded in the results and does not end the batch.
func (r *runner) run(ctx context.Context, b batch) (err error) {
	started := time.Now()
	restoreNeighborTable, err := enlargeNeighborTable()
	if err != nil {
		return err
	}
	workers := newWorkers(b)
	defer func() {
		for _, w := range workers {
			err = errors.Join(err, w.close())
		}
		err = errors.Join(err, restoreNeighborTable())
	}()

	// All clusters form before the first measurement, because starting them keeps the CPUs busy.
	var forming errgroup.Group
	forming.SetLimit(maxForming)
	for _, w := range workers {
		forming.Go(func() error { return w.open(ctx, r.results.ProbeInterval) })
	}
	if err := forming.Wait(); err != nil {
		r.log.Printf("a cluster did not form; its first job will try again: %v", err)
	}
	r.log.Printf("measuring in %d labs", len(workers))

	var working errgroup.Group
	expired := func() bool { return b.timeLimit > 0 && time.Since(started) > b.timeLimit }
	for _, w := range workers {
		working.Go(func() error { return r.work(ctx, w, expired) })
	}
	return working.Wait()
}

// maxForming limits the clusters that start at once, so that the load does not trigger their timeouts.
const maxForming = 12

func newWorkers(b batch) []*worker {
	var workers []*worker
	for _, s := range b.settings {
		queue := make(chan job, len(b.jobs))
		for _, j := range b.jobs {
			queue <- j
		}
		close(queue)
		labs := 1
		if b.timeLimit > 0 {
			labs = max(s.labs, 1)
		}
		for range min(labs, len(b.jobs)) {
			workers = append(workers, &worker{setting: s, queue: queue})
		}
	}
	return workers
}

// work runs jobs until the worker's queue is empty.
func (r *runner) work(ctx context.Context, w *worker, expired func() bool) error {
	for j := range w.queue {
		if j.round > 0 && expired() {
			continue
		}
		err := w.open(ctx, r.results.ProbeInterval)
		if err == nil {
			err = j.run(ctx, w.cluster)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil {
			continue
		}
		r.log.Printf("%s %s failed: %v", w.setting.id, j.id, err)
		r.record(func(results *results) { results.Failed = append(results.Failed, w.setting.id+" "+j.id) })
		// The state of the cluster is unknown, so the next job gets a new one.
		if err := w.close(); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) record(add func(*results)) {
	r.mu.Lock()
	defer r.mu.Unlock()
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
			jobs = append(jobs, job{id: f.id, run: run, round: round, needsCheck: f.killsService})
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

// open creates the worker's cluster unless it has one.
func (w *worker) open(ctx context.Context, probeInterval time.Duration) (err error) {
	if w.cluster == nil {
		w.cluster, err = openCluster(ctx, w.setting, probeInterval)
	}
	return err
}

func (w *worker) close() error {
	if w.cluster == nil {
		return nil
	}
	err := w.cluster.close()
	w.cluster = nil
	return err
}
