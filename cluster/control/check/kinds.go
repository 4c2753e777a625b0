package check

import (
	"context"

	"vipd/cluster/core/state"
)

// runFunc performs one run of a check. It returns early when ctx ends.
type runFunc func(context.Context) outcome

// runFuncOf returns the implementation of a check. Each kind of check is a field of state.Check, and package spec
// guarantees that exactly one is set.
func (m *Monitor) runFuncOf(c state.Check, connect ConnectFunc, e *events) runFunc {
	switch {
	case c.Script != nil:
		return scriptRunner(m.opts.Scripts, *c.Script)
	case c.TCP != "":
		return tcpRunner(connect, c.TCP)
	case c.HTTP != nil:
		return httpRunner(connect, *c.HTTP)
	case c.DNS != nil:
		return dnsRunner(*c.DNS)
	case c.Process != nil:
		return processRunner(c.Process, e)
	case c.Unit != "":
		return unitRunner(m.opts.Units, c.Unit, c.Timeout)
	case c.File != "":
		return fileRunner(c.File, e)
	case c.Ping != nil:
		return pingRunner(c.Ping, c.Timeout)
	case c.ARP != nil:
		return arpRunner(c.ARP, c.Timeout, m.opts.Replica)
	case c.Bond != nil:
		return m.bondRunner(c.Bond)
	}
	return m.interfaceRunner(c.Interface)
}
