package world

import (
	"fmt"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// The judge decides whether clients were served well enough. It reads nothing from inside a daemon.
//
//	judge_eligible.go   which hosts could serve a group, given the machines, cables, services and the operator's orders
//	judge_clients.go    what clients got: holders and outages
//	judge.go            whether that is within the table
//	judge_status.go     whether status says the same, and whether a repaired cluster is healthy
//	judge_history.go    whether the history says the same
//
// Downtime counts while some host is eligible. A group is touched once vipd has a reason to move it, or a group that must stay apart
// from it: the holder is no longer eligible, frames or adverts are lost, or the operator wants a move.
//
// A test ends with one of three functions. judgeTotals is for the trials in everyday_test.go, which play one or two known events
// whose rows are in everyday_rows_test.go. judgeFrozen is for chaos, and judgeEachOutage for any other scenario.

// A row of the table is a kind of event.
type row string

const (
	harmless     row = "Nothing that the holder needs"
	plannedMove  row = "A planned move"
	failover     row = "The holder or its connection fails"
	failedCheck  row = "A check fails"
	deadPort     row = "A port fails, but the lease does not"
	filteredPort row = "A port drops only the VIP"
	fallback     row = "The VRRP fallback takes over"
	splitFailure row = "One of two holders in a VRRP fallback fails"
	comeback     row = "A host can serve again after none could"
)

// terms are the settings in which the table is written.
type terms struct {
	lease            time.Duration
	roundTrip        time.Duration // to the farthest node
	check            time.Duration // the longest interval times fall, plus the timeout
	probe            time.Duration // the interval at which an address is probed
	prepare, release time.Duration // how long the scripts take, or the unit to start and stop
	grace            time.Duration // how long the other hosts wait for the holder after a fault that they have shared
	masterDown       time.Duration // how long a virtual router listens for a master outside the cluster
}

// keepalivedFailover is how long keepalived takes to replace a silent master by default.
const keepalivedFailover = 3600 * time.Millisecond

// downtimes is the table: the longest downtime of a group that an event touches. docs/guarantees.md promises it. Never change it to
// accept what a user would call an outage.
func downtimes(t terms) map[row]time.Duration {
	handover := 20*time.Millisecond + t.roundTrip + t.release + t.prepare
	var (
		margin        = t.lease / 20 // Voters keep a grant a little longer than its lease.
		threeHellos   = 900 * time.Millisecond
		confirmation  = min(max(t.lease, time.Second), 3*time.Second) * 3 / 5 // that the rest of the network works
		repeatedProbe = 4 * time.Second                                       // Several probes in a row have to fail.
		announcement  = 5 * time.Second                                       // A holder that hears no rival repeats it that often.
		election      = 4 * time.Second                                       // including the commit that puts a node back in line
	)
	return map[row]time.Duration{
		harmless:     0,
		plannedMove:  handover,
		failover:     t.lease + margin + t.roundTrip + t.prepare,
		failedCheck:  t.check + handover,
		deadPort:     threeHellos + confirmation + handover,
		filteredPort: t.probe + repeatedProbe + handover,
		fallback:     t.lease + keepalivedFailover + t.prepare,
		splitFailure: announcement,
		comeback:     t.lease + election + max(t.check, t.masterDown, t.grace) + t.prepare,
	}
}

// termsOf returns the terms of a group, which are the slowest of its `together` set. The caller holds mu.
func (w *World) termsOf(group string) terms {
	t := terms{lease: w.orders.longestLease, roundTrip: w.setup.WitnessRoundTrip}
	t.probe = max(2*time.Second, time.Duration(len(w.orders.groups))*100*time.Millisecond)
	if g := w.orders.groups[group]; g != nil {
		for _, member := range w.orders.setOf(g) {
			t.include(member, w.orders.checks)
		}
	}
	return t
}

func (t *terms) include(g *state.Group, checks map[string]*state.Check) {
	for _, use := range g.Checks {
		c := checks[use.Name]
		t.check = max(t.check, time.Duration(c.Fall)*c.Interval+c.Timeout)
	}
	if g.VRRP != nil {
		t.masterDown = keepalivedFailover
	}
	if g.Prepare != nil || g.Service != "" {
		t.prepare = prepareTime
		t.grace = 5 * time.Second
	}
	if g.Release != nil || g.Service != "" {
		t.release = releaseTime
	}
}

// complaints are what the judge has found wrong.
type complaints []string

func (c *complaints) add(format string, args ...any) { *c = append(*c, fmt.Sprintf(format, args...)) }

// judgeDowntime complains if a downtime exceeds the sum of some rows. The caller holds mu.
func (w *World) judgeDowntime(c *client, downtime time.Duration, since time.Time, rows []row) (found complaints) {
	table := downtimes(w.termsOf(c.group))
	var limit time.Duration
	for _, r := range rows {
		limit += table[r]
	}
	if downtime > limit {
		found.add("%s was down for %v from %d ms on, want at most %v for %q", c, downtime, since.Sub(w.began).Milliseconds(), limit, rows)
	}
	return found
}

// judgeTotals is for trials, whose events are known and have ended. Each may cost the groups that it touches its row, and a
// planned move back. Other groups must not notice it.
func (w *World) judgeTotals(events []row) (found complaints) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		var rows []row
		if w.isTouched(c) {
			rows = slices.DeleteFunc(slices.Clone(events), func(r row) bool { return r == harmless })
		}
		moves := len(c.holders) - 1
		maxMoves, movesBack := 2*len(rows), moves/2
		if moves > maxMoves {
			found.add("%s was held by %s", c, names(c.holders))
		}
		rows = append(rows, slices.Repeat([]row{plannedMove}, movesBack)...)
		var downtime time.Duration
		for _, o := range c.outages {
			downtime += o.avoidable
			if o.hadNoEligibleHost {
				rows = append(rows, comeback)
			}
		}
		found = append(found, w.judgeDowntime(c, downtime, w.began, rows)...)
	}
	return found
}

// judgeEachOutage is for scenarios, which may string many events together and move groups at will. An outage of an untouched group
// may last as long as a planned move, and any other for the given rows longer.
func (w *World) judgeEachOutage(events []row) (found complaints) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		for _, o := range c.outages {
			rows := []row{plannedMove}
			if o.wasTouched {
				rows = append(rows, events...)
			}
			if o.hadNoEligibleHost {
				rows = append(rows, comeback)
			}
			found = append(found, w.judgeDowntime(c, o.avoidable, o.from, rows)...)
		}
	}
	return found
}

// judgeFrozen is for a world that has not changed since long before a time. Since then, each group for which a healed host is
// eligible must have been served, apart from one planned move.
func (w *World) judgeFrozen(since time.Time, healed []*Host) (found complaints) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		if !slices.ContainsFunc(healed, func(h *Host) bool { return h.isEligible(w.orders.groups[c.group]) }) {
			continue
		}
		rows := []row{plannedMove}
		if c.lossyUntil.After(since) {
			rows = append(rows, failover) // A cable that loses frames never stands still, so that may come at any time.
		}
		var downtime time.Duration
		for _, o := range c.outages {
			downtime += max(0, o.to.Sub(latest(o.from, since)))
		}
		found = append(found, w.judgeDowntime(c, downtime, since, rows)...)
	}
	return found
}
