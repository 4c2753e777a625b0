package promise

import (
	"net/netip"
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
		x.wakeVoter(i)
		x.restartVoter(i)
		x.rivalClaims(i)
	}
	for i := range x.clients {
		x.wakeClient(i)
		x.changeWant(i)
		x.useAddress(i)
		x.restartClient(i)
		x.resumeClient(i)
		x.exchanges(i)
	}
	if !x.atomic {
		x.deliverRequests()
		x.deliverResponses()
	}
	if x.leases {
		x.leaseChanges()
	}
	if x.profiles {
		x.profileChanges()
	}
	x.votersChange()
}

func (x *explorer) timePasses() {
	x.load()
	x.passed = tick
	x.happened("time passes")
}

// Events of voters.

// stepVoter gives a voter an event and performs the resulting actions.
func (x *explorer) stepVoter(i int, ev VoterEvent) {
	v := x.s.voters[i]
	for _, action := range v.Step(now0, ev) {
		switch a := action.(type) {
		case Save:
			x.save(i)
		case StoreMaxLease:
			x.s.storing = a.Lease
		case RenewResponse:
			if int(a.LeaseID) <= len(x.s.clients) && !x.isInstant(i) {
				x.sent = &message{response: &a}
			}
		}
	}
}

// save records the parts of a voter's state that ordinary renewals change without saving them. Everything else is saved
// whenever it changes, and a crash before that is equivalent to the event not having arrived.
func (x *explorer) save(i int) {
	if x.isInstant(i) {
		return
	}
	v := x.s.voters[i]
	x.s.savedLease = v.timing.Lease
	for _, s := range v.State().Sessions {
		x.s.saved[s.LeaseID] = savedSession{lastRequest: s.LastRequest, expiry: s.Expiry, lease: s.Lease}
	}
}

func (x *explorer) wakeVoter(i int) {
	if at, ok := x.now.voters[i].Deadline(); ok && at <= now0 {
		x.load()
		x.stepVoter(i, Tick{})
		x.happened("voter %d: tick", i)
	}
	if x.now.storing != 0 {
		s := x.load()
		s.disk = s.storing
		s.storing = 0
		x.stepVoter(i, MaxLeaseStored{s.disk})
		x.happened("the disk stores the maximum lease %v", s.disk)
	}
}

// restartVoter restarts a voter. A disk write in progress may or may not have completed.
func (x *explorer) restartVoter(i int) {
	for _, written := range []bool{false, true} {
		if x.voterReboots {
			s := x.load()
			x.finishWrite(written)
			old := s.voters[i]
			s.voters[i] = NewVoter(old.name, now0, old.lastSession, x.timing, s.disk)
			x.stepVoter(i, old.voters)
			x.stepVoter(i, LogConfigured{old.logConfig})
			x.happened("voter %d reboots", i)
		}
		if x.voterResumes {
			x.load()
			x.finishWrite(written)
			x.resumeVoter(i)
			x.happened("voter %d restarts with its saved state", i)
		}
		if !x.leases {
			return
		}
	}
}

// resumeVoter replaces a voter with one that has its saved state.
func (x *explorer) resumeVoter(i int) {
	old := x.s.voters[i]
	saved := old.State()
	if x.profiles {
		saved.Timing.Lease = x.s.savedLease
	}
	for j, session := range saved.Sessions {
		if x.isInstant(i) {
			continue
		}
		saved.Sessions[j].LastRequest = x.s.saved[session.LeaseID].lastRequest
		if x.leases {
			saved.Sessions[j].Expiry = x.s.saved[session.LeaseID].expiry
			saved.Sessions[j].Lease = x.s.saved[session.LeaseID].lease
		}
	}
	resumed := ResumeVoter(old.name, now0, saved)
	x.s.voters[i] = resumed
	x.stepVoter(i, LogConfigured{saved.LogConfig})

	// Neither another client's long lease nor the voter's slower profile may prolong a session, because that delays a failover.
	for _, session := range saved.Sessions {
		id := session.LeaseID
		ordinary := now0.Add(resumed.timing.PromiseDuration(min(session.Lease, resumed.timing.Lease)))
		if resumed.sessions[id].expiry.After(max(ordinary, old.sessions[id].expiry)) && x.problem == "" {
			x.problem = "a restart of the voter prolongs a session by more than an ordinary lease"
			x.problemAt = int(x.number)
		}
	}
}

