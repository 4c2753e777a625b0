package bond

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/vip/announce"
	"vipd/vip/clock"
)

// A link that has just got its carrier may still drop all frames: a switch port that runs the spanning tree protocol
// starts forwarding after 30 seconds, or 50 at worst. So the Monitor tests such a link until it receives a frame from
// another host. To provoke one, it probes for addresses that other hosts hold. The test ends after linkTestTimeout even
// if no host replies.
const (
	linkTestTimeout   = time.Minute
	minProbeInterval  = 10 * time.Millisecond // doubles after each round
	maxProbeInterval  = time.Second
	addressesPerRound = 8
)

// linkTest is the state of a link that is being tested.
type linkTest struct {
	since  time.Time          // when the link got its carrier
	rounds int                // the number of probe rounds so far
	socket *announce.LinkTest // nil before the first round
}

// noteCarrier starts a test of a link that has just got its carrier, or is first seen shortly after boot. It ends the
// test of a link without a carrier. The caller holds mu.
func (m *Monitor) noteCarrier(name string, known, before, after bool) {
	cameUp := known && !before
	justBooted := !known && clock.Now() < int64(linkTestTimeout)
	switch {
	case !after:
		m.endLinkTest(name)
	case (cameUp || justBooted) && m.addressesFor(name) != nil:
		m.linkTests[name] = &linkTest{since: time.Now()}
	}
}

// addressesFor returns the addresses with which to test a link, or nil if it needs no test. The uplink of a bridge needs its own,
// because the bridge keeps its carrier and receives the frames of its guests. The caller holds mu.
func (m *Monitor) addressesFor(name string) []netip.Addr {
	ips := m.uses[name]
	for _, used := range slices.Sorted(maps.Keys(m.uses)) {
		if slices.ContainsFunc(m.statuses.withBelow(used), func(s Status) bool { return slices.Contains(s.Uplinks, name) }) {
			ips = slices.Concat(ips, m.uses[used])
		}
	}
	return ips
}

// runLinkTests ends the tests that have passed, timed out or failed to run, and sends probes for the others. It returns
// when to call it again.
func (m *Monitor) runLinkTests() time.Duration {
	m.mu.Lock()
	again := linkInterval
	ended := false
	for name, test := range m.linkTests {
		received, err := test.probe(name, m.addressesFor(name))
		if err != nil {
			m.log.Info("cannot test whether a link passes frames", "link", name, "error", err)
		}
		if err != nil || received || time.Since(test.since) >= linkTestTimeout {
			m.endLinkTest(name)
			ended = true
			continue
		}
		again = min(again, minProbeInterval<<min(test.rounds, 10), maxProbeInterval)
		test.rounds++
	}
	m.mu.Unlock()
	if ended {
		m.notify(nil)
	}
	return again
}

// probe sends probes for some of the addresses, and reports whether a frame has arrived since the last call.
func (test *linkTest) probe(name string, ips []netip.Addr) (received bool, err error) {
	if test.socket == nil {
		socket, err := announce.OpenLinkTest(name)
		if err != nil {
			return false, err
		}
		test.socket = &socket
	}
	_ = test.socket.SendProbes(ips[:min(len(ips), addressesPerRound)]) // the next call tries again
	return test.socket.Received(), nil
}

// endLinkTest ends the test of a link. The caller holds mu.
func (m *Monitor) endLinkTest(name string) {
	if test := m.linkTests[name]; test != nil && test.socket != nil {
		_ = test.socket.Close()
	}
	delete(m.linkTests, name)
}
