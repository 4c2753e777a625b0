package promise

import (
	"net/netip"
	"slices"
	"time"
)

// VoterEvent is an input of Voter.Step, such as the Ask of a member.
type VoterEvent interface{ voterEvent() }

// LogConfigured has the index of the newest voter configuration in this voter's log, committed or not. It comes before
// the voter acknowledges that entry to the leader, and before the first Ask.
type LogConfigured struct{ Index uint64 }

// LongestStored says that the disk has the longest lease that this voter may promise, as StoreLongest demanded.
type MaxLeaseStored struct{ Lease time.Duration }

func (Tick) voterEvent()            {}
func (Batch[E]) voterEvent()        {}
func (Suspended) voterEvent()       {}
func (TimingChanged) voterEvent()   {}
func (LogConfigured) voterEvent()   {}
func (MaxLeaseStored) voterEvent()  {}
func (VotersCommitted) voterEvent() {}
func (RenewRequest) voterEvent()    {}

// VoterAction is what the caller of Voter.Step has to do.
type VoterAction interface{ voterAction() }

// Save has Memory written where the next process of the same boot finds it, before the actions that follow.
type Save struct{}

// StoreLongest has the longest lease that this voter may promise written to its disk. Answer with LongestStored.
type StoreMaxLease struct{ Lease time.Duration }

// SendVoters tells a member that a newer voter configuration was committed.
type SendVoters struct {
	To     LeaseID
	Voters VotersCommitted
}

func (Save) voterAction()          {}
func (StoreMaxLease) voterAction() {}
func (SendVoters) voterAction()    {}
func (RenewResponse) voterAction() {}

// Voter promises addresses, each to one member at a time.
type Voter struct {
	name     string
	timing   Timing
	maxLease time.Duration // the longest lease that it may promise. The disk has it, or a longer one
	storing  bool          // another value is being written to the disk
	// silentUntil is when the promises of the former process have ended. It may have promised any address to anybody, so this
	// process promises none before. 0: that time is over.
	grantAfter  Instant
	logConfig   uint64          // index of the newest voter configuration in its log
	voters      VotersCommitted // the newest committed one
	sessions    map[LeaseID]*session
	owners      map[netip.Addr]*session
	claimants   map[netip.Addr][]*session // the sessions that have a claim on an address
	lastSession uint64                    // number of the newest session
	toAnswer    map[*session]bool
	ended       []VoterAction // tells members that their sessions have ended
	outdated    []VoterAction // tells members that newer voters were committed
	unsaved     bool          // Memory has changed since the last Save
}

// session is what a voter knows of a member's process.
type session struct {
	id           LeaseID
	number       uint64
	idle         bool          // nothing is claimed in it, so it may last for long
	expiry       Instant       // until then, everything granted stays granted
	lease        time.Duration // that the member asked for last
	lastRequest  uint64        // number and end of the newest Ask
	clientExpiry Instant
	claims       map[netip.Addr]Claim
	claimsAcked  uint64 // the voter knows the member's claims up to this change
	grants       journal[Grant]
	grantsAcked  uint64 // the member knows the grants up to this change
	challengers  map[netip.Addr]Claim
	saved        *SessionState // of its claims and grants; nil: they have changed. A voter saves all sessions after a change of one
}

// NewVoter returns a voter whose process started at now, and that remembers nothing. seed is random: no other process of
// this voter numbers its sessions alike. longest is the longest lease that the process before it may have promised: what the
// disk has, see StoreLongest, or what the replicated state has. The disk may have been set back, as from a backup. So the caller
// makes a voter only when it has a state that was committed after the start.
func NewVoter(name string, now Instant, seed uint64, t Timing, longest time.Duration) *Voter {
	v := &Voter{name: name, timing: t, maxLease: longest, lastSession: seed}
	v.forget(now)
	return v
}

func (v *Voter) forget(now Instant) {
	v.grantAfter = now.Add(v.timing.PromiseDuration(v.maxLease))
	v.sessions, v.owners, v.toAnswer = map[LeaseID]*session{}, map[netip.Addr]*session{}, map[*session]bool{}
	v.claimants, v.unsaved = map[netip.Addr][]*session{}, true
}

