package world

import (
	"fmt"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// The judge decides whether clients were served well enough. It reads nothing from inside a daemon.
//
//	machines, cables, services, orders --> what was possible (judge_possible.go) --+
//	                                                                               +--> the table (this file)
//	kernels and neighbour caches --------> what clients got (judge_clients.go) ----+
//
// A group is touched if its holder has at some time been unable to serve it well. Only downtime that was avoidable counts: that
// in which some host could have held the group. An outage with a moment in which none could is a comeback.
//
// What vipd tells an operator is one more observation, which must agree with the first two (judge_views.go).
//
// The trials in everyday_test.go cause the events, and everyday_rows_test.go says which rows they count as.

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
		comeback:     t.lease + election + max(t.check, t.masterDown, t.grace) + t.prepare,
	}
}

// limit returns the sum of some rows for a group. The caller holds mu.
func (w *World) limit(group string, rows ...row) (sum time.Duration) {
	t := terms{lease: w.orders.longestLease, roundTrip: w.setup.WitnessRoundTrip}
	t.probe = max(2*time.Second, time.Duration(len(w.orders.groups))*100*time.Millisecond)
	if g := w.orders.groups[group]; g != nil {
		for _, member := range w.orders.setOf(g) {
			t.include(member, w.orders.checks)
		}
	}
	for _, r := range rows {
		sum += downtimes(t)[r]
	}
	return sum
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

// judgeTotals compares the downtime and the moves since the clients have started with the events that have happened and ended.
// Each event may cost the groups that it touches its row, and a planned move back. Other groups must not notice it.
func (w *World) judgeTotals(events []row) (complaints []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		var rows []row
		if w.isTouched(c) {
			rows = slices.DeleteFunc(slices.Clone(events), func(r row) bool { return r == harmless })
		}
		moves := len(c.holders) - 1
		if moves > 2*len(rows) { // An event may move a group away and back.
			complaints = append(complaints, fmt.Sprintf("%s was held by %s", c, names(c.holders)))
		}
		for range moves / 2 { // Each way back is a planned move.
			rows = append(rows, plannedMove)
		}
		var downtime time.Duration
		for _, o := range c.outages {
			downtime += o.avoidable
			if o.wasHopeless {
				rows = append(rows, comeback)
			}
		}
		if limit := w.limit(c.group, rows...); downtime > limit {
			complaints = append(complaints, fmt.Sprintf("%s was down for %v, want at most %v for %q", c, downtime, limit, rows))
		}
	}
	return complaints
}

// judgeEachOutage is for scenarios, which may string many events together and move groups at will. An outage of a healthy holder
// may last as long as a planned move, and any other as long as the given rows together.
func (w *World) judgeEachOutage(events []row) (complaints []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		for _, o := range c.outages {
			rows := []row{plannedMove}
			if o.wasDisturbed {
				rows = append(rows, events...)
			}
			if o.wasHopeless {
				rows = append(rows, comeback)
			}
			if limit := w.limit(c.group, rows...); o.avoidable > limit {
				complaints = append(complaints, fmt.Sprintf("%s was down for %v from %d ms on, want at most %v for %q",
					c, o.avoidable, o.from.Sub(w.began).Milliseconds(), limit, rows))
			}
		}
	}
	return complaints
}

// judgeFrozen is for a world that has not changed since long before a time. Since then, each group that one of the healed hosts
// could hold must have been served, apart from one planned move. A cable that loses frames never stands still, so if its host
// has the group, the failover that the table gives it may come at any time.
func (w *World) judgeFrozen(since time.Time, healed []*Host) (complaints []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observe()
	for _, c := range w.clients {
		var downtime time.Duration
		for _, o := range c.outages {
			downtime += max(0, o.to.Sub(latest(o.from, since)))
		}
		couldHold := func(h *Host) bool { return h.couldHold(w.orders.groups[c.group]) }
		rows := []row{plannedMove}
		if c.lossyUntil.After(since) {
			rows = append(rows, failover)
		}
		if downtime > w.limit(c.group, rows...) && slices.ContainsFunc(healed, couldHold) {
			complaints = append(complaints, fmt.Sprintf("%s was down for %v after %s had healed", c, downtime, names(healed)))
		}
	}
	return complaints
}
