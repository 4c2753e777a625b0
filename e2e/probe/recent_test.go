package probe

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Queries of recent events agree with the full recording, wherever the block boundaries fall.
func TestRecentIsPartOfTheWhole(t *testing.T) {
	begin := time.Unix(1000, 0)
	addrs := []netip.Addr{vip4, vip6}
	rec := newRecorder(Options{
		Addrs: addrs, Hosts: []Station{{Name: "node1"}}, Timeout: time.Second, Threshold: 20 * time.Millisecond,
	})
	rec.rec.Start = begin
	p := &Probe{rec: rec}
	at := func(ms int) int64 { return begin.Add(time.Duration(ms) * time.Millisecond).UnixNano() }
	// The first address is down from 30 to 90 ms and from 130 to 170 ms. The second is always up.
	for ms := 0; ms < 200; ms += 10 {
		var events []Event
		for addr := range addrs {
			if addr == 1 || (ms <= 30 || ms >= 90) && (ms <= 130 || ms >= 170) {
				events = append(events, Event{Received: at(ms), Sent: at(ms) - 1000, Addr: uint16(addr)})
			}
		}
		rec.merge(update{Events: events})
	}

	whole := p.Report()
	for ms := -5; ms < 200; ms += 5 {
		moment := time.Unix(0, at(ms))
		var want []Event
		for _, e := range p.Recording().Events {
			if e.Received >= at(ms) {
				want = append(want, e)
			}
		}
		if diff := cmp.Diff(len(want), len(p.Since(moment).Events)); diff != "" {
			t.Errorf("events since %d ms: %s", ms, diff)
		}
		for _, addr := range addrs {
			var want []Outage
			for _, s := range whole.Address(addr).Echo.Outages {
				if s.End.After(moment) {
					want = append(want, s)
				}
			}
			if diff := cmp.Diff(len(want), len(p.Outages(addr, moment))); diff != "" {
				t.Errorf("outages of %s beyond %d ms: %s", addr, ms, diff)
			} else if len(want) > 0 && p.Outages(addr, moment)[0] != want[0] {
				t.Errorf("outages of %s beyond %d ms: %v, want %v", addr, ms, p.Outages(addr, moment), want)
			}
		}
	}
	if n := len(whole.Address(vip4).Echo.Outages); n != 2 {
		t.Fatalf("%d outages in the full recording, want 2", n)
	}
}
