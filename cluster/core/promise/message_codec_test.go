package promise

import "flag"

// This file encodes the messages that are in flight in an explored cluster.

var everything = flag.Bool("everything", false, "also explore messages that the rules ignore")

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
		if *everything || !c.isIgnored(s, m) {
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

// message encodes a message. Decoding reuses the memory of m.
func (c *stateCodec) message(s *state, m *message) {
	if c.has(m.request != nil) {
		if c.reading {
			if m.request == nil {
				m.request = &RenewRequest{}
			}
			claims := Changes[Claim]{List: m.request.Claims.List[:0]}
			*m.request = RenewRequest{Lease: c.timing.Lease, ConfigIndex: 1, Claims: claims}
		}
		c.request(s, m.request)
		return
	}
	if c.reading {
		if m.response == nil {
			m.response = &RenewResponse{}
		}
		grants := Changes[Grant]{List: m.response.Grants.List[:0]}
		*m.response = RenewResponse{Voter: voterName(0), Grants: grants, Challengers: m.response.Challengers[:0]}
	}
	c.response(s, m.response)
}

func (c *stateCodec) request(s *state, a *RenewRequest) {
	a.LeaseID = LeaseID(c.small(int(a.LeaseID)))
	c.previous(&a.Previous)
	c.name(sessionsOf(0), &a.Session)
	c.number(requestsOf(a.LeaseID), &a.Number)
	c.grantsAck(s.voters[0].sessions[a.LeaseID], &a.GrantsAcked)
	c.claimsAck(s, a.LeaseID, &a.Claims.Upto)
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

func (c *stateCodec) response(s *state, a *RenewResponse) {
	a.LeaseID = LeaseID(c.small(int(a.LeaseID)))
	c.name(sessionsOf(0), &a.Session)
	c.number(requestsOf(a.LeaseID), &a.Number)
	c.claimsAck(s, a.LeaseID, &a.ClaimsAcked)
	c.grantsAck(s.voters[0].sessions[a.LeaseID], &a.Grants.Upto)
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

// isIgnored reports whether a message in flight will be ignored whenever it arrives.
func (c *stateCodec) isIgnored(s *state, m message) bool {
	if r := m.response; r != nil {
		client := s.clients[0]
		p := client.peers[r.Voter]
		return r.LeaseID != client.id || r.Number < p.number || r.Session != 0 && r.Session == p.previousSession
	}
	t := s.voters[0].sessions[m.request.LeaseID]
	if t == nil {
		return false
	}
	newest := t.lastRequest
	if c.voterResumes {
		newest = s.saved[m.request.LeaseID].lastRequest
	}
	return t.number == m.request.Session && m.request.Number <= newest
}
