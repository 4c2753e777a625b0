package world

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"
)

var (
	playFor       = flag.Duration("world.for", 5*time.Second, "how long random schedules are played")
	seed          = flag.Uint64("world.seed", 1, "of the first schedule; each has the next; 0: any")
	hosts         = flag.Int("world.hosts", 0, "in a schedule; 0: two to six, by its seed")
	alwaysWitness = flag.Bool("world.witness", false, "the last of three hosts or more is a witness in each schedule; otherwise in every third cluster")
)

// With random faults, two hosts never answer for the same address, and the cluster recovers at the end.
func TestChance(t *testing.T) {
	if *seed == 0 {
		*seed = rand.Uint64N(1 << 40)
	}
	began, count, longest := time.Now(), 0, time.Duration(0)
	defer func() {
		t.Logf("%d schedules from seed %d; nobody answered for up to %v", count, *seed, longest)
	}()
	for s := *seed; time.Since(began) < *playFor; s += perCluster {
		setup := Setup{Hosts: *hosts, Groups: 3, Seed: s}
		if setup.Hosts == 0 {
			setup.Hosts = 2 + int(s/perCluster%5)
		}
		setup.Witness = setup.Hosts > 2 && (*alwaysWitness || s/perCluster%3 == 0)
		if s/perCluster%2 == 0 {
			setup.LogBytes = 4 << 10 // some dozen entries
		}
		w := run(t, setup, (*World).PlayRandomSchedules)
		if w.report(t); t.Failed() {
			return
		}
		longest, count = max(longest, w.longestGap()), count+perCluster
	}
}
