package promise

import "flag"

// This file encodes the messages that are in flight in an explored cluster.

var everything = flag.Bool("everything", false, "explore also what messages do that are ignored by the rules")

// link encodes the messages that can still have an effect.
func (c *stateCodec) link(s *state, i int) {
	if c.reading {
		memory := s.links[i][:cap(s.links[i])]
		s.links[i] = s.links[i][:0]
		for j := 0; c.has(false); j++ {
			var m message
			if j < len(memory) {
				m = memory[j]
			}
			c.message(s, &m)
			s.links[i] = append(s.links[i], m)
		}
		return
	}
	var messages [][]byte
	for _, m := range s.links[i] {
		if *everything || !c.useless(s, m) {
			start := len(c.bytes)
			c.has(true)
			c.message(s, &m)
			if c.slots > 1 {
				messages = append(messages, c.bytes[start:])
			}
		}
	}
	c.groups = append(c.groups, messages)
	c.has(false)
}

// message reuses the memory of an earlier message.
func (c *stateCodec) message(s *state, m *message) {
	if c.has(m.ask != nil) {
		if c.reading {
			if m.ask == nil {
				m.ask = &RenewRequest{}
			}
			*m.ask = RenewRequest{Lease: c.timing.Lease, ConfigIndex: 1, Claims: Changes[Claim]{List: m.ask.Claims.List[:0]}}
		}
		c.ask(s, m.ask)
		return
	}
	if c.reading {
		if m.answer == nil {
			m.answer = &RenewResponse{}
		}
		*m.answer = RenewResponse{Voter: voterName(0), Grants: Changes[Grant]{List: m.answer.Grants.List[:0]}, Challengers: m.answer.Challengers[:0]}
	}
	c.answer(s, m.answer)
}

func (c *stateCodec) ask(s *state, a *RenewRequest) {
	a.LeaseID = LeaseID(c.small(int(a.LeaseID)))
	c.former(&a.Previous)
	c.name(sessionsOf(0), &a.Session)
	c.number(asksOf(a.LeaseID), &a.Number)
	c.heard(s.voters[0].sessions[a.LeaseID], &a.GrantsAcked)
	c.applied(s, a.LeaseID, &a.Claims.Upto)
	c.end(&a.Expiry)
	if c.leases {
		c.lease(&a.Lease)
	}
	if c.has(len(a.Claims.List) > 0) {
		if c.reading {
			a.Claims.List = append(a.Claims.List, Claim{})
		}
		c.claim(a.LeaseID, &a.Claims.List[0])
	}
}

func (c *stateCodec) answer(s *state, a *RenewResponse) {
	a.LeaseID = LeaseID(c.small(int(a.LeaseID)))
	c.name(sessionsOf(0), &a.Session)
	c.number(asksOf(a.LeaseID), &a.Number)
	c.applied(s, a.LeaseID, &a.ClaimsAcked)
	c.heard(s.voters[0].sessions[a.LeaseID], &a.Grants.Upto)
	c.end(&a.Expiry)
	if c.has(len(a.Grants.List) > 0) {
		if c.reading {
			a.Grants.List = append(a.Grants.List, Grant{})
		}
		c.grant(a.LeaseID, &a.Grants.List[0])
	}
	if c.has(len(a.Challengers) > 0) {
		if c.reading {
			a.Challengers = append(a.Challengers, Claim{})
		}
		c.place(&a.Challengers[0])
	}
}

// useless reports whether a message in flight will be ignored whenever it arrives.
func (c *stateCodec) useless(s *state, m message) bool {
	if a := m.answer; a != nil {
		member := s.members[0]
		p := member.peers[a.Voter]
		return a.LeaseID != member.id || a.Number < p.number || a.Session != 0 && a.Session == p.previousSession
	}
	t := s.voters[0].sessions[m.ask.LeaseID]
	if t == nil {
		return false
	}
	newest := t.lastRequest
	if c.resumes {
		newest = s.saved[m.ask.LeaseID]
	}
	return t.number == m.ask.Session && m.ask.Number <= newest
}