// Deadline returns when a Tick is due next, and false when there is nothing to wait for.
func (v *Voter) Deadline() (Instant, bool) {
	at := v.grantAfter
	for _, s := range v.sessions {
		if at == 0 || s.expiry.Before(at) {
			at = s.expiry
		}
	}
	return at, at != 0
}

// Owner returns the process that this voter promises an address to; 0: none.
func (v *Voter) Owner(address netip.Addr) LeaseID {
	if s := v.owners[address]; s != nil {
		return s.id
	}
	return 0
}

// Silent reports whether this voter promises nothing yet after its start.
func (v *Voter) InStartupWait() bool { return v.grantAfter != 0 }

// Step handles an event at now, which must never go back. It returns what to do, in order.
func (v *Voter) Step(now Instant, ev VoterEvent) []VoterAction {
	v.handle(now, ev)
	actions := append(v.adjustLongest(now), v.answers()...)
	if v.unsaved {
		v.unsaved = false
		actions = slices.Insert(actions, 0, VoterAction(Save{}))
	}
	return actions
}

func (v *Voter) handle(now Instant, ev VoterEvent) {
	switch ev := ev.(type) {
	case Batch[VoterEvent]:
		for _, e := range ev {
			v.handle(now, e)
		}
	case Tick:
		v.tick(now)
	case Suspended:
		v.forget(now)
	case TimingChanged:
		v.unsaved = v.unsaved || ev.Timing != v.timing
		v.timing = ev.Timing
	case LogConfigured:
		v.configure(max(v.voters.Index, ev.Index))
	case VotersCommitted:
		if ev.Index > v.voters.Index {
			v.voters = ev
			v.configure(max(v.logConfig, ev.Index))
		}
	case MaxLeaseStored:
		v.unsaved = v.unsaved || ev.Lease > v.maxLease
		v.maxLease, v.storing = max(v.maxLease, ev.Lease), false
	case RenewRequest:
		if ev.ConfigIndex < v.logConfig {
			// Once a configuration is committed, a majority of its voters has it, and renews nothing for members that count
			// by the former one. So before the next change of the voters, the leader only has to wait for the promises that
			// run.
			v.outdated = append(v.outdated, SendVoters{To: ev.LeaseID, Voters: v.voters})
			return
		}
		switch s := v.sessions[ev.LeaseID]; {
		case ev.ConfigIndex > v.logConfig: // this host may have been removed, and another one may vote under its name
		case s != nil && ev.Number <= s.lastRequest:
		case s == nil || ev.Session != s.number || ev.Idle != s.idle:
			v.begin(now, ev)
		default:
			v.renew(now, s, ev)
		}
	}
}

func (v *Voter) configure(index uint64) {
	v.unsaved = v.unsaved || index != v.logConfig
	v.logConfig = index
}

// adjustLongest has the disk remember the longest lease that this voter may promise. The next process is silent for that
// long. The value is raised before a longer lease is promised, and lowered when no promise runs longer than one that begins
// now.
func (v *Voter) adjustLongest(now Instant) []VoterAction {
	need := v.timing.Lease
	for _, s := range v.sessions {
		need = max(need, s.lease)
	}
	covered := now.Add(v.timing.PromiseDuration(need))
	switch {
	case v.timing.Lease == 0 || v.storing || need == v.maxLease:
		return nil
	case need < v.maxLease:
		if need > v.timing.Lease {
			return nil // the rest of an extended lease gets shorter all the time
		}
		if v.grantAfter != 0 {
			return nil
		}
		for _, s := range v.sessions {
			if !s.idle && s.expiry.After(covered) {
				return nil
			}
		}
		v.maxLease, v.unsaved = need, true // nothing longer is promised from now on, not only once the disk has it
	}
	v.storing = true
	return []VoterAction{StoreMaxLease{Lease: need}}
}
