package health

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// MaxReportAge is how long a report counts as current. Two reports in a row may be lost.
const MaxReportAge = 3 * loop.Tick

// Reports holds the newest report of every node, including this one. Only the receiver of datagrams and the
// [Reporter] store reports; all other components read them. It is safe for concurrent use.
type Reports struct {
	Changed       loop.Topic // some node's report has changed
	HealthChanged loop.Topic // the result of OwnHealth may have changed
	GuardChanged  loop.Topic // some node guards the addresses of another specification
	ProbesChanged loop.Topic // a peer's failed probes have changed, and they may concern this node's groups
	Outdated      loop.Topic // the status of a local component has changed

	self          string
	clock         platform.Clock
	raft          consensus.Replica
	observe       func(node string, report Report)
	healthVersion atomic.Uint64

	// mu is also taken by the goroutine that receives lease renewals, so nothing slow may run under it.
	mu            sync.Mutex
	reports       map[string]received      // by node
	formerProcess map[string]received      // by node: the last report of its previous process
	logEnds       map[string]LogEndHistory // by node
	routers       map[string]LastRouter    // by group
	resumed       bool                     // see Resume
}

type received struct {
	Report
	seq uint64
	at  promise.Instant // when the report last arrived
}

// NewReports returns an empty Reports.
func NewReports(self state.Identity, clock platform.Clock, raft consensus.Replica) *Reports {
	return &Reports{
		self:          self.Node,
		clock:         clock,
		raft:          raft,
		observe:       func(string, Report) {},
		reports:       map[string]received{},
		formerProcess: map[string]received{},
		logEnds:       map[string]LogEndHistory{},
		routers:       map[string]LastRouter{},
	}
}

// Observe has observe called with every report that is stored or repeated, including this node's own. observe must not
// block. Call Observe before the first report arrives.
func (r *Reports) Observe(observe func(node string, report Report)) { r.observe = observe }

// Receive stores a peer's report, unless a newer one from the same node is known.
func (r *Reports) Receive(m promise.ReportMessage) {
	if r.refresh(m.Node, m.Incarnation, m.Seq) {
		return
	}
	report, err := decodeReport(m.Body)
	if err != nil {
		return // a later release may have changed the format
	}
	r.put(m.Node, m.Incarnation, m.Seq, report)
}

// refresh resets the age of a node's report if incarnation and seq identify the stored one. It reports whether they do.
func (r *Reports) refresh(node, incarnation string, seq uint64) bool {
	r.mu.Lock()
	last, known := r.reports[node]
	repeated := known && last.Disk.Incarnation == incarnation && last.seq == seq
	if repeated {
		last.at = r.clock.Now()
		r.reports[node] = last
		r.noteRouters(node, last.Routers, last.at)
	}
	r.mu.Unlock()
	if repeated {
		r.observe(node, last.Report)
	}
	return repeated
}

