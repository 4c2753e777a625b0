package vrrp

import (
	"context"
	"slices"
	"testing"
	"time"

	"vipd/cluster/core/state"
)

// timed is a flavour whose failover is measured several times, so that one stall of the machine does not fail the test.
type timed struct {
	flavour
	times int
}

func timedFlavour(name, address, interval string, times int) timed {
	advertInt, err := time.ParseDuration(interval + "s")
	if err != nil {
		panic(err)
	}
	return timed{
		flavour{
			name, state.VRRP{Version: 3, AdvertInt: advertInt}, address, "  version 3\n  advert_int " + interval + "\n",
		}, times,
	}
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
			s := formCluster(t, 1)
			s.apply(group(f.section, f.address))
			s.awaitState("MASTER")
			listener := s.listenIn(f.addr().Is6())
			var gaps []time.Duration
			for range f.times {
				s.peer.start(instance("  priority 200\n"+f.lines, f.address))
				s.peer.awaitLog("Entering MASTER STATE", 1)
				s.awaitState("BACKUP")
				listener.reset()
				s.Await("keepalived advertises", func(context.Context) error { return listener.checkReceived(200) })
				s.peer.kill(f.address)
				gaps = append(gaps, listener.takeover(200))
				s.awaitState("MASTER")
			}
			slices.Sort(gaps)
			t.Logf("the cluster advertised %v after keepalived's last advert; the protocol allows %v",
				gaps, f.masterDownInterval(100))
			if median := gaps[len(gaps)/2]; median > f.masterDownInterval(100)+20*time.Millisecond {
				t.Errorf("median takeover time = %v, want at most 20ms more than %v", median, f.masterDownInterval(100))
			}
		})
	}
}
