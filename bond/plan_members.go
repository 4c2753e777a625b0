package bond

import "slices"

// newMembers returns the members that must join the bond. Members with addresses or routes are returned separately,
// because they join last, when the bond already works.
func (p *planner) newMembers(released bool) (unused, inUse []Link) {
	for _, name := range p.cfg.MemberNames() {
		link, ok := p.actual.Links[name]
		if !ok || (link.Master == p.cfg.Name && !released) {
			continue
		}
		if link.Master == p.cfg.Name {
			link.Up = false // the kernel takes a released member down
		}
		if link.inUse() {
			inUse = append(inUse, link)
		} else {
			unused = append(unused, link)
		}
	}
	return unused, inUse
}

// join adds a member, whose addresses and routes move to the bond. The driver accepts only links that are down.
func (p *planner) join(link Link) {
	p.moveToBond(link, link.Addresses)
	if link.Up {
		p.undo(setUp(link.Name))
	}
	p.do(addMember(p.cfg.Name, link.Name))
}

func (p *planner) planPrio(released bool) {
	if !hasActiveMember(p.cfg.mode()) {
		return
	}
	for _, m := range p.cfg.Members {
		link, ok := p.actual.Links[m.Name]
		current := atoi(link.Prio)
		want := 0
		if m.Prio != nil {
			want = *m.Prio
		}
		if released || link.Master != p.cfg.Name {
			current = 0 // Joining resets the priority.
		}
		if ok && current != want {
			p.do(setPrio(m.Name, current, want))
		}
	}
}

// releaseExtra removes members that the node file does not list. It does so last, when the other members carry the
// traffic.
func (p *planner) releaseExtra(released bool) {
	for _, m := range p.actual.Members {
		if !released && !slices.Contains(p.cfg.MemberNames(), m) {
			p.undo(addMember(p.cfg.Name, m))
		}
	}
}