// put stores a node's report and wakes the components that the change concerns. It returns false if the report is stale
// or routine.
func (r *Reports) put(node, incarnation string, seq uint64, report Report) bool {
	previous, stored := r.replace(node, incarnation, seq, report)
	if !stored {
		return false
	}
	r.observe(node, report)
	restarted := previous.at == 0 || previous.Disk.Incarnation != incarnation
	if !restarted && report.isRoutine(previous.Report, r.raft.View().Voters.Index) {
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
	if node != r.self && !maps.Equal(report.FailedProbes, previous.FailedProbes) {
		r.ProbesChanged.Notify()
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

// Of returns the newest report of a node, however old it is. It returns false if the node has never reported.
func (r *Reports) Of(node string) (Report, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.reports[node]
	return last.Report, ok
}

// Current returns the reports that are younger than MaxReportAge, by node.
func (r *Reports) Current() map[string]Report {
	current := map[string]Report{}
	r.eachCurrent(func(node string, report *Report) { current[node] = *report })
	return current
}

// eachCurrent calls do with each current report, under mu. do must not keep the pointer.
func (r *Reports) eachCurrent(do func(node string, report *Report)) {
	now := r.clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	var node string
	var last received // escapes to the heap, so one variable serves all iterations
	for node, last = range r.reports {
		if now.Sub(last.at) < MaxReportAge {
			do(node, &last.Report)
		}
	}
}

// all returns the newest report of every node.
func (r *Reports) all() map[string]Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[string]Report, len(r.reports))
	for node, last := range r.reports {
		all[node] = last.Report
	}
	return all
}

// ReportedWithin reports whether a report from node has arrived within d.
func (r *Reports) ReportedWithin(node string, d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.reports[node]
	return ok && r.clock.Now().Sub(last.at) < d
}

// OtherProcessReported reports whether a process other than incarnation has recently reported as node, from the given
// data directory. Recently means within d, or within MaxReportAge if that is longer.
func (r *Reports) OtherProcessReported(node, dataDirID, incarnation string, d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, last := range []received{r.reports[node], r.formerProcess[node]} {
		recent := last.at != 0 && r.clock.Now().Sub(last.at) < max(d, MaxReportAge)
		if recent && last.Disk.DataDirID == dataDirID && last.Disk.Incarnation != incarnation {
			return true
		}
	}
	return false
}

// IsStopping reports whether a node has announced that its daemon is stopping.
func (r *Reports) IsStopping(node string) bool {
	report, _ := r.Of(node)
	return report.Stopping
}

// MemberAt returns the peer that VRRP routers know by addr, and its report. It returns nil if there is no such peer.
func (r *Reports) MemberAt(addr netip.Addr) (*state.Node, Report) {
	members := r.raft.View().Nodes
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, last := range r.reports {
		if node != r.self && members[node] != nil && slices.Contains(last.Sources, addr.WithZone("")) {
			return members[node], last.Report
		}
	}
	return nil, Report{}
}

// WriteTimes returns the duration of a durable write on each of the nodes that has a current report.
func (r *Reports) WriteTimes(nodes []string) []time.Duration {
	var times []time.Duration
	r.eachCurrent(func(node string, report *Report) {
		if slices.Contains(nodes, node) {
			times = append(times, report.Disk.Write)
		}
	})
	return times
}

// DiskOf returns how far a node's log has ever reached, according to its reports.
func (r *Reports) DiskOf(node string) LogEndHistory {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logEnds[node]
}

// HealthVersion returns a number that grows whenever a report changes in a way that matters for placement.
func (r *Reports) HealthVersion() uint64 { return r.healthVersion.Load() }

// OwnHealth returns this node's fitness for each group. Before the first report, it is unknown for all groups.
func (r *Reports) OwnHealth(view *state.State) placement.NodeHealth {
	return r.own(view).Health(view)
}

// OwnHealthFor is OwnHealth for some of the groups.
func (r *Reports) OwnHealthFor(view *state.State, groups map[string]*state.Group) placement.NodeHealth {
	return r.own(view).HealthFor(view, groups)
}

func (r *Reports) own(view *state.State) Report {
	own, _ := r.Of(r.self)
	if len(view.Checks) > 0 {
		own.Outside = failingEverywhere(view, r.all())
	}
	return own
}

// HealthWith returns the fitness of all nodes. suspect returns why a node should get no further groups, or "". change
// may alter a shallow copy of each report first, to answer a what-if question; it must not modify maps or slices in
// place.
func (r *Reports) HealthWith(
	view *state.State, suspect func(node string) string, change func(node string, report *Report),
) placement.Health {
	reports := r.all()
	for node, report := range reports {
		change(node, &report)
		reports[node] = report
	}
	outside := failingEverywhere(view, reports)
	all := make(placement.Health, len(reports))
	for node, report := range reports {
		report.Outside = outside
		fitness := report.Health(view)
		fitness.Suspect = suspect(node)
		if report.NoLease {
			dampWithoutLease(view, node, fitness)
		}
		all[node] = fitness
	}
	return all
}

// ProbeVerdicts applies [ProbeVerdicts] to the current reports.
func (r *Reports) ProbeVerdicts(view *state.State) map[string]*ProbeVerdict {
	return ProbeVerdicts(view, r.Current())
}

// UDPUnreachable returns, for each member, the live peers whose datagrams it does not receive.
func (r *Reports) UDPUnreachable(view *state.State) Connectivity {
	return r.connectivity(view, func(report *Report) []string { return report.UDPUnreachable })
}

// TCPUnreachable returns, for each member, the live peers that it cannot connect to.
func (r *Reports) TCPUnreachable(view *state.State) Connectivity {
	return r.connectivity(view, func(report *Report) []string { return report.TCPUnreachable })
}

// connectivity collects a list of peers from each current report. It includes the reports of members that the log
// considers dead, because such a member may be running and merely unable to reach the leader.
func (r *Reports) connectivity(view *state.State, peers func(*Report) []string) Connectivity {
	c := Connectivity{}
	r.eachCurrent(func(node string, report *Report) {
		if view.Nodes[node] != nil {
			c[node] = peers(report)
		}
	})
	return c.Among(view.Running())
}

// HasBlockedRegistration reports whether a restarted node has not registered yet and cannot reach some peer by TCP.
// Whether that node can register depends on who leads, and after a reboot it grants no leases until it has.
func (r *Reports) HasBlockedRegistration(view *state.State) bool {
	blocked := false
	r.eachCurrent(func(node string, report *Report) {
		if n := view.Nodes[node]; n != nil && n.Incarnation != report.Disk.Incarnation && len(report.TCPUnreachable) > 0 {
			blocked = true
		}
	})
	return blocked
}

// MissingHellos returns the segment of the live nodes that exchange hellos on an interface. It omits nodes with a
// restart-hold, which may be restarting.
func (r *Reports) MissingHellos(iface string) Segment {
	view := r.raft.View()
	segment := Segment{}
	r.eachCurrent(func(node string, report *Report) {
		n := view.Nodes[node]
		if missing, listens := report.MissingHellos[iface]; listens && n.Live() && n.ExtendedLease == 0 {
			segment[node] = missing
		}
	})
	return segment
}

// HasHeld reports whether a peer's report that arrived after the given instant lists the group as held.
func (r *Reports) HasHeld(group string, after promise.Instant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, last := range r.reports {
		if node != r.self && last.Holds[group] != 0 && last.at.After(after) {
			return true
		}
	}
	return false
}
