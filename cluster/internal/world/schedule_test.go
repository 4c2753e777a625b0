package world

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"vipd/e2e/need"
)

var (
	searchTime = flag.Duration("world.for", 0, "play random schedules for this long, instead of the fixed seeds")
	firstSeed  = flag.Uint64("world.seed", 0, "the seed of the first schedule; 0 picks one at random for -world.for")
)

// fixedClusters is how many clusters the test plays by default. They cover every size, with and without checks.
const fixedClusters = 10

// All three guarantees hold under random faults and commands, and the cluster recovers when the faults end.
//
// By default the test plays a fixed set of seeds. -world.seed alone replays one cluster, and -world.for searches until
// the time is up. A seed does not determine the order of goroutines, so every run explores something new. That makes
// the test a search, which belongs in `make test-long` and `make chaos`.
func TestLongRandomFaults(t *testing.T) {
	need.Time(t)
	seed := *firstSeed
	more := func(played int) bool { return played < fixedClusters }
	switch began := time.Now(); {
	case *searchTime > 0:
		more = func(int) bool { return time.Since(began) < *searchTime }
		if seed == 0 {
			seed = rand.Uint64N(1<<32) * schedulesPerCluster
		}
	case seed != 0:
		more = func(played int) bool { return played < 1 }
	default:
		seed = schedulesPerCluster
	}

	var stats availabilityStats
	played := 0
	for ; more(played); played++ {
		setup, checks := randomSetup(seed + uint64(played)*schedulesPerCluster)
		t.Run(fmt.Sprint("seed ", setup.Seed), func(t *testing.T) {
			w := run(t, setup, func(w *World) { w.PlayRandomSchedules(checks) })
			w.report(t)
			stats.add(w.availabilityStats())
		})
	}
	t.Logf("%d schedules from seed %d: %d outages with an exception, and %d without, of which the longest took %v",
		played*schedulesPerCluster, seed, stats.excusedOutages, stats.outages, stats.longestOutage)
}

// randomSetup returns the cluster for a seed. Two hosts and a witness come up most often, because most users have that.
func randomSetup(seed uint64) (setup Setup, checks bool) {
	setups := []Setup{
		{Hosts: 3, Witness: true}, {Hosts: 3}, {Hosts: 2}, {Hosts: 3, Witness: true}, {Hosts: 5},
		{Hosts: 4}, {Hosts: 3, Witness: true}, {Hosts: 6}, {Hosts: 5, Witness: true},
	}
	cluster := seed / schedulesPerCluster
	setup = setups[cluster%uint64(len(setups))]
	setup.Groups = 3
	setup.Seed = seed
	if cluster/2%2 == 0 {
		setup.LogBytes = 4 << 10 // a snapshot every few dozen entries
	}
	return setup, cluster%2 == 1
}
