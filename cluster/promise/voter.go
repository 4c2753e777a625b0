package promise

import (
	"cmp"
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
type LongestStored struct{ Lease time.Duration }

func (Tick) voterEvent()            {}
func (Batch[E]) voterEvent()        {}
func (Suspended) voterEvent()       {}
func (TimingChanged) voterEvent()   {}
func (LogConfigured) voterEvent()   {}
func (LongestStored) voterEvent()   {}
func (VotersCommitted) voterEvent() {}
func (Ask) voterEvent()             {}

// VoterAction is what the caller of Voter.Step has to do.
type VoterAction interface{ voterAction() }

// Save has Memory written where the next process of the same boot finds it, before the actions that follow.
type Save struct{}

// StoreLongest has the longest lease that this voter may promise written to its disk. Answer with LongestStored.
type StoreLongest struct{ Lease time.Duration }

// SendVoters tells a member that a newer voter configuration was committed.
type SendVoters struct {
	To     Run
	Voters VotersCommitted
}

func (Save) voterAction()         {}
func (StoreLongest) voterAction() {}
func (SendVoters) voterAction()   {}
func (Answer) voterAction()       {}

// Voter promises addresses, each to one member at a time.
type Voter struct {
	name    string
	timing  Timing
	longest time.Duration // the longest lease that it may promise. The disk has it, or a longer one
	storing bool          // another value is being written to the disk
	// silentUntil is when the promises of the former process have ended. It may have promised any address to anybody, so this
	// process promises none before. 0: that time is over.
	silentUntil Instant
	configured  uint64          // index of the newest voter configuration in its log
	voters      VotersCommitted // the newest committed one
	sessions    map[Run]*session
	owners      map[netip.Addr]*session
	opened      uint64 // number of the newest session
	toTell      map[*session]bool
	ended       []VoterAction // tells members that their sessions have ended
	outdated    []VoterAction // tells members that newer voters were committed
	unsaved     bool          // Memory has changed since the last Save
}

// session is what a voter knows of a member's process.
type session struct {
	run      Run
	number   uint64
	idle     bool          // nothing is claimed in it, so it may last for long
	promised Instant       // until then, everything granted stays granted
	lease    time.Duration // that the member asked for last
	asked    uint64        // number and end of the newest Ask
	end      Instant
	claims   map[netip.Addr]Claim
	applied  uint64 // the voter knows the member's claims up to this change
	grants   journal[Grant]
	heard    uint64 // the member knows the grants up to this change
	rivals   map[netip.Addr]Claim
	memory   *SessionMemory // of its claims and grants; nil: they have changed. A voter saves all sessions after a change of one
}

// NewVoter returns a voter whose process started at now, and that remembers nothing. seed is random: no other process of
// this voter numbers its sessions alike. longest is the longest lease that the process before it may have promised: what the
// disk has, see StoreLongest, or what the replicated state has. The disk may have been set back, as from a backup. So the caller
// makes a voter only when it has a state that was committed after the start.
func NewVoter(name string, now Instant, seed uint64, t Timing, longest time.Duration) *Voter {
	v := &Voter{name: name, timing: t, longest: longest, opened: seed}
	v.forget(now)
	return v
}

func (v *Voter) forget(now Instant) {
	v.silentUntil = now.Add(v.timing.Promise(v.longest))
	v.sessions, v.owners, v.toTell = map[Run]*session{}, map[netip.Addr]*session{}, map[*session]bool{}
	v.unsaved = true
}

// Deadline returns when a Tick is due next, and false when there is nothing to wait for.
func (v *Voter) Deadline() (Instant, bool) {
	at := v.silentUntil
	for _, s := range v.sessions {
		if at == 0 || s.promised.Before(at) {
			at = s.promised
		}
	}
	return at, at != 0
}

// Owner returns the process that this voter promises an address to; 0: none.
func (v *Voter) Owner(address netip.Addr) Run {
	if s := v.owners[address]; s != nil {
		return s.run
	}
	return 0
}

// Silent reports whether this voter promises nothing yet after its start.
func (v *Voter) Silent() bool { return v.silentUntil != 0 }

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
			v.configure(max(v.configured, ev.Index))
		}
	case LongestStored:
		v.unsaved = v.unsaved || ev.Lease > v.longest
		v.longest, v.storing = max(v.longest, ev.Lease), false
	case Ask:
		if ev.Voters < v.configured {
			// Once a configuration is committed, a majority of its voters has it, and renews nothing for members that count
			// by the former one. So before the next change of the voters, the leader only has to wait for the promises that
			// run.
			v.outdated = append(v.outdated, SendVoters{To: ev.Run, Voters: v.voters})
			return
		}
		switch s := v.sessions[ev.Run]; {
		case ev.Voters > v.configured: // this host may have been removed, and another one may vote under its name
		case s != nil && ev.Number <= s.asked:
		case s == nil || ev.Session != s.number || ev.Idle != s.idle:
			v.begin(now, ev)
		default:
			v.renew(now, s, ev)
		}
	}
}

