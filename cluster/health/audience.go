package health

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// Voters get each report at once, because one of them leads, and again with each tick, because a datagram may get lost. Other
// members decide nothing. They get at once only a few headlines, and all reports again by turns: in a large cluster more rarely,
// so that no member gets more of them a second than in a small one.

const (
	repetitionsPerTick = 10 // how many members that do not vote get a repetition with each tick
	witnessRepetition  = 10 // in ticks: a witness may be behind a line that is paid by volume
	newsRepetitions    = 2  // how often voters get news again, and all members headlines, with the next ticks
)

// repeatEach returns after how many ticks a member gets an unchanged report of another one again.
func repeatEach(view *state.State, from, to string) int {
	switch {
	case view.Nodes[from].IsWitness() || view.Nodes[to].IsWitness():
		return witnessRepetition
	case view.Votes(to):
		return 1
	}
	return max(1, len(view.Nodes)/repetitionsPerTick)
}

// maxReportAge is how old a report may be to describe the present to a member: two in a row may be lost.
func maxReportAge(view *state.State, from, to string) time.Duration {
	return 3 * time.Duration(repeatEach(view, from, to)) * loop.Tick
}

// summarize adds to a voter's report whether all members guard the addresses, and whether all holders have their groups.
// Members that do not vote wait for these two, and would otherwise hear of them only when every member has repeated its
// report.
func (r *Reports) summarize(view *state.State, own *Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	own.GuardedByAll, own.Placed = r.reports[r.self].GuardedByAll, r.reports[r.self].Placed
	if r.allGuard(view, own.Guarded) {
		own.GuardedByAll = own.Guarded
	}
	all := true
	for name, a := range view.Assignments {
		said := r.reports[a.Holder].Report
		if a.Holder == r.self {
			said = *own
		}
		if _, routes := said.Routers[name]; a.Holder != "" && said.Holds[name] == 0 && !routes {
			all, own.Placed = false, min(own.Placed, a.Generation-1) // a group whose addresses are replaced keeps its serial
		}
	}
	if all {
		own.Placed = view.LastGeneration
	}
}

// Placed returns a serial up to which all holders have their groups as they are specified now, according to the live voters. At a voter it
// returns 0: there the holders' own reports are newer.
func (r *Reports) Placed(view *state.State) (serial uint64) {
	if view.Votes(r.self) {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, voter := range view.Voters.Names {
		if said := r.reports[voter]; view.Nodes[voter].Live() && said.GuardedByAll >= view.SpecIndex {
			serial = max(serial, said.Placed)
		}
	}
	return serial
}

// headlines are the parts of a report that all members get at once.
type headlines struct {
	guardedByAll, placed uint64   // see summarize
	stopping             bool     // no later report says so
	masters              []string // groups whose virtual router is master: any member may have to continue it
}

func (a Report) headlines() headlines {
	h := headlines{guardedByAll: a.GuardedByAll, placed: a.Placed, stopping: a.Stopping}
	for group, router := range a.Routers {
		if router.IsMaster() {
			h.masters = append(h.masters, group)
		}
	}
	slices.Sort(h.masters)
	return h
}

// audience returns who gets a node's report now. news: the report has news for the voters; forAll: it has other headlines
// than before; repeat: it is time to repeat the report, for the repeats-th time.
func audience(view *state.State, from string, news, forAll, repeat bool, repeats int) (to []string) {
	for i, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		concerned := forAll || news && view.Votes(name)
		if name != from && (concerned || repeat && (i+repeats)%repeatEach(view, from, name) == 0) {
			to = append(to, name)
		}
	}
	return to
}

// saysTheSame reports whether a report has no news: it differs from the last one at most in how far the node has followed the
// log. Otherwise each command would make each node report to all others. Only when the node has caught up with the newest
// voters is that news, because the leader waits for it.
func (a Report) saysTheSame(last Report, voters uint64) bool {
	return (last.Applied >= voters || a.Applied < voters) && reflect.DeepEqual(a.withoutLog(), last.withoutLog())
}

// withoutLog returns a report without how far the node has followed the log.
func (a Report) withoutLog() Report {
	a.Applied, a.Disk.End, a.Disk.Write = 0, consensus.End{}, 0
	return a
}

// tellsTheSameHealth reports whether a report differs from the last one at most in how far the node has come with what was decided:
// which groups and virtual routers it has, and which addresses it guards; or in what its checks print. That changes often, and nothing
// is decided by it.
func (a Report) tellsTheSameHealth(last Report) bool {
	return reflect.DeepEqual(a.withoutProgress(), last.withoutProgress())
}

func (a Report) withoutProgress() Report {
	a = a.withoutLog()
	a.Holds, a.Routers, a.Guarded, a.GuardedByAll, a.Placed, a.Paused = nil, nil, 0, 0, 0, false
	a.Checks = maps.Clone(a.Checks)
	for name, c := range a.Checks {
		c.Text = ""
		a.Checks[name] = c
	}
	return a
}
