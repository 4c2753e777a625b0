package world

import (
	"fmt"
	"testing"

	"vipd/e2e/need"
)

// No split brain occurs and no command is lost under random faults and commands, and the cluster recovers when the faults end.
//
// `make search` plays new seeds. A seed takes another course whenever the code changes, so a bug that one has found also
// deserves a scenario of its own.
func TestRandomFaults(t *testing.T) {
	need.Time(t)
	schedules := 0
	for seed := range searchSeeds(seedsFrom(1, 18)) {
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup, checks := randomSetup(seed)
			w := run(t, setup, func(w *World) { schedules += w.playRandomSchedules(schedulesPerCluster, checks) })
			w.report(t, replay)
		})
	}
	fmt.Printf("%d random schedules of at least %d faults\n", schedules, faultsPerSchedule)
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
