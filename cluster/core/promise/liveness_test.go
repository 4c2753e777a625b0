package promise

// heals reports whether some client soon holds the address if all faults end now: messages in flight are lost, all
// nodes reach each other, and the newest voter configuration is committed.
func (x *explorer) heals() bool {
	s := x.healing
	x.read(s, x.from)
	s.links[0], s.links[1] = s.links[0][:0], s.links[1][:0]
	voters := x.configs[s.config]
	for _, v := range s.voters {
		if v.logConfig > voters.Index {
			voters = x.configs[v.logConfig-1]
		}
	}
	for _, v := range s.voters {
		v.Step(now0, voters)
	}
	for _, m := range s.clients {
		m.Step(now0, voters)
	}
	for range 10 {
		for range 4 { // the lease is only one tick, so all messages are exchanged before time passes
			if s.renewAll(s.voters) {
				return true
			}
		}
		x.passed = tick
		x.read(s, x.write(s))
		x.passed = 0
		for _, v := range s.voters {
			v.Step(now0, Tick{})
		}
	}
	return false
}

// renewAll lets each client renew with voters. It reports whether the address is held, or is wanted by nobody.
func (s *state) renewAll(voters []*Voter) bool {
	wanted := false
	for _, m := range s.clients {
		for _, v := range voters {
			for _, response := range renew(m, v) {
				m.Step(now0, response)
			}
		}
		a := m.addresses[x1]
		if a.removing && !a.held {
			m.Step(now0, Removed{x1})
		}
		if a.held {
			return true
		}
		wanted = wanted || a.want.Rank >= 0
	}
	return !wanted
}