func (v *Voter) configure(index uint64) {
	v.unsaved = v.unsaved || index != v.configured
	v.configured = index
}

// adjustLongest has the disk remember the longest lease that this voter may promise. The next process is silent for that
// long. The value is raised before a longer lease is promised, and lowered when no promise runs longer than one that begins
// now.
func (v *Voter) adjustLongest(now Instant) []VoterAction {
	need := v.timing.Lease
	for _, s := range v.sessions {
		need = max(need, s.lease)
	}
	covered := now.Add(v.timing.Promise(need))
	switch {
	case v.timing.Lease == 0 || v.storing || need == v.longest:
		return nil
	case need < v.longest:
		if need > v.timing.Lease {
			return nil // the rest of an extended lease gets shorter all the time
		}
		if v.silentUntil != 0 {
			return nil
		}
		for _, s := range v.sessions {
			if !s.idle && s.promised.After(covered) {
				return nil
			}
		}
		v.longest, v.unsaved = need, true // nothing longer is promised from now on, not only once the disk has it
	}
	v.storing = true
	return []VoterAction{StoreLongest{Lease: need}}
}

// begin begins a session in which nothing is promised. The Ask did not name the current session, so the member counts nothing
// that was promised in it: the member has just started or begun anew, or does not know yet that the voter has. Nothing is
// promised before an Ask names the new session. So an Ask that is late, or was recorded, has no effect.
func (v *Voter) begin(now Instant, a Ask) {
	s := v.sessions[a.Run]
	if s != nil && (s.applied != 0 || s.idle != a.Idle) {
		v.end(s)
		s = nil
	}
	if s == nil {
		v.opened++
		s = &session{run: a.Run, number: v.opened, idle: a.Idle, claims: map[netip.Addr]Claim{}, rivals: map[netip.Addr]Claim{}}
		s.promised = now.Add(v.timing.Promise(v.timing.Lease))
		v.sessions[a.Run] = s
		v.unsaved = true
		if !a.Idle {
			v.endIdle()
		}
	}
	s.asked = a.Number
	v.toTell[s] = true
}

// endIdle tells the idle members that somebody claims here now, which means that some voter does not answer. So they should
// claim, too: the first in line would come too late if it noticed that only later.
func (v *Voter) endIdle() {
	for _, s := range v.sessions {
		if s.idle {
			v.endAndTell(s)
		}
	}
}

// tick ends the silence after a start, and the sessions whose promise is over.
func (v *Voter) tick(now Instant) {
	if v.silentUntil != 0 && !now.Before(v.silentUntil) {
		v.silentUntil, v.unsaved = 0, true
		for _, s := range v.sessions {
			for address := range s.claims {
				v.settle(address, true)
			}
		}
	}
	for _, s := range v.sessions {
		if !now.Before(s.promised) {
			v.endAndTell(s) // if the member's virtual machine was paused, the answer is waiting there when it continues
		}
	}
}

func (v *Voter) endAndTell(s *session) {
	v.end(s)
	v.ended = append(v.ended, Answer{Voter: v.name, Run: s.run, Number: s.asked})
}

