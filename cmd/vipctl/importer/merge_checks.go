package importer

import (
	"slices"

	"vipd/cluster/core/state"
)

// addUses adds the checks that an instance tracks to its group.
func (m *merger) addUses(g *group, in *instance, node string) {
	for _, t := range in.uses {
		t.CheckUse.Name = m.addCheck(t)
		i := slices.IndexFunc(g.Checks, func(u state.CheckUse) bool { return u.Name == t.CheckUse.Name })
		switch {
		case i < 0:
			g.Checks = append(g.Checks, t.CheckUse)
		case g.node == node && t.Weight == 0:
			g.Checks[i] = t.CheckUse // Weight 0 in the sync group overrides the instance's weight.
		case g.Checks[i] != t.CheckUse:
			g.Checks[i] = strongest(g.Checks[i], t.CheckUse)
			t.addNote("all nodes use the strongest weight, %d", g.Checks[i].Weight)
			m.warn(t.line, "the nodes weigh %s differently; all of them now use weight %d and reverse: %t",
				t.name(), g.Checks[i].Weight, g.Checks[i].Reverse)
		}
	}
}

// skipUntrackedScripts gives a no-op to each node whose file does not track a script that another node's does. Such a
// node would otherwise test the other node's service, or run a script that it lacks. A check whose success changes a
// node's priority is left alone, because a no-op would not be neutral.
func (m *merger) skipUntrackedScripts() {
	for _, c := range m.checks {
		if c.state.Script == nil || !m.successIsNeutral(c) {
			continue
		}
		for _, g := range m.groups {
			if !g.hasCheck(c) {
				continue
			}
			for node := range g.members {
				if c.program.commands[node] == nil {
					c.program.commands[node] = noOp
				}
			}
		}
		c.state.Script = c.program.script()
		c.program.noteWrapper(c.target)
	}
}

// successIsNeutral reports whether all groups treat a node on which c succeeds as if they had no such check.
func (m *merger) successIsNeutral(c *check) bool {
	for _, g := range m.groups {
		for _, use := range g.Checks {
			if use.Name == c.state.Name && (use.Weight > 0 || use.Reverse) {
				return false
			}
		}
	}
	return true
}

func (g *group) hasCheck(c *check) bool {
	return slices.ContainsFunc(g.Checks, func(use state.CheckUse) bool { return use.Name == c.state.Name })
}

// warnOfPartialChecks warns about each node that will run a check that its own file did not track.
func (m *merger) warnOfPartialChecks(g *group) {
	for _, node := range m.nodes {
		in := g.members[node]
		if in == nil {
			continue
		}
		for _, c := range m.checks {
			tracks := slices.ContainsFunc(in.uses, func(t tracked) bool { return m.checkOf(t.check) == c })
			switch {
			case tracks || !g.hasCheck(c):
			case c.state.Script != nil && slices.Equal(c.program.commands[node], noOp):
				m.warn(in.line, "node %s does not track %s in %s, so it gets a script that always succeeds",
					node, c.state.Name, in.name)
			default:
				m.warn(in.line, "node %s does not track %s in %s, but will from now on, because a group's checks "+
					"run on all its nodes; if the check cannot succeed there, remove it from the group",
					node, c.state.Name, in.name)
			}
		}
	}
}

// strongest picks one weight for a check that nodes weigh differently. It is the strongest, because with a weaker one a
// node might keep the group although its check fails. If one node treats a failure as a fault and another only loses
// priority, the result is the largest penalty, so that the group keeps a holder when the check fails everywhere.
func strongest(a, b state.CheckUse) state.CheckUse {
	switch {
	case a.Weight == 0 || b.Weight == 0:
		return state.CheckUse{Name: a.Name, Weight: -state.MaxWeight}
	case max(a.Weight, -a.Weight) < max(b.Weight, -b.Weight):
		return b
	}
	return a
}

// checkOf returns the merged check that corresponds to one node's check, or nil if nothing has tracked it.
func (m *merger) checkOf(k *check) *check {
	for _, c := range m.checks {
		if c.kind == k.kind && c.name == k.name {
			return c
		}
	}
	return nil
}

// addCheck merges the definition of a tracked check and returns its name in the specification.
func (m *merger) addCheck(t tracked) string {
	c := m.checkOf(t.check)
	if c == nil {
		c = t.check
		// With these defaults, groups that use the same values need not repeat them.
		c.state.Weight = t.Weight
		c.state.Reverse = t.Reverse
		c.state.Name = unusedName(validName(c.name), func(name string) bool {
			return slices.ContainsFunc(m.checks, func(other *check) bool { return other.state.Name == name })
		})
		m.checks = append(m.checks, c)
	}
	m.mergeDefinition(c, t.check)
	return c.state.Name
}

// mergeDefinition merges another node's definition into c. If the nodes run different commands, the check becomes a
// script that has the same path on every node but contains that node's command.
func (m *merger) mergeDefinition(c, other *check) {
	a := c.state
	b := other.state
	b.Name = a.Name
	sameTiming := a.Interval == b.Interval && a.Timeout == b.Timeout &&
		a.Rise == b.Rise && a.Fall == b.Fall && a.InitFail == b.InitFail
	if !sameTiming {
		other.addNote("all nodes use the timing of node %s", c.node)
		m.warn(other.line, "the timing of %s differs between nodes; all of them now use that of node %s", c.name, c.node)
	}
	b.Interval = a.Interval
	b.Timeout = a.Timeout
	b.Rise = a.Rise
	b.Fall = a.Fall
	b.InitFail = a.InitFail

	if c.kind != "script" {
		if !a.Same(&b) {
			c.differs = other.target
			other.target.setVerdict(Unsupported, "node %s has `%s`; a check must be the same on all nodes",
				c.node, c.target.line.text)
		}
		return
	}
	// Compare the commands, not the checks: two commands that both need a wrapper script yield the same path.
	c.program.commands[other.node] = other.command
	sameBuiltIn := a.Script == nil && a.Same(&b)
	if !sameBuiltIn {
		c.state.TCP = ""
		c.state.Process = nil
		c.state.Script = c.program.script()
		c.program.noteWrapper(c.target)
		c.program.noteWrapper(other.target)
	}
}
