package promise

import (
	"flag"
	"testing"
)

var (
	long  = flag.Bool("long", false, "run what takes minutes, and gigabytes")
	heal  = flag.Int("heal", 50, "look at each n-th state whether somebody gets the address when nothing happens any more")
	limit = flag.Int("states", 1<<32-1, "the most states to explore")
)

var (
	chosen = Want{Address: x1, Generation: 1, Rank: Chosen}
	next   = Want{Address: x1, Generation: 1, Rank: 1}
	none   = Want{Address: x1, Generation: 1, Rank: None}
	leave  = Want{Address: x1, Generation: 1, Rank: Leave}
)

type search struct {
	name string
	script
}

// one returns a search with one voter, one client and every order of their messages. The invariant is that the client
// serves only while it is the voter's owner, so a second client is needed only as a challenger.
func one(name string, sc script) search {
	sc.voters, sc.members, sc.slots = 1, 1, max(sc.slots, 1)
	if sc.wants == nil {
		sc.wants = []Want{chosen}
	}
	return search{name, sc}
}

// two returns a search with several voters and two clients that compete for the address.
func two(name string, voters int, sc script) search {
	sc.voters, sc.members, sc.atomic, sc.wants = voters, 2, true, append([]Want{chosen, next}, sc.wants...)
	return search{name, sc}
}

// changing returns a search in which voters are added and removed.
func changing(names ...[]string) script {
	var sc script
	for i, n := range names {
		sc.configs = append(sc.configs, VotersCommitted{uint64(i + 1), n})
	}
	return sc
}

var searches = []search{
	one("the member starts", script{restarts: true}),
	one("the member changes its mind", script{wants: []Want{chosen, none}}),
	two("two voters", 2, script{}),
	one("the member's next process goes on", script{wants: []Want{chosen, none}, continues: true}),
}

var longSearches = []search{
	one("the member changes its mind, and the voter starts", script{wants: []Want{chosen, none}, forgets: true, resumes: true}),
	one("the member keeps the address until somebody else comes", script{wants: []Want{chosen, leave, none}, rival: true}),
	one("the member and the voter start", script{restarts: true, forgets: true, resumes: true}),
	one("the lease changes, and the voter starts", script{leases: true, forgets: true, resumes: true}),
	one("somebody else claims the address", script{rival: true}),
	one("the chosen one claims the address", script{rival: true, wants: []Want{next}}),
	one("somebody else claims the address, the member changes its mind, the voter starts", script{rival: true, wants: []Want{chosen, none}, forgets: true, resumes: true}),
	one("two messages each way", script{slots: 2}),
	one("two messages each way, and the member changes its mind", script{slots: 2, wants: []Want{chosen, none}}),
	two("the next process of two members goes on", 2, script{continues: true}),
	two("the address moves", 2, script{wants: []Want{{Address: x1, Generation: 2, Rank: Chosen}}}),
	two("three voters", 3, script{}),
	two("a voter is added", 2, changing([]string{"v0"}, []string{"v0", "v1"})),
	two("a voter is removed", 2, changing([]string{"v0", "v1"}, []string{"v1"})),
	two("two voters start", 2, script{forgets: true, resumes: true}),
	two("a voter is replaced", 2, changing([]string{"v0"}, []string{"v0", "v1"}, []string{"v1"})),
	two("three voters start and forget", 3, script{forgets: true, first: 10_000_000}), // all would take longer than everything else together
}

// No order of events causes split brain.
func TestEveryOrder(t *testing.T) {
	for _, s := range searches {
		t.Run(s.name, func(t *testing.T) { explore(t, s.script) })
	}
}

// The same holds for larger combinations of faults.
func TestLongEveryOrder(t *testing.T) {
	if !*long {
		t.Skip("takes minutes: -long")
	}
	for _, s := range longSearches {
		t.Run(s.name, func(t *testing.T) { explore(t, s.script) })
	}
}
