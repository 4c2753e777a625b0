package promise

import "vipd/cluster/uptime"

// Registration says how a process stands in the log.
type Registration int

// The values of Registration, in the order in which a process can have them.
const (
	Unregistered Registration = iota
	Registered                // the log has named this process as the node's daemon
	Replaced                  // it has named another one since
)

// MemberVoter is a [Voter] that follows the Raft log. It decides when a process may grant anything, to whom, and for how long.
//
//	                   a view names this process:                   a view names another process
//	no saved state     start a Voter, with its wait
//	------> Unregistered ----------------------------> Registered ------------------------------> Replaced
//	        grants nothing                             grants                                     grants nothing
//
// A process that has its predecessor's saved state has forgotten nothing, so it also grants while it is unregistered.
// After [SaveFailed] it has forgotten everything, and the next view starts another Voter.
type MemberVoter struct {
	name string

	voter    *Voter         // nil while the process does not know how long to wait
	seed     uint64         // for the next Voter
	forgotAt uptime.Instant // when the process lost track of earlier grants; the next Voter waits from then
	// hasCheckedDisk is set once the Voter has compared its longest lease with that on the disk.
	hasCheckedDisk bool

	view         View
	isCurrent    bool // some view has been current; see View.isCurrent
	registration Registration
	newcomers    newcomers
}

// NewMemberVoter returns the voter of a process that has started now. saved is the state of its predecessor if
// [Origin.PassesGrantsTo] permits that, or else nil. seed is as for [NewVoter].
func NewMemberVoter(name string, now uptime.Instant, seed uint64, saved *VoterState) *MemberVoter {
	m := &MemberVoter{name: name, seed: seed, forgotAt: now, newcomers: newcomers{}}
	if saved != nil {
		m.voter = ResumeVoter(name, now, *saved)
	}
	return m
}

// Step handles an event and returns the actions to perform, in order. now must never decrease.
func (m *MemberVoter) Step(now uptime.Instant, event MemberVoterEvent) []VoterAction {
	switch event := event.(type) {
	case View:
		return m.follow(now, event)
	case Renewals:
		return m.handleRenewals(now, event)
	case Tick:
		return m.stepVoter(now, event)
	case MaxLeaseStored:
		return m.stepVoter(now, event)
	case Suspended:
		m.forgotAt = now
		return m.stepVoter(now, event)
	case SaveFailed:
		m.forgotAt = now
		m.seed = m.voter.lastSession
		m.voter = nil
		m.hasCheckedDisk = false
	}
	return nil
}

// stepVoter drops the event if there is no Voter.
func (m *MemberVoter) stepVoter(now uptime.Instant, event VoterEvent) []VoterAction {
	if m.voter == nil {
		return nil
	}
	return m.voter.Step(now, event)
}

// follow starts the Voter when that is safe, and gives it the voters and the timing of a view.
func (m *MemberVoter) follow(now uptime.Instant, view View) (actions []VoterAction) {
	m.view = view
	m.isCurrent = m.isCurrent || view.isCurrent()
	switch {
	case m.registration == Unregistered && view.Process == OwnProcess:
		m.registration = Registered
	case m.registration == Registered && view.Process == OtherProcess:
		m.registration = Replaced // Two voters with one name could grant an address twice.
	}

	// A new Voter has to know the longest lease and the current voters. This node's disk may have been rolled back and know
	// neither, but a view that names this process was committed after it started.
	if m.voter == nil && m.registration != Unregistered {
		m.voter = NewVoter(m.name, m.forgotAt, m.seed, view.Timing, view.Longest.Granted())
	}
	if m.voter != nil && !m.hasCheckedDisk {
		m.hasCheckedDisk = true
		actions = m.voter.storeInitialMaxLease(view.Longest.Disk)
	}
	if !m.isCurrent { // The view may have a profile from long ago. Its voters do no harm, because only newer ones count.
		return append(m.stepVoter(now, view.Voters), actions...)
	}
	return append(m.stepVoter(now, Batch[VoterEvent]{TimingChanged{view.Timing}, view.Voters}), actions...)
}

// handleRenewals passes the admissible requests to the Voter, all in one step. During a burst of changes, a step for each would
// be slow enough to let leases expire.
func (m *MemberVoter) handleRenewals(now uptime.Instant, renewals Renewals) (actions []VoterAction) {
	var requests Batch[VoterEvent]
	for _, r := range renewals.List {
		if !m.isMember(r.Node) {
			continue // The lease of a removed node must expire even if that node never learns of its removal.
		}
		actions = append(actions, MemberRenewed{Node: r.Node, LeaseID: r.Request.LeaseID, Lease: r.Request.Lease})
		if request, isAdmitted := m.admit(now, r, renewals.HoldsWithoutLease); isAdmitted {
			requests = append(requests, request)
		}
	}
	if len(requests) == 0 || m.registration == Replaced || !renewals.MayPromise {
		return actions
	}
	return append(actions, m.stepVoter(now, Batch[VoterEvent]{LogConfigured{renewals.LogConfig}, requests})...)
}

// admit returns a member's request as the Voter may see it, or false if that member has to wait; see [newcomers].
func (m *MemberVoter) admit(now uptime.Instant, r Renewal, holdsWithoutLease bool) (RenewRequest, bool) {
	isNewcomer := m.newcomers.note(now, r.Node, m.view.Timing.Lease)
	if isNewcomer && holdsWithoutLease && r.Node != m.name {
		return RenewRequest{}, false
	}
	if m.isCurrent { // An older view may lack a slower profile or a restart-hold. The disk still covers what is granted.
		r.Request = m.view.Longest.limit(r)
	}
	return r.Request, true
}

// isMember reports whether a node may renew. Until the log has been replayed, a stranger may have joined in the rest of it.
func (m *MemberVoter) isMember(node string) bool {
	membership := m.view.Members[node]
	return membership == Member || (membership == Stranger && !m.isCurrent)
}

// Deadline returns when the next [Tick] is due, or [uptime.Never].
func (m *MemberVoter) Deadline() uptime.Instant {
	if m.voter != nil {
		if at, ok := m.voter.Deadline(); ok {
			return at
		}
	}
	return uptime.Never
}

// Registration returns how this process stands in the log.
func (m *MemberVoter) Registration() Registration { return m.registration }

// Voter returns the Voter, or nil if there is none yet. The caller may only read it.
func (m *MemberVoter) Voter() *Voter { return m.voter }
