package world

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"

	"vipd/e2e/need"
)

// playFromScratch runs a scenario on hosts with empty disks whose daemons have not been started.
func playFromScratch(t *testing.T, s Setup, scenario func(*World)) {
	t.Helper()
	s.Seed += *seedFlag
	replay := labelWithReplay(t.Name(), *seedFlag)
	simulate(t, s, scenario).report(t, replay)
}

// A group is served without interruption while hosts join, and no host logs a warning. The cluster survives the death
// of a standby at any moment after the last join.
func TestNoDowntimeWhileHostsJoin(t *testing.T) {
	need.Time(t)
	for i := range 6 {
		playFromScratch(t, Setup{Hosts: 3, Groups: 1, Seed: uint64(i)}, func(w *World) {
			w.initCluster(w.Host("a"))
			w.startClients()
			w.join(w.Host("a"), w.Host("b"))
			w.join(w.Host("a"), w.Host("c"))
			if strings.Contains(w.journal.String(), "level=WARN") {
				w.Fail("a host has logged a warning, although nothing has failed")
			}
			w.Sleep(time.Duration(i) * 50 * time.Millisecond)
			w.Hosts(w.Holder("g1"))[0].Kill()
			w.Sleep(time.Second)
			if all := w.outages("g1", time.Time{}); len(all) > 0 {
				w.Fail("the group was down for %v", all[0].to.Sub(all[0].from))
			}
		})
	}
}

// The only node of a cluster waits for no other.
func TestInitWaitsForNoTimer(t *testing.T) {
	disksAfter(t, Setup{Hosts: 1}, func(w *World) {
		first := w.hosts[0]
		first.Start()
		began := time.Now()
		mustCall(first, api.InitRequest{})
		if took := time.Since(began); took > 100*time.Millisecond {
			w.Fail("init took %v", took)
		}
	})
}