func (x *explorer) finishWrite(written bool) {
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
	id := LeaseID(x.clients + 1)
	for _, c := range []Claim{
		{Address: x1, Number: 1, Generation: 1, Rank: 1 - x.wants[0].Rank},
		{Address: x1, Number: 1, Generation: 2, Rank: Chosen},
		{Address: x1, Number: 2, Rank: None},
	} {
		s := x.load()
		v := s.voters[i]
		if v.sessions[id] == nil {
			v.beginSession(now0, RenewRequest{LeaseID: id, Lease: x.timing.Lease})
		}
		session := v.sessions[id]
		session.lastRequest = 0
		session.claimsAcked = 0
		x.stepVoter(i, RenewRequest{
			LeaseID:     id,
			Session:     session.number,
			Number:      1,
			Lease:       x.timing.Lease,
			ConfigIndex: v.logConfig,
			GrantsAcked: session.grants.last,
			Claims:      Changes[Claim]{Upto: 1, List: []Claim{c}},
		})
		session.grantsAcked = session.grants.last
		x.happened("a rival claims the address at voter %d: generation %d, rank %d", i, c.Generation, c.Rank)
	}
}

// Events of clients.

// stepClient gives a client an event, and records the request that it sends to the first voter.
func (x *explorer) stepClient(i int, ev ClientEvent) {
	for _, action := range x.s.clients[i].Step(now0, ev) {
		if a, ok := action.(SendRequest); ok && a.To == voterName(0) {
			x.sent = &message{request: &a.Request}
		}
	}
}

func (x *explorer) wakeClient(i int) {
	if m := x.now.clients[i]; !x.atomic || m.deadline != 0 && m.deadline <= now0 {
		x.load().clients[i].makeRenewalDue()
		x.stepClient(i, Tick{})
		x.happened("client %d: tick", i)
	}
	if a := x.now.clients[i].addresses[x1]; a.removing && !a.held {
		x.load()
		x.stepClient(i, Removed{x1})
		x.happened("client %d has removed the address", i)
	}
}

func (x *explorer) changeWant(i int) {
	wants := x.wants
	if len(wants) <= x.clients {
		wants = wants[i : i+1] // differs from the current want only after a resume
	}
	for _, w := range wants {
		a := x.now.clients[i].addresses[x1]
		current := a.want
		current.Yield = a.Yielding
		if current != w {
			x.load()
			x.stepClient(i, w)
			x.happened("client %d wants %+v", i, w)
		}
	}
}

// useAddress makes a host serve a vacant address. The model assumes the worst case, that it was serving already.
func (x *explorer) useAddress(i int) {
	if a := x.now.clients[i].addresses[x1]; a.held && a.unused {
		x.load()
		x.stepClient(i, Used{[]netip.Addr{x1}})
		x.happened("client %d has used the address", i)
	}
}

