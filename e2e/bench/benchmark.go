package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"slices"
	"time"

	"vipd/e2e/harness"
)

// failoverTimeLimit is the time after which the failover section starts no further repetitions.
const failoverTimeLimit = 150 * time.Second

var benchmarkedFaults = []fault{cableCut, cleanStop, plannedMove}

// crowdedFaults are measured with one lab at a time, because their clients keep the CPUs busy.
var crowdedFaults = []fault{plannedMove.withCrowd(), cableCut.withCrowd()}

// addressCounts are the sizes of the mass failovers. The largest is the limit of a specification.
var addressCounts = []int{1000, 4000}

// massFailoverRuns is how often each size is measured, each time in a new cluster.
const massFailoverRuns = 3

// massFailoverSettings returns the settings of vipd and keepalived with a number of addresses. The last one tolerates about the
// same pause as vipd.
func massFailoverSettings(bin string, addresses int) []setting {
	const window = 20 * time.Second
	tuned := keepalived{addresses: addresses, advert: 400 * time.Millisecond}
	return []setting{
		{id: fmt.Sprint("vipd:", addresses), product: vipd{bin: bin, addresses: addresses}, window: window},
		{id: fmt.Sprint("keepalived:", addresses), product: keepalived{addresses: addresses}, window: window},
		{id: fmt.Sprint("keepalived:400ms:", addresses), product: tuned, window: window},
	}
}

// benchmarkSettings holds the rows of each section of the benchmark.
type benchmarkSettings struct {
	failover, announced, crowd, scale []setting
	witness                           setting
}

func newBenchmarkSettings(bin string) benchmarkSettings {
	compared := comparedSettings(bin)
	pick := func(ids ...string) (settings []setting) {
		for _, id := range ids {
			settings = append(settings, compared[slices.IndexFunc(compared, func(s setting) bool { return s.id == id })])
		}
		return settings
	}
	variant := func(name string, hosts int, v vipd) setting {
		v.bin = bin
		return setting{id: "vipd:" + name, product: v, window: 3 * time.Second, listingInterval: time.Second, hosts: hosts}
	}
	return benchmarkSettings{
		failover: slices.Concat(
			pick("vipd", "vipd:fast"),
			[]setting{{id: "vipd:22ms", product: vipd{bin: bin, profile: shortestLease}, window: time.Second}},
			pick("keepalived", "keepalived:100ms"),
			[]setting{{id: "keepalived:10ms", product: keepalived{advert: 10 * time.Millisecond}, window: time.Second}},
		),
		announced: announcedSettings(bin),
		crowd:     pick("vipd", "keepalived"),
		witness:   variant("witness", 3, vipd{witness: true}),
		scale: []setting{
			variant("3-hosts", 3, vipd{extraGroups: 99}),
			variant("30-hosts", 30, vipd{extraGroups: 99}),
		},
	}
}

// oneAtATime returns a batch for each setting, so that no setting competes with another for the CPUs.
func oneAtATime(settings []setting, jobs ...job) []batch {
	var batches []batch
	for _, s := range settings {
		batches = append(batches, batch{settings: []setting{s}, jobs: jobs})
	}
	return batches
}

// runBenchmark measures all sections and replaces docs/benchmarks.md.
func runBenchmark(ctx context.Context, args []string, logger *log.Logger) error {
	flags := flag.NewFlagSet("bench benchmark", flag.ContinueOnError)
	runs := flags.Int("runs", 10, "maximum repetitions of each fault")
	if err := flags.Parse(args); err != nil {
		return err
	}
	bin, err := harness.Binaries(ctx)
	if err != nil {
		return err
	}
	r := &runner{log: logger}
	if r.results, err = newResults(ctx, bin, "keepalived"); err != nil {
		return err
	}
	r.results.Command = "make bench"
	r.results.Concurrent = true
	r.results.ProbeInterval = 2 * time.Millisecond

	settings := newBenchmarkSettings(bin)
	fewRuns := min(*runs, 5)
	batches := slices.Concat(
		[]batch{{settings: settings.failover, jobs: r.trialJobs(benchmarkedFaults, *runs), timeLimit: failoverTimeLimit}},
		oneAtATime(settings.announced, r.trialJobs(announcedFaults, fewRuns)...),
		oneAtATime(slices.Concat(settings.failover, []setting{settings.witness}), r.idleJob()),
		oneAtATime(settings.scale, append([]job{r.idleJob()}, r.trialJobs([]fault{cableCut}, fewRuns)...)...),
		oneAtATime(settings.crowd, r.trialJobs(crowdedFaults, fewRuns)...),
	)
	for _, addresses := range slices.Repeat(addressCounts, min(*runs, massFailoverRuns)) {
		batches = append(batches, oneAtATime(massFailoverSettings(bin, addresses), r.massFailoverJob(addresses))...)
	}
	if err := r.measurePackets(ctx, packetSettings(bin)); err != nil {
		return fmt.Errorf("measure the cost of packets: %w", err)
	}
	for _, b := range batches {
		if err := r.run(ctx, b); err != nil {
			return benchmarkPage.rescue(r.results, err)
		}
	}
	return errors.Join(benchmarkPage.publish(r.results), r.results.failure())
}
