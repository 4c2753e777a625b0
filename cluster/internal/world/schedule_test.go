package world

import (
	"fmt"
	"testing"

	"vipd/e2e/need"
)

// fixedSeeds are played on every change. The first ones cover every size of cluster, with and without checks. The others
// have each found a bug.
var fixedSeeds = []uint64{
	1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12,
	3129, 10137, 105012, 700127, 900381, 940187, 2700167, 12730024, 14120032, 16600029, 20002053, 25507053, 26507035,
	28005027, 28504017, 30501032, 31510049, 38010000, 40013021, 47310004, 50505005, 51501004, 52511002, 53020023,
	55510017, 56009009, 57527006, 58007013, 58504026, 64010030, 65513003, 70550015, 77500001, 90500006, 92080061,
	95910000, 98030009, 101090000, 107200698, 122000179, 123000784, 124000466, 126000027, 127000201, 160000129, 160000378,
	172070111,
}

// All three guarantees hold under random faults and commands, and the cluster recovers when the faults end.
//
// `make search` plays new seeds. A seed takes another course whenever the code changes, so a bug that one has found also
// deserves a scenario of its own.
func TestRandomFaults(t *testing.T) {
	need.Time(t)
	var stats availabilityStats
	schedules := 0
	for seed := range searchSeeds(fixedSeeds) {
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup, checks := randomSetup(seed)
			w := run(t, setup, func(w *World) { schedules += w.playRandomSchedules(schedulesPerCluster, checks) })
			w.report(t, replay)
			stats.add(w.stats)
		})
	}
	fmt.Printf("%d random schedules of at least %d faults\n%s", schedules, faultsPerSchedule, stats)
}

// randomSetup returns the cluster for a seed. Two hosts and a witness come up most often, because most users have that.
func randomSetup(seed uint64) (setup Setup, checks bool) {
	setups := []Setup{
		{Hosts: 3, Witness: true}, {Hosts: 3}, {Hosts: 2}, {Hosts: 3, Witness: true}, {Hosts: 5},
		{Hosts: 4}, {Hosts: 3, Witness: true}, {Hosts: 6}, {Hosts: 5, Witness: true},
	}
	setup = setups[seed%uint64(len(setups))]
	setup.Groups = 3
	setup.Seed = seed
	if seed/2%2 == 0 {
		setup.LogBytes = 4 << 10 // a snapshot every few dozen entries
	}
	return setup, seed%2 == 1
}