// restartClient restarts a client. The new one may or may not know its predecessor's ID. The old one's will stays in
// flight like any request, so it can arrive at any later time, and again and again.
func (x *explorer) restartClient(i int) {
	if !x.clientRestarts {
		return
	}
	alive, dead := LeaseID(i+1), LeaseID(x.clients+1)
	if x.now.hasOther() {
		return
	}
	for _, previous := range []LeaseID{0, dead} {
		s := x.load()
		if old := s.clients[i]; x.wills {
			will := Will(alive, old.voters.Index, old.timing.Lease)
			s.links[0] = append(s.links[0][:min(len(s.links[0]), x.slots-1)], message{request: &will})
		}
		for _, v := range s.voters {
			if t := v.sessions[alive]; t != nil {
				delete(v.sessions, alive)
				t.id = dead
				t.saved = nil // The cached state has the old ID.
				v.sessions[dead] = t
			}
		}
		s.saved[dead] = s.saved[alive]
		s.saved[alive] = savedSession{}
		for _, link := range s.links {
			for _, m := range link {
				if m.request != nil {
					m.request.LeaseID = dead
					m.request.Previous = 0 // no trace of an earlier client remains
				} else {
					m.response.LeaseID = dead
				}
			}
		}
		voters := s.clients[i].voters
		s.clients[i] = NewClient(alive, previous, x.timing)
		x.stepClient(i, voters)
		x.stepClient(i, x.wants[i])
		x.happened("client %d restarts; it knows its predecessor: %v", i, previous != 0)
	}
}

// resumeClient resumes a client, as under a restart-hold. Its address may have been removed in between.
func (x *explorer) resumeClient(i int) {
	if !x.clientResumes {
		return
	}
	for _, has := range []bool{true, false} {
		s := x.load()
		s.clients[i] = ResumeClient(x.timing, s.clients[i].State())
		s.clients[i].Keep(func(netip.Addr) bool { return has })
		x.stepClient(i, Tick{})
		x.happened("client %d resumes its predecessor's lease; the host has the address: %t", i, has)
	}
}

// exchanges makes a client send a request to each voter. The response arrives at once or is lost.
func (x *explorer) exchanges(i int) {
	for j := range x.voters {
		if !x.isInstant(j) {
			continue
		}
		s := x.load()
		responses := renew(s.clients[i], s.voters[j])
		x.happened("client %d renews with voter %d, and the response is lost", i, j)
		for _, response := range responses {
			s.clients[i].Step(now0, response)
		}
		x.happened("client %d renews with voter %d", i, j)
	}
}

// makeRenewalDue makes the client renew in its next step. Allowing that at any time covers every real schedule.
func (c *Client) makeRenewalDue() {
	c.roundSentAt = 0
}

// renew sends a client's request to a voter and returns the responses.
func renew(c *Client, v *Voter) (responses []ClientEvent) {
	c.makeRenewalDue()
	for _, action := range c.Step(now0, Tick{}) {
		send, ok := action.(SendRequest)
		if !ok || send.To != v.name {
			continue
		}
		for _, action := range v.Step(now0, send.Request) {
			switch action := action.(type) {
			case RenewResponse:
				if action.LeaseID == c.id {
					responses = append(responses, action)
				}
			case SendVoters:
				responses = append(responses, action.Voters)
			}
		}
	}
	return responses
}

// otherLease returns the timing with the other one of the model's two leases.
func (x *explorer) otherLease(t Timing) Timing {
	if t.Lease == x.timing.Lease {
		t.Lease *= 2
		return t
	}
	return x.timing
}

// leaseChanges makes the client request another lease, as for a restart-hold.
func (x *explorer) leaseChanges() {
	timing := x.otherLease(x.load().clients[0].timing)
	x.stepClient(0, TimingChanged{timing})
	x.happened("the client requests a lease of %v", timing.Lease)
}

// profileChanges changes the lease that the voter considers ordinary.
func (x *explorer) profileChanges() {
	timing := x.otherLease(x.load().voters[0].timing)
	x.stepVoter(0, TimingChanged{timing})
	x.happened("the voter learns of a profile with a lease of %v", timing.Lease)
}

// Events of the network. A delivered message stays in flight, so it can be duplicated and reordered. That covers single
// delivery as well, because the message may be replaced or never arrive again.

func (x *explorer) deliverRequests() {
	for j := range x.now.links[0] {
		request := *x.load().links[0][j].request
		x.stepVoter(0, request)
		x.happened("the voter receives %+v", request)
	}
}

func (x *explorer) deliverResponses() {
	for j := range x.now.links[1] {
		response := *x.load().links[1][j].response
		x.stepClient(0, response)
		x.happened("the client receives %+v", response)
	}
}
