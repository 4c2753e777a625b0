package probe

import (
	"encoding/gob"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A host replies to every request, and the prober stalls once. Whenever a test looks, the stall explains the whole outage.
func TestStallNeverCountsAsDowntime(t *testing.T) {
	const tick, stall = time.Millisecond, 150 * time.Millisecond
	options := Options{
		Addrs: []netip.Addr{vip4}, Hosts: []Station{{Name: "node1"}}, Timeout: time.Second, Threshold: 10 * tick,
	}
	for _, test := range []struct {
		name            string
		separate, stops bool
	}{
		{name: "in the same process"},
		{name: "in a separate process", separate: true},
		{name: "in the last round", stops: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				prober := newRecorder(options)
				p := &Probe{rec: prober}
				if test.separate {
					p.rec = newRecorder(options)
					connectRecorders(t, prober, p.rec)
				}
				sendRound := func() {
					now := time.Now()
					prober.beginRound(now, tick)
					prober.add(Event{Sent: now.UnixNano(), Received: now.UnixNano(), Stream: Echo})
				}
				checkAfterTick := func() {
					<-time.After(tick)
					synctest.Wait()
					for _, outage := range p.Outages(vip4, began) {
						if downtime := outage.Duration - outage.Stalled; downtime != 0 {
							t.Fatalf("after %v: downtime = %v, want 0", time.Since(began), downtime)
						}
					}
				}

				sendRound()
				for range stall / tick {
					checkAfterTick()
				}
				if test.stops {
					prober.end()
				}
				for range handCounters / tick {
					if !test.stops {
						sendRound()
					}
					checkAfterTick()
				}
				if outages := p.Outages(vip4, began); len(outages) != 1 || outages[0].Stalled != stall {
					t.Errorf("outages = %+v, want one stall of %v", outages, stall)
				}
			})
		})
	}
}

// connectRecorders streams a recording as the prober process does to its parent, until the test ends.
func connectRecorders(t *testing.T, prober, parent *recorder) {
	reader, writer := io.Pipe()
	ready := make(chan struct{})
	close(ready)
	go func() { writer.CloseWithError(prober.hand(gob.NewEncoder(writer), ready, t.Context().Done())) }()
	result := make(chan error)
	go func() { result <- take(gob.NewDecoder(reader), parent, make(chan struct{})) }()
	t.Cleanup(func() {
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}
