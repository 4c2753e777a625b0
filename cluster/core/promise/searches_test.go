package promise

import (
	"flag"
	"testing"

	"vipd/e2e/need"
)

var (
	heal  = flag.Int("heal", 50, "check liveness in every nth state")
	limit = flag.Int("states", 1<<32-1, "the maximum number of states to explore")
)

var (
	chosen = Want{Address: x1, Generation: 1, Rank: Chosen}
	next   = Want{Address: x1, Generation: 1, Rank: 1}
	none   = Want{Address: x1, Generation: 1, Rank: None}
	leave  = Want{Address: x1, Generation: 1, Rank: Leave}
	// retained is like chosen, while a release hook is running.
	retained = Want{Address: x1, Generation: 1, Rank: Chosen, Retain: true}
	// yielding is the claim of a holder whose check has failed.
	yielding = Want{Address: x1, Generation: 1, Rank: Leave, Yield: true}
	// lastResort is the claim of an assigned holder that has yielded the address.
	lastResort = Want{Address: x1, Generation: 2, Rank: Chosen, Yield: true}
	// reassigned is the claim of a node that a newer assignment has chosen.
	reassigned = Want{Address: x1, Generation: 2, Rank: Chosen}
)

type search struct {
	name string
	searchSpace
}

// oneVoter returns a search with one voter, one client and every order of their messages. The invariant is that the
// client serves only while it is the voter's owner, so a second client is needed only as a challenger.
func oneVoter(name string, sc searchSpace) search {
	sc.voters = 1
	sc.clients = 1
	sc.slots = max(sc.slots, 1)
	if sc.wants == nil {
		sc.wants = []Want{chosen}
	}
	return search{name, sc}
}

// twoClients returns a search with several voters and two clients that compete for the address.
func twoClients(name string, voters int, sc searchSpace) search {
	sc.voters = voters
	sc.clients = 2
	sc.atomic = true
	sc.wants = append([]Want{chosen, next}, sc.wants...)
	return search{name, sc}
}

// withConfigs returns a search space in which the voters change through the given configurations.
func withConfigs(names ...[]string) searchSpace {
	var sc searchSpace
	for i, n := range names {
		sc.configs = append(sc.configs, VotersCommitted{uint64(i + 1), n})
	}
	return sc
}

var searches = []search{
	oneVoter("the client restarts", searchSpace{clientRestarts: true}),
	oneVoter("the client dies and leaves a will", searchSpace{clientRestarts: true, wills: true}),
	oneVoter("the client withdraws its claim", searchSpace{wants: []Want{chosen, none}}),
	twoClients("two voters", 2, searchSpace{}),
	oneVoter("the client resumes its lease", searchSpace{wants: []Want{chosen, none}, clientResumes: true}),
	{
		"the holder retains the address",
		searchSpace{voters: 1, clients: 2, atomic: true, wants: []Want{retained, reassigned}},
	},
	{"the holder yields", searchSpace{voters: 1, clients: 2, atomic: true, wants: []Want{chosen, next, yielding}}},
}

var longSearches = []search{
	oneVoter("the client withdraws its claim, and the voter restarts",
		searchSpace{wants: []Want{chosen, none}, voterReboots: true, voterResumes: true}),
	oneVoter("the client keeps the address until a rival is chosen", searchSpace{
		wants: []Want{chosen, leave, none}, rival: true,
	}),
	oneVoter("the client retains the address against a rival", searchSpace{wants: []Want{chosen, retained}, rival: true}),
	oneVoter("the client and the voter restart", searchSpace{
		clientRestarts: true, voterReboots: true, voterResumes: true,
	}),
	oneVoter("the client leaves a will, and the voter restarts", searchSpace{
		clientRestarts: true, wills: true, voterReboots: true, voterResumes: true,
	}),
	oneVoter("the lease changes, and the voter restarts", searchSpace{
		leases: true, voterReboots: true, voterResumes: true,
	}),
	oneVoter("the lease and the profile change, and the voter resumes", searchSpace{
		leases: true, profiles: true, voterResumes: true,
	}),
	oneVoter("the client yields to any rival", searchSpace{wants: []Want{chosen, yielding}, rival: true}),
	oneVoter("a rival claims the address", searchSpace{rival: true}),
	oneVoter("a chosen rival claims the address", searchSpace{rival: true, wants: []Want{next}}),
	oneVoter("a rival claims the address, the client withdraws, and the voter restarts",
		searchSpace{rival: true, wants: []Want{chosen, none}, voterReboots: true, voterResumes: true}),
	oneVoter("two messages each way", searchSpace{slots: 2}),
	oneVoter("two messages each way, and the client withdraws its claim", searchSpace{
		slots: 2, wants: []Want{chosen, none},
	}),
	twoClients("two clients resume their leases", 2, searchSpace{clientResumes: true}),
	twoClients("the address moves", 2, searchSpace{wants: []Want{reassigned}}),
	twoClients("the address is retained and released during a move", 1, searchSpace{wants: []Want{retained, reassigned}}),
	{"a client is the last resort", searchSpace{voters: 2, clients: 2, atomic: true, wants: []Want{next, lastResort}}},
	twoClients("three voters", 3, searchSpace{}),
	twoClients("a voter is added", 2, withConfigs([]string{"v0"}, []string{"v0", "v1"})),
	twoClients("a voter is removed", 2, withConfigs([]string{"v0", "v1"}, []string{"v1"})),
	twoClients("two voters restart", 2, searchSpace{voterReboots: true, voterResumes: true}),
	twoClients("a voter is replaced", 2, withConfigs([]string{"v0"}, []string{"v0", "v1"}, []string{"v1"})),
	// Each of these spaces would take longer as a whole than all other searches together.
	twoClients("the holder yields to its successor", 2, searchSpace{wants: []Want{yielding}, maxStates: 10_000_000}),
	twoClients("three voters reboot", 3, searchSpace{voterReboots: true, maxStates: 10_000_000}),
}

// No order of events causes split brain.
func TestEveryOrder(t *testing.T) {
	need.Time(t)
	for _, s := range searches {
		t.Run(s.name, func(t *testing.T) { explore(t, s.searchSpace) })
	}
}

// The same holds for larger combinations of faults. These searches take minutes and gigabytes.
func TestLongEveryOrder(t *testing.T) {
	need.Time(t)
	for _, s := range longSearches {
		t.Run(s.name, func(t *testing.T) { explore(t, s.searchSpace) })
	}
}
