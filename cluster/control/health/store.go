package health

import (
	"maps"
	"reflect"
	"sync"

	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// Store holds the newest report of every node, including this one. Only the receiver of datagrams and the [Reporter]
// store reports. All other components take a [Cluster] from it at the start of each step. It is safe for concurrent use.
type Store struct {
	Changed       loop.Topic // some node's report has changed
	HealthChanged loop.Topic // the result of Cluster.OwnHealth may have changed
	ProbesChanged loop.Topic // a peer's failed probes have changed, and they may concern this node's groups
	DoubtsChanged loop.Topic // a peer's late hellos or neighbour tests have changed
	PeerStarted   loop.Topic // a peer has reported for the first time, or with a different incarnation

	self  string
	clock platform.Clock
	view  func() *state.State

	// mu is also taken by the goroutine that receives lease renewals, so nothing slow may run under it.
	mu            sync.Mutex
	reports       map[string]received // by node
	isShared      bool                // a Cluster refers to reports, which therefore has to be copied before a change
	partial       partialReports
	formerProcess map[string]string // by node: the incarnation of its previous process
	healthVersion uint64
}

type received struct {
	*Report
	seq uint64
	at  uptime.Instant // when the report last arrived
}

// NewStore returns an empty Store for the named node. view returns that node's current state.
func NewStore(self string, clock platform.Clock, view func() *state.State) *Store {
	return &Store{
		self:          self,
		clock:         clock,
		view:          view,
		reports:       map[string]received{},
		partial:       partialReports{},
		formerProcess: map[string]string{},
	}
}

// Cluster returns the current state and reports. It is cheap.
func (s *Store) Cluster() Cluster {
	view := s.view()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isShared = true
	return Cluster{Self: s.self, Now: s.clock.Now(), State: view, HealthVersion: s.healthVersion, reports: s.reports}
}

// Receive stores a peer's report, unless a newer one from the same node is known.
func (s *Store) Receive(m wire.Report) {
	if s.refresh(m.Node, m.Incarnation, m.Seq) {
		return
	}
	s.mu.Lock()
	body := s.partial.add(m)
	s.mu.Unlock()
	if body == nil {
		return
	}
	report, err := decodeReport(body)
	if err != nil {
		return // a later release may have changed the format
	}
	report.Incarnation = m.Incarnation
	s.put(m.Node, m.Seq, report)
}

// refresh resets the age of a node's report if incarnation and seq identify the stored one. It reports whether they do.
func (s *Store) refresh(node, incarnation string, seq uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.reports[node]
	repeated := known && last.Incarnation == incarnation && last.seq == seq
	if repeated {
		s.set(node, seq, last.Report)
	}
	return repeated
}

// put stores a node's report and wakes the components that the change concerns. It returns false if the report is stale
// or routine.
func (s *Store) put(node string, seq uint64, report Report) bool {
	previous, stored := s.replace(node, seq, &report)
	if !stored {
		return false
	}
	hasSameDoubts := reflect.DeepEqual(report.LateHellos, previous.LateHellos) && reflect.DeepEqual(report.NeighborTests, previous.NeighborTests)
	if node != s.self && !hasSameDoubts {
		s.DoubtsChanged.Notify()
	}
	restarted := previous.Incarnation != report.Incarnation
	if !restarted && report.isRoutine(previous, s.view().Voters.Index) {
		return false
	}
	if restarted || !report.hasSameHealth(previous) {
		s.mu.Lock()
		s.healthVersion++
		s.mu.Unlock()
		if node == s.self {
			s.HealthChanged.Notify()
		}
	}
	s.Changed.Notify()
	if node != s.self && restarted {
		s.PeerStarted.Notify()
	}
	if node != s.self && !maps.Equal(report.FailedProbes, previous.FailedProbes) {
		s.ProbesChanged.Notify()
	}
	return true
}

// replace makes report the node's newest one and returns its predecessor. It returns false if report is stale.
func (s *Store) replace(node string, seq uint64, report *Report) (previous Report, stored bool) {
	entry := s.view().Nodes[node]
	isRegistered := entry.Live() && entry.Incarnation == report.Incarnation
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.reports[node]
	switch {
	case !known:
		last.Report = &Report{}
	case s.formerProcess[node] == report.Incarnation && !isRegistered && s.clock.Now().Sub(last.at) < MaxReportAge:
		// Either the report was delayed, or a copy of the node runs too. The original must not be ignored because of a copy.
		return Report{}, false
	case last.Incarnation != report.Incarnation:
		s.formerProcess[node] = last.Incarnation
	case seq <= last.seq:
		return Report{}, false
	}
	s.set(node, seq, report)
	return *last.Report, true
}

// set records the arrival of a report. The caller holds mu.
func (s *Store) set(node string, seq uint64, report *Report) {
	if s.isShared {
		s.reports = maps.Clone(s.reports)
		s.isShared = false
	}
	s.reports[node] = received{Report: report, seq: seq, at: s.clock.Now()}
}
