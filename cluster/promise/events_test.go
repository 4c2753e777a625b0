package promise

import (
	"net/netip"
	"time"
)

// This file lists everything that can happen to an explored cluster. Each event is applied to a copy of the state.

// successors applies every event that is possible in the current state.
func (x *explorer) successors() {
	x.nth = 0
	if x.walk != nil {
		x.now = x.walk.now
	} else {
		x.read(x.now, x.from)
	}
	x.timePasses()
	for i := range x.voters {
		x.voterAwakes(i)
		x.voterStarts(i)
		x.rivalClaims(i)
	}
	for i := range x.members {
		x.memberAwakes(i)
		x.memberWants(i)
		x.memberUses(i)
		x.memberStarts(i)
		x.memberContinues(i)
		x.exchanges(i)
	}
	if !x.atomic {
		x.askArrives()
		x.answerArrives()
	}
	if x.leases {
		x.leaseChanges()
	}
	x.votersChange()
}

func (x *explorer) timePasses() {
	x.load()
	x.passed = tick
	x.happened("time passes")
}

// ------------------------------------------------------------------ voters

// votes gives a voter an event.
func (x *explorer) votes(i int, ev VoterEvent) {
	v := x.s.voters[i]
	for _, action := range v.Step(now0, ev) {
		switch a := action.(type) {
		case Save:
			// Only ordinary renewals are not saved. A crash before any other change is saved is equivalent to
			// the event not having arrived.
			for r, t := range v.sessions {
				if !x.atOnce(i) {
					x.s.saved[r] = t.lastRequest
				}
			}
		case StoreMaxLease:
			x.s.storing = a.Lease
		case RenewResponse:
			if int(a.LeaseID) <= len(x.s.members) && !x.atOnce(i) {
				x.sent = &message{answer: &a}
			}
		}
	}
}

func (x *explorer) voterAwakes(i int) {
	if at, ok := x.now.voters[i].Deadline(); ok && at <= now0 {
		x.load()
		x.votes(i, Tick{})
		x.happened("voter %d: tick", i)
	}
	if x.now.storing != 0 {
		s := x.load()
		s.disk = s.storing
		s.storing = 0
		x.votes(i, MaxLeaseStored{s.disk})
		x.happened("the disk has the lease %v", s.disk)
	}
}

// voterStarts restarts a voter. A disk write in progress may or may not have completed.
func (x *explorer) voterStarts(i int) {
	for _, written := range []bool{false, true} {
		if x.forgets {
			s := x.load()
			x.lastWrite(written)
			old := s.voters[i]
			s.voters[i] = NewVoter(old.name, now0, old.lastSession, x.timing, s.disk)
			x.votes(i, old.voters)
			x.votes(i, LogConfigured{old.logConfig})
			x.happened("voter %d starts, and has forgotten everything", i)
		}
		if x.resumes {
			s := x.load()
			x.lastWrite(written)
			m := s.voters[i].State()
			for j, t := range m.Sessions {
				if !x.atOnce(i) {
					m.Sessions[j].LastRequest = s.saved[t.LeaseID]
				}
			}
			s.voters[i] = ResumeVoter(s.voters[i].name, now0, m)
			x.votes(i, LogConfigured{m.LogConfig})
			x.happened("voter %d starts, and remembers", i)
		}
		if !x.leases {
			return
		}
	}
}

func (x *explorer) lastWrite(written bool) {
	if written && x.s.storing != 0 {
		x.s.disk = x.s.storing
	}
	x.s.storing = 0
}

// rivalClaims makes a competing client claim or release the address. Its messages arrive at once, so only the voter has
// state about it. If it fails instead, its session expires.
func (x *explorer) rivalClaims(i int) {
	if !x.rival {
		return
	}
	run, other := LeaseID(x.members+1), 1-x.wants[0].Rank
	for _, c := range []Claim{
		{Address: x1, Number: 1, Generation: 1, Rank: other}, {Address: x1, Number: 1, Generation: 2, Rank: Chosen}, {Address: x1, Number: 2, Rank: None},
	} {
		s := x.load()
		v := s.voters[i]
		if v.sessions[run] == nil {
			v.beginSession(now0, RenewRequest{LeaseID: run})
		}
		t := v.sessions[run]
		t.lastRequest, t.claimsAcked = 0, 0
		x.votes(i, RenewRequest{
			LeaseID: run, Session: t.number, Number: 1, Lease: x.timing.Lease, ConfigIndex: v.logConfig, GrantsAcked: t.grants.last,
			Claims: Changes[Claim]{Upto: 1, List: []Claim{c}},
		})
		t.grantsAcked = t.grants.last
		x.happened("somebody else claims the address of voter %d: line %d, rank %d", i, c.Generation, c.Rank)
	}
}

// ------------------------------------------------------------------ clients

// acts gives a client an event.
func (x *explorer) acts(i int, ev ClientEvent) {
	for _, action := range x.s.members[i].Step(now0, ev) {
		if a, ok := action.(SendRequest); ok && a.To == voterName(0) {
			x.sent = &message{ask: &a.Request}
		}
	}
}

