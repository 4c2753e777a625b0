package vrrp

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"vipd/cluster/state"
)

// timed is a flavour whose failover is measured several times, so that one stall of the machine does not fail the test.
type timed struct {
	flavour
	times int
}

func timedFlavour(name, address, interval string, times int) timed {
	every, err := time.ParseDuration(interval + "s")
	if err != nil {
		panic(err)
	}
	return timed{flavour{name, state.VRRP{Version: 3, AdvertInt: every}, address, "  version 3\n  advert_int " + interval + "\n"}, times}
}

// After keepalived is killed, the cluster's first advert follows within the Master_Down_Interval plus 20 ms, in the
// median and as seen by a third host.
func TestTakesOverInTime(t *testing.T) {
	takesOverInTime(t,
		timedFlavour("version 3, 0.1 s", "10.9.0.50/24", "0.1", 5),
		timedFlavour("IPv6, 0.01 s", "fd09::50:1/64", "0.01", 5),
	)
}

// This is TestTakesOverInTime in the opposite direction, and with one-second adverts.
func TestLongTakesOverInTime(t *testing.T) {
	takesOverInTime(t,
		timedFlavour("version 3, 0.01 s", "10.9.0.50/24", "0.01", 5),
		timedFlavour("IPv6, 0.1 s", "fd09::50:1/64", "0.1", 5),
		timed{flavours[0], 7},
	)
}

func takesOverInTime(t *testing.T, all ...timed) {
	for _, f := range all {
		t.Run(f.name, func(t *testing.T) {
			s := form(t, 1)
			s.apply(group(f.section, f.address))
			s.becomes("MASTER")
			ear := s.listenIn(f.addr().Is6())
			var gaps []time.Duration
			for range f.times {
				s.peer.start(instance("  priority 200\n"+f.lines, f.address))
				s.peer.said("Entering MASTER STATE", 1)
				s.becomes("BACKUP")
				ear.forget()
				s.Await("keepalived advertises", func(context.Context) error { return ear.hears(200) })
				s.peer.kill(f.address)
				gaps = append(gaps, ear.takeover(200))
				s.becomes("MASTER")
			}
			slices.Sort(gaps)
			t.Logf("the cluster advertised %v after keepalived's last advert; the protocol allows %v", gaps, f.down(100))
			if median := gaps[len(gaps)/2]; median > f.down(100)+20*time.Millisecond {
				t.Errorf("%v in the median", median)
			}
		})
	}
}

// takeover waits for an advert with a priority other than the given one, and returns the gap since the old master's last.
func (e *ear) takeover(priority uint8) (gap time.Duration) {
	e.Helper()
	e.Await("another router advertises", func(context.Context) error {
		list := e.since(time.Time{})
		for i := len(list) - 1; i > 0; i-- {
			if list[i-1].priority == priority && list[i].priority != priority {
				gap = list[i].at.Sub(list[i-1].at)
				return nil
			}
		}
		return errors.New("none does")
	})
	return gap
}

// hears returns nil if an advert with the given priority has been received.
func (e *ear) hears(priority uint8) error {
	for _, h := range e.since(time.Time{}) {
		if h.priority == priority {
			return nil
		}
	}
	return errors.New("nobody has")
}

func (e *ear) forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = nil
}
