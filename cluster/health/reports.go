package health

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// Reports has the newest report of every node.
type Reports struct {
	Changed       loop.Topic // a node's report has changed
	HealthChanged loop.Topic // this node's health may have changed, see OwnHealth
	GuardChanged  loop.Topic // a node guards other addresses than before
	Outdated      loop.Topic // this node has something else to report than before, see Reporter

	self  string
	clock machine.Clock
	raft  consensus.Replica

	mu            sync.Mutex
	news          uint64 // see News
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

// Receive keeps a report, unless a newer one of the same node is known. It returns whether the report has news for others.
func (r *Reports) Receive(m promise.ReportMessage) (news bool) {
	if r.repeats(m) {
		return false
	}
	a, err := decodeReport(m.Body)
	if err != nil {
		return false // a later version may have changed the format
	}
	view := r.raft.View()
	r.mu.Lock()
	r.logEnds[m.Node] = r.logEnds[m.Node].add(a.Disk)
	last, known := r.reports[m.Node]
	same := known && last.Disk.Incarnation == m.Incarnation
	former, other := r.formerProcess[m.Node]
	other = other && former.Disk.Incarnation == m.Incarnation // a late report, or two processes run as one node
	stale := same && m.Seq <= last.seq || other
	if known && !same && !stale {
		r.formerProcess[m.Node] = last
	}
	switch {
	case other:
		former.at = r.clock.Now()
		r.formerProcess[m.Node] = former
	case !stale:
		now := r.clock.Now()
		r.reports[m.Node] = received{Report: a, seq: m.Seq, at: now}
		r.noteRouters(m.Node, a.Routers, now)
	}
	news = !stale && !(same && a.saysTheSame(last.Report, view.Voters.Index))
	health := news && !(same && a.tellsTheSameHealth(last.Report))
	own := health && (m.Node == r.self || !reflect.DeepEqual(a.Checks, last.Checks)) // see failingEverywhere
	guard := news && (a.Guarded != last.Guarded || a.GuardedByAll != last.GuardedByAll)
	summed := news && m.Node != r.self && view.Votes(r.self) && (a.Guarded != last.Guarded || !maps.Equal(a.Holds, last.Holds))
	if health {
		r.news++
	}
	r.mu.Unlock()
	if news {
		r.Changed.Notify()
	}
	if own {
		r.HealthChanged.Notify()
	}
	if guard {
		r.GuardChanged.Notify()
	}
	if m.Node != r.self && news && len(a.Unanswered) > 0 || summed { // this node's own report may change by that
		r.Outdated.Notify()
	}
	return news
}

// News counts the changes of health. While the count stays the same, the reports say the same about every group.
func (r *Reports) News() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.news
}

// repeats reports whether a message only repeats the node's last report. If so, it notes that the node is still there.
func (r *Reports) repeats(m promise.ReportMessage) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.reports[m.Node]
	if !known || last.Disk.Incarnation != m.Incarnation || last.seq != m.Seq {
		return false
	}
	last.at = r.clock.Now()
	r.reports[m.Node] = last
	r.noteRouters(m.Node, last.Routers, last.at)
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
	within = max(within, maxReportAge(r.raft.View(), node, r.self))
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
	view, now := r.raft.View(), r.clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	var a received // one for all, or each would be allocated
	var node string
	for node, a = range r.reports {
		if age := now.Sub(a.at); age < loop.Tick || age < maxReportAge(view, node, r.self) {
			do(node, &a.Report)
		}
	}
}

// AsMessages returns the reports that describe the present, as their nodes have sent them. A member that does not vote can Receive them, to know
// as much as this one.
func (r *Reports) AsMessages() (messages []promise.ReportMessage) {
	r.mu.Lock()
	all := maps.Clone(r.reports)
	r.mu.Unlock()
	for node := range r.recent() {
		if a, known := all[node]; known {
			messages = append(messages, promise.ReportMessage{Node: node, Incarnation: a.Disk.Incarnation, Seq: a.seq, Body: a.encode()})
		}
	}
	return messages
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
func (r *Reports) Unheard(view *state.State) Gaps {
	return r.byReports(view, func(a Report) []string { return a.Unheard })
}

// Unreachable returns to which live nodes each member cannot connect.
func (r *Reports) Unreachable(view *state.State) Gaps {
	return r.byReports(view, func(a Report) []string { return a.Unreachable })
}

// SomeKeptOut reports whether the log does not name the process of a member, and that cannot connect to every node. It depends on who leads
// whether such a member can register, and after a boot it promises nothing before that.
func (r *Reports) SomeKeptOut(view *state.State) (some bool) {
	r.eachRecent(func(node string, a *Report) {
		n := view.Nodes[node]
		some = some || n != nil && n.Incarnation != a.Disk.Incarnation && len(a.Unreachable) > 0
	})
	return some
}

// byReports collects names of live nodes from the members' recent reports. Reports of members that do not run, according to
// the log, count as well: they may run, and not reach the leader.
func (r *Reports) byReports(view *state.State, names func(Report) []string) Gaps {
	h := Gaps{}
	r.eachRecent(func(node string, a *Report) {
		if view.Nodes[node] != nil {
			h[node] = names(*a)
		}
	})
	return h.Among(view.Running())
}

// UnheardOn returns which members do not hear each other on an interface, by the reports of the live nodes that listen there.
// It leaves out nodes with a restart-hold, which may be starting just now.
func (r *Reports) UnheardOn(name string) UnheardOnNetwork {
	view, said := r.raft.View(), UnheardOnNetwork{}
	r.eachRecent(func(node string, a *Report) {
		n := view.Nodes[node]
		if unheard, listens := a.UnheardOn[name]; listens && n.Live() && n.ExtendedLease == 0 {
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
