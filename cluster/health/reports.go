package health

import (
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// MaxReportAge is how long a report counts as current. Two reports in a row may be lost.
const MaxReportAge = 3 * loop.Tick

// Reports has the newest report of every node.
type Reports struct {
	Changed       loop.Topic // a node's report has changed
	HealthChanged loop.Topic // this node's health may have changed, see OwnHealth
	GuardChanged  loop.Topic // a node guards other addresses than before
	Outdated      loop.Topic // this node has something else to report than before, see Reporter

	self  string
	clock machine.Clock
	raft  consensus.Replica

	healthVersion atomic.Uint64

	mu            sync.Mutex
	reports       map[string]received
	formerProcess map[string]received      // by node: the last report of its previous process
	logEnds       map[string]LogEndHistory // by node: the newest log end that it ever reported
	routers       map[string]LastRouter    // by group
	resumed       bool                     // see Resume
}

// NewReports returns a Reports that has none yet.
func NewReports(self state.Identity, clock machine.Clock, raft consensus.Replica) *Reports {
	return &Reports{
		self: self.Node, clock: clock, raft: raft,
		reports: map[string]received{}, formerProcess: map[string]received{}, logEnds: map[string]LogEndHistory{}, routers: map[string]LastRouter{},
	}
}

type received struct {
	Report
	seq uint64
	at  promise.Instant
}

// Receive stores a peer's report, unless a newer one from the same node is known.
func (r *Reports) Receive(m promise.ReportMessage) {
	if r.refresh(m.Node, m.Incarnation, m.Seq) {
		return
	}
	report, err := decodeReport(m.Body)
	if err != nil {
		return // a later release may have changed the format
	}
	r.store(m.Node, m.Incarnation, m.Seq, report)
}

// store keeps a node's report and wakes the components that the change concerns. It returns false if the report is stale
// or routine.
func (r *Reports) store(node, incarnation string, seq uint64, report Report) bool {
	previous, stored := r.replace(node, incarnation, seq, report)
	restarted := previous.at == 0 || previous.Disk.Incarnation != incarnation
	if !stored || !restarted && report.isRoutine(previous.Report, r.raft.View().Voters.Index) {
		return false
	}
	if restarted || !report.hasSameHealth(previous.Report) {
		r.healthVersion.Add(1)
		// A peer's checks count for this node too, see failingEverywhere.
		if node == r.self || !reflect.DeepEqual(report.Checks, previous.Checks) {
			r.HealthChanged.Notify()
		}
	}
	r.Changed.Notify()
	if report.Guarded != previous.Guarded {
		r.GuardChanged.Notify()
	}
	if node != r.self && len(report.FailedProbes) > 0 {
		r.Outdated.Notify() // the failed probes may concern this node's groups
	}
	return true
}

// replace makes report the node's newest one and returns its predecessor. It returns false if report is stale.
func (r *Reports) replace(node, incarnation string, seq uint64, report Report) (previous received, stored bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.clock.Now()
	r.logEnds[node] = r.logEnds[node].add(report.Disk)
	previous, known := r.reports[node]

	if former, ok := r.formerProcess[node]; ok && former.Disk.Incarnation == incarnation {
		// Either the report was delayed, or two processes run under one name.
		former.at = now
		r.formerProcess[node] = former
		return previous, false
	}
	sameProcess := previous.Disk.Incarnation == incarnation
	if known && sameProcess && seq <= previous.seq {
		return previous, false
	}
	if known && !sameProcess {
		r.formerProcess[node] = previous
	}
	r.reports[node] = received{Report: report, seq: seq, at: now}
	r.noteRouters(node, report.Routers, now)
	return previous, true
}

// News returns a number that grows whenever a report changes in a way that matters for placement.
func (r *Reports) HealthVersion() uint64 { return r.healthVersion.Load() }

// refresh resets the age of a node's report if incarnation and seq identify the stored one. It reports whether they do.
func (r *Reports) refresh(node, incarnation string, seq uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.reports[node]
	if !known || last.Disk.Incarnation != incarnation || last.seq != seq {
		return false
	}
	last.at = r.clock.Now()
	r.reports[node] = last
	r.noteRouters(node, last.Routers, last.at)
	return true
}

// OwnHealth returns this node's health by its last report. Everything is unknown before the first.
func (r *Reports) OwnHealth(view *state.State) placement.NodeHealth {
	return r.own(view).Health(view)
}

// OwnHealthFor is OwnHealth for some of the groups.
func (r *Reports) OwnHealthFor(view *state.State, groups map[string]*state.Group) placement.NodeHealth {
	return r.own(view).HealthFor(view, groups)
}

// own returns this node's last report, with the checks that fail everywhere.
func (r *Reports) own(view *state.State) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	own := r.reports[r.self].Report
	own.Outside = r.failingEverywhere(view)
	return own
}

// MemberAt returns the other member that VRRP routers know by an address, with its report; nil: there is none.
func (r *Reports) MemberAt(addr netip.Addr) (*state.Node, Report) {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, a := range r.reports {
		if node != r.self && members[node] != nil && slices.Contains(a.Sources, addr.WithZone("")) {
			return members[node], a.Report
		}
	}
	return nil, Report{}
}

