package health

import (
	"context"

	"vipd/cluster/state"
)

// runner performs one run of a check. It ends early with ctx.
type runner func(context.Context) CheckOutcome

// runnerOf returns what a check does. Each kind is a field of state.Check, with its rules in package spec.
func (m *Monitor) runnerOf(c state.Check) runner {
	switch {
	case c.Script != nil:
		return scriptRunner(m.programs, *c.Script)
	case c.TCP != "":
		return tcpRunner(c.TCP)
	case c.HTTP != nil:
		return httpRunner(*c.HTTP)
	case c.Process != nil:
		return processRunner(c.Process)
	case c.File != "":
		return fileRunner(c.File)
	case c.Ping != nil:
		return pingRunner(c.Ping, c.Timeout)
	case c.ARP != nil:
		return arpRunner(c.ARP, c.Timeout, m.Raft)
	case c.Bond != nil:
		return m.bond(c.Bond)
	}
	return m.link(c.Interface)
}
