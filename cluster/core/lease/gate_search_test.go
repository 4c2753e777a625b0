package lease

import (
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/core/promise"
	"vipd/cluster/uptime"
)

// gateModel drives a Gate as the Lease does, and keeps track of what the voters have really granted.
type gateModel struct {
	*testGate
	grantedUntil map[netip.Addr]uptime.Instant // for held addresses, and for revoked ones until they are released
	held         map[netip.Addr]bool
}

// gateEvents are all things that can happen to a Gate with two addresses.
var gateEvents = []struct {
	name  string
	apply func(*gateModel)
}{
	{"toggle 1", func(m *gateModel) { m.acquireOrRevoke(ip("1")) }},
	{"toggle 2", func(m *gateModel) { m.acquireOrRevoke(ip("2")) }},
	{"renew all", func(m *gateModel) { m.renew(func(netip.Addr) bool { return true }) }},
	{"renew held", func(m *gateModel) { m.renew(func(ip netip.Addr) bool { return m.held[ip] }) }},
	{"pass", func(m *gateModel) { m.Pass(ips("1 2")) }},
	{"block", func(m *gateModel) { m.blockRevoked() }},
	{"wait", func(m *gateModel) { m.clock.advance(lease / 2) }},
}

func newGateModel(t *testing.T) *gateModel {
	m := &gateModel{
		testGate:     newTestGate(t),
		grantedUntil: map[netip.Addr]uptime.Instant{},
		held:         map[netip.Addr]bool{},
	}
	m.acquireOrRevoke(ip("1"))
	m.acquireOrRevoke(ip("2"))
	m.Pass(ips("1 2"))
	return m
}

func (m *gateModel) acquireOrRevoke(ip netip.Addr) {
	switch {
	case m.held[ip]:
		delete(m.held, ip)
		m.Revoke([]netip.Addr{ip})
		m.updateDeadline()
	case m.grantedUntil[ip] == 0:
		m.held[ip] = true
		m.grantedUntil[ip] = m.clock.in(lease)
		m.updateDeadline()
		m.Grant([]promise.Acquire{{Address: ip}})
	}
}

func (m *gateModel) renew(isRenewed func(netip.Addr) bool) {
	for ip, until := range m.grantedUntil {
		if isRenewed(ip) && m.clock.now.Before(until) {
			m.grantedUntil[ip] = m.clock.in(lease)
		}
	}
	m.updateDeadline()
}

func (m *gateModel) updateDeadline() {
	var deadline uptime.Instant
	for ip := range m.held {
		if deadline == 0 || m.grantedUntil[ip].Before(deadline) {
			deadline = m.grantedUntil[ip]
		}
	}
	m.extendRevoked(func(ip netip.Addr) uptime.Instant { return m.grantedUntil[ip] })
	m.SetDeadline(deadline)
}

// releaseAndCheck releases what the Gate allows to be released, and reports whether the kernel's deadline is covered by
// the grant of every address that passes.
func (m *gateModel) releaseAndCheck() bool {
	for ip := range m.grantedUntil {
		if !m.held[ip] && m.isFenced(ip) {
			delete(m.grantedUntil, ip)
		}
	}
	for _, ip := range m.kernel.Passing() {
		if m.kernel.isOpen() && m.kernel.deadline.After(m.grantedUntil[ip]) {
			return false
		}
	}
	return true
}

// All addresses share the fence's deadline. In no order of events does it outlast the grant of an address that passes.
func TestDeadlineIsCoveredInEveryOrder(t *testing.T) {
	const depth = 5
	sequences := 1
	for range depth {
		sequences *= len(gateEvents)
	}
	for sequence := range sequences {
		m := newGateModel(t)
		var trace []string
		for range depth {
			event := gateEvents[sequence%len(gateEvents)]
			sequence /= len(gateEvents)
			event.apply(m)
			trace = append(trace, event.name)
			if !m.releaseAndCheck() {
				t.Fatalf("an address passes beyond its grant after: %s", strings.Join(trace, ", "))
			}
		}
	}
}