// HeardWithin reports whether a node's last report has come within a time.
func (r *Reports) HeardWithin(node string, d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, has := r.reports[node]
	return has && r.clock.Now().Sub(a.at) < d
}

// HeardOtherProcess reports whether another process than run has reported for a node and its data directory within a time, or
// within a longer one if the node reports here more rarely.
func (r *Reports) HeardOtherProcess(node, instance, run string, within time.Duration) bool {
	within = max(within, MaxReportAge)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range []received{r.reports[node], r.formerProcess[node]} {
		if a.at != 0 && a.Disk.DataDirID == instance && a.Disk.Incarnation != run && r.clock.Now().Sub(a.at) < within {
			return true
		}
	}
	return false
}

// IsStopping reports whether a node said that its daemon is about to end.
func (r *Reports) IsStopping(node string) bool {
	a, _ := r.Of(node)
	return a.Stopping
}

// recent returns the reports that describe the present, by node.
func (r *Reports) recent() map[string]Report {
	recent := map[string]Report{}
	r.eachRecent(func(node string, a *Report) { recent[node] = *a })
	return recent
}

// eachRecent calls do with each report that describes the present. do must not keep the pointer.
func (r *Reports) eachRecent(do func(node string, a *Report)) {
	now := r.clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	var a received // one for all, or each would be allocated
	var node string
	for node, a = range r.reports {
		if now.Sub(a.at) < MaxReportAge {
			do(node, &a.Report)
		}
	}
}

// WriteTimes returns how long a durable write takes on those nodes that have reported lately.
func (r *Reports) WriteTimes(nodes []string) (takes []time.Duration) {
	r.eachRecent(func(node string, a *Report) {
		if slices.Contains(nodes, node) {
			takes = append(takes, a.Disk.Write)
		}
	})
	return takes
}

// DiskOf returns the newest log end that a node ever reported.
func (r *Reports) DiskOf(node string) LogEndHistory {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logEnds[node]
}

// Of returns the newest report of a node; false if there is none.
func (r *Reports) Of(node string) (Report, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, ok := r.reports[node]
	return a.Report, ok
}

// HealthWith returns the health of all nodes by their reports, after change was applied to a copy of each. change must
// not modify what the report points to. suspect says why a node should get no further groups; "" if it may.
func (r *Reports) HealthWith(view *state.State, suspect func(node string) string, change func(node string, a *Report)) placement.Health {
	r.mu.Lock()
	changed := make(map[string]Report, len(r.reports))
	for node, a := range r.reports {
		changed[node] = a.Report
	}
	r.mu.Unlock() // the goroutine that renews the lease also receives reports
	for node, a := range changed {
		change(node, &a)
		changed[node] = a
	}
	h, outside := make(placement.Health, len(changed)), failingEverywhere(view, changed)
	for node, a := range changed {
		a.Outside = outside
		of := a.Health(view)
		of.Suspect = suspect(node)
		h[node] = of
	}
	return h
}

// Unheard returns which live nodes each member does not hear.
func (r *Reports) UDPUnreachable(view *state.State) Connectivity {
	return r.byReports(view, func(a Report) []string { return a.UDPUnreachable })
}

// Unreachable returns to which live nodes each member cannot connect.
func (r *Reports) TCPUnreachable(view *state.State) Connectivity {
	return r.byReports(view, func(a Report) []string { return a.TCPUnreachable })
}

// SomeKeptOut reports whether the log does not name the process of a member, and that cannot connect to every node. It depends on who leads
// whether such a member can register, and after a boot it promises nothing before that.
func (r *Reports) HasBlockedRegistration(view *state.State) (some bool) {
	r.eachRecent(func(node string, a *Report) {
		n := view.Nodes[node]
		some = some || n != nil && n.Incarnation != a.Disk.Incarnation && len(a.TCPUnreachable) > 0
	})
	return some
}

// byReports collects names of live nodes from the members' recent reports. Reports of members that do not run, according to
// the log, count as well: they may run, and not reach the leader.
func (r *Reports) byReports(view *state.State, names func(Report) []string) Connectivity {
	h := Connectivity{}
	r.eachRecent(func(node string, a *Report) {
		if view.Nodes[node] != nil {
			h[node] = names(*a)
		}
	})
	return h.Among(view.Running())
}

// UnheardOn returns which members do not hear each other on an interface, by the reports of the live nodes that listen there.
// It leaves out nodes with a restart-hold, which may be starting just now.
func (r *Reports) MissingHellos(name string) Segment {
	view, said := r.raft.View(), Segment{}
	r.eachRecent(func(node string, a *Report) {
		n := view.Nodes[node]
		if unheard, listens := a.MissingHellos[name]; listens && n.Live() && n.ExtendedLease == 0 {
			said[node] = unheard
		}
	})
	return said
}

// WorkingInterfaces returns this node's interfaces that groups use, without those that have a problem.
func (r *Reports) WorkingInterfaces() (names []string) {
	own, _ := r.Of(r.self)
	for name, problem := range own.Interfaces {
		if problem == "" {
			names = append(names, name)
		}
	}
	return names
}

// HasHeld reports whether another node has said after an instant that it holds a group.
func (r *Reports) HasHeld(group string, after promise.Instant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, a := range r.reports {
		if node != r.self && a.Holds[group] != 0 && a.at.After(after) {
			return true
		}
	}
	return false
}
