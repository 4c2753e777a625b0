package bond

import (
	"net/netip"
	"time"

	"vipd/vip/announce"
	"vipd/vip/clock"
)

// A link that has just got its carrier may still drop all frames: a switch port with the spanning tree protocol starts
// to forward after 30 seconds, or 50 in the worst case. The link is called silent until it receives a frame from
// another host. To provoke one, this host asks for addresses that others hold. If no host answers, the silence ends
// after silentFor.
const (
	silentFor           = time.Minute
	firstInterval       = 10 * time.Millisecond // the first interval; doubled each time
	lastInterval        = time.Second           // the longest interval
	addressesPerRequest = 8                     // the number of addresses to ask for each time
)

// silence is the state of a silent link.
type silence struct {
	since time.Time          // when it got its carrier
	asked int                // how often this host has asked
	test  *announce.LinkTest // nil before the first time
}

// noteCarrier marks a link as silent if it has just got its carrier, or if the host has just booted. The caller holds
// mu.
func (l *Monitor) noteCarrier(name string, known, before, after bool) {
	switch {
	case !after:
		l.endSilence(name)
	case l.uses[name] != nil && (known && !before || !known && clock.Now() < int64(silentFor)):
		l.silent[name] = &silence{since: time.Now()}
	}
}

// testSilent ends the silence of links that have received a frame or cannot be tested, and asks on the others. It
// returns when to call it again.
func (l *Monitor) testSilent() time.Duration {
	l.mu.Lock()
	again, ended := linkInterval, false
	for name, s := range l.silent {
		heard, err := s.ask(name, l.uses[name])
		if err != nil {
			l.log.Info("cannot test whether a link passes frames", "link", name, "error", err)
		}
		if err != nil || heard || time.Since(s.since) >= silentFor {
			l.endSilence(name)
			ended = true
			continue
		}
		again = min(again, firstInterval<<min(s.asked, 10), lastInterval)
		s.asked++
	}
	l.mu.Unlock()
	if ended {
		l.notify(nil)
	}
	return again
}

// ask asks for some addresses, and reports whether a frame has arrived since the last time.
func (s *silence) ask(name string, ips []netip.Addr) (heard bool, err error) {
	if s.test == nil {
		test, err := announce.OpenLinkTest(name)
		if err != nil {
			return false, err
		}
		s.test = &test
	}
	_ = s.test.SendProbes(ips[:min(len(ips), addressesPerRequest)]) // after an error, the next call asks again
	return s.test.Received(), nil
}

// endSilence closes the test of a link. The caller holds mu.
func (l *Monitor) endSilence(name string) {
	if s := l.silent[name]; s != nil && s.test != nil {
		_ = s.test.Close()
	}
	delete(l.silent, name)
}