func (x *explorer) memberAwakes(i int) {
	if m := x.now.members[i]; !x.atomic || m.deadline != 0 && m.deadline <= now0 {
		x.load().members[i].mayAsk()
		x.acts(i, Tick{})
		x.happened("member %d: tick", i)
	}
	if a := x.now.members[i].addresses[x1]; a.removing && !a.held {
		x.load()
		x.acts(i, Removed{x1})
		x.happened("member %d has removed the address", i)
	}
}

func (x *explorer) memberWants(i int) {
	wants := x.wants
	if len(wants) <= x.members {
		wants = wants[i : i+1] // that is so already, unless the process went on with what the one before had
	}
	for _, w := range wants {
		if x.now.members[i].addresses[x1].want != w {
			x.load()
			x.acts(i, w)
			x.happened("member %d wants line %d, rank %d", i, w.Generation, w.Rank)
		}
	}
}

// memberUses makes a host serve a vacant address. The model assumes the worst case, that it was serving already.
func (x *explorer) memberUses(i int) {
	if a := x.now.members[i].addresses[x1]; a.held && a.unused {
		x.load()
		x.acts(i, Used{[]netip.Addr{x1}})
		x.happened("member %d has used the address", i)
	}
}

// memberStarts restarts a client. The new one may or may not know its predecessor's ID.
func (x *explorer) memberStarts(i int) {
	if !x.restarts {
		return
	}
	alive, dead := LeaseID(i+1), LeaseID(x.members+1)
	if x.now.hasOther() {
		return
	}
	for _, former := range []LeaseID{0, dead} {
		s := x.load()
		for _, v := range s.voters {
			if t := v.sessions[alive]; t != nil {
				delete(v.sessions, alive)
				t.id, v.sessions[dead] = dead, t
			}
		}
		s.saved[dead], s.saved[alive] = s.saved[alive], 0
		for _, link := range s.links {
			for _, m := range link {
				if m.ask != nil {
					m.ask.LeaseID, m.ask.Previous = dead, 0 // there is no trace of an earlier one
				} else {
					m.answer.LeaseID = dead
				}
			}
		}
		voters := s.members[i].voters
		s.members[i] = NewClient(alive, former, x.timing)
		x.acts(i, voters)
		x.acts(i, x.wants[i])
		x.happened("member %d starts, and knows of the one before: %v", i, former != 0)
	}
}

// memberContinues resumes a client, as under a restart-hold. Its addresses may have been removed in between.
func (x *explorer) memberContinues(i int) {
	if !x.continues {
		return
	}
	for _, has := range []bool{true, false} {
		s := x.load()
		s.members[i] = ResumeClient(x.timing, s.members[i].State())
		s.members[i].Keep(func(netip.Addr) bool { return has })
		x.acts(i, Tick{})
		x.happened("member %d starts, and goes on with what the one before had; the host has the address: %t", i, has)
	}
}

// exchanges makes a client send a request to each voter. The response arrives at once or is lost.
func (x *explorer) exchanges(i int) {
	for j := range x.voters {
		if !x.atOnce(j) {
			continue
		}
		s := x.load()
		answers := ask(s.members[i], s.voters[j])
		x.happened("member %d asks voter %d", i, j)
		for _, a := range answers {
			s.members[i].Step(now0, a)
		}
		x.happened("member %d asks voter %d, and is answered", i, j)
	}
}

// mayAsk makes the client renew in its next step. Allowing that at any time covers every real schedule.
func (c *Client) mayAsk() {
	c.roundSentAt = 0
}

// ask sends a client's request to a voter and returns the responses.
func ask(m *Client, v *Voter) (answers []ClientEvent) {
	m.mayAsk()
	for _, action := range m.Step(now0, Tick{}) {
		ask, ok := action.(SendRequest)
		if !ok || ask.To != v.name {
			continue
		}
		for _, action := range v.Step(now0, ask.Request) {
			switch a := action.(type) {
			case RenewResponse:
				if a.LeaseID == m.id {
					answers = append(answers, a)
				}
			case SendVoters:
				answers = append(answers, a.Voters)
			}
		}
	}
	return answers
}

func (x *explorer) leaseChanges() {
	for _, lease := range []time.Duration{x.timing.Lease, 2 * x.timing.Lease} {
		if t := x.now.members[0].timing; t.Lease != lease {
			t.Lease = lease
			x.load()
			x.acts(0, TimingChanged{t})
			x.happened("the member needs the lease %v", lease)
		}
	}
}

// ------------------------------------------------------------------ messages

// A delivered message stays in flight, so it can be duplicated and reordered. That covers single delivery as well,
// because the message may be replaced or never arrive again.
func (x *explorer) askArrives() {
	for j := range x.now.links[0] {
		ask := *x.load().links[0][j].ask
		x.votes(0, ask)
		x.happened("the voter gets %+v", ask)
	}
}

func (x *explorer) answerArrives() {
	for j := range x.now.links[1] {
		answer := *x.load().links[1][j].answer
		x.acts(0, answer)
		x.happened("the member gets %+v", answer)
	}
}