func (v *Voter) end(s *session) {
	delete(v.sessions, s.run)
	delete(v.toTell, s)
	v.unsaved = true
	for address := range s.claims {
		_, unused := v.free(s, address)
		v.settle(address, unused)
	}
}

// renew extends the promise for everything that the session has been granted, and takes in what the member says.
func (v *Voter) renew(now Instant, s *session, a Ask) {
	// A lease that is longer than this voter may promise is shortened, until the disk has the longer one.
	lease := min(a.Lease, v.longest)
	if s.idle {
		lease = v.timing.idleLease() // it promises nothing, so the disk need not know
	}
	// The promise begins now, when the Ask has arrived. The member counts from when it sent it, which was before.
	s.promised = max(s.promised, now.Add(v.timing.Promise(lease)))
	s.lease, s.asked, s.end, s.heard = a.Lease, a.Number, a.End.Add(lease-a.Lease), a.Heard
	v.toTell[s] = true
	if a.Claims.Upto > s.applied {
		s.applied, v.unsaved = a.Claims.Upto, true
	}
	for _, c := range a.Claims.List {
		v.claim(s, c)
	}
	// After the claims, so that the address goes from one process of the host to the next.
	if former := v.sessions[a.Former]; former != nil {
		v.end(former)
	}
}

// claim replaces a member's claim on an address. A new number says that the member has let go of what was granted for its
// former claim.
func (v *Voter) claim(s *session, c Claim) {
	freed, unused := false, false
	if s.claims[c.Address].Number != c.Number {
		freed, unused = v.free(s, c.Address)
	}
	s.claims[c.Address], s.memory = c, nil
	if c.Rank < 0 {
		delete(s.claims, c.Address)
	}
	v.settle(c.Address, !freed || unused)
}

// free ends a session's promise of an address. It reports whether there was one, and whether the member never answered for
// the address.
func (v *Voter) free(s *session, address netip.Addr) (freed, unused bool) {
	if v.owners[address] != s {
		return false, false
	}
	unused = s.grants.values[address].value.Vacant && !s.claims[address].Used
	delete(v.owners, address)
	delete(s.grants.values, address)
	delete(s.rivals, address)
	return true, unused
}

// settle grants an address to the first in line if nobody has it. Otherwise it tells the owner who comes first: only the
// owner can end a promise that runs. vacant says that nobody had the address until now.
func (v *Voter) settle(address netip.Addr, vacant bool) {
	first, owner := v.first(address), v.owners[address]
	switch {
	case owner != nil && first != nil && first != owner:
		owner.rivals[address] = first.claims[address]
		v.toTell[owner] = true
	case owner != nil:
		delete(owner.rivals, address)
	case first != nil && v.silentUntil == 0:
		v.owners[address], v.unsaved = first, true
		first.grants.set(address, Grant{Address: address, Number: first.claims[address].Number, Vacant: vacant})
		v.toTell[first], first.memory = true, nil
	}
}

// first returns the session that is first in line for an address.
func (v *Voter) first(address netip.Addr) *session {
	var first *session
	for _, s := range v.sessions {
		c, ok := s.claims[address]
		if ok && (first == nil || before(c, first.claims[address], s.run, first.run)) {
			first = s
		}
	}
	return first
}

// answers tells the members what is new for them.
func (v *Voter) answers() []VoterAction {
	actions := v.ended
	v.ended = nil
	for s := range v.toTell {
		a := Answer{
			Voter: v.name, Run: s.run, Session: s.number, Number: s.asked, End: s.end,
			Applied: s.applied, Grants: s.grants.after(s.heard),
		}
		for _, rival := range s.rivals {
			a.Rivals = append(a.Rivals, rival)
		}
		if len(a.Rivals) > perDatagram { // all voters name the same rivals first
			slices.SortFunc(a.Rivals, func(a, b Claim) int { return a.Address.Compare(b.Address) })
			a.Rivals = a.Rivals[:perDatagram]
		}
		actions = append(actions, a)
	}
	clear(v.toTell)
	slices.SortFunc(actions, func(a, b VoterAction) int { return cmp.Compare(a.(Answer).Run, b.(Answer).Run) })
	actions = append(actions, v.outdated...)
	v.outdated = nil
	return actions
}
