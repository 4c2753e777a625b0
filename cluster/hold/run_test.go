package hold

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// runs runs the keeper of an only voter by the timers of this host, and waits until it has an address.
func runs(t *testing.T) *memberHost {
	a := newHosts(t, "a").members["a"]
	a.memory = parttest.Memory{} // its times are those of another clock
	a.Clock = machine.HostClock()
	a.Keeper = NewKeeper(a.KeeperOptions)
	a.Fence = NewFence(a.Clock, NoFence(), clustertest.Quiet())
	clustertest.Runs(t, a.Run)
	clustertest.Eventually(t, "a has an address", func() bool {
		a.Claim([]promise.Want{{Address: ips("1")[0], Line: 1}})
		return a.Fence.Permits(ips("1")[0], false)
	})
	return a
}

func TestRunKeepsPromisesUntilItEnds(t *testing.T) {
	for _, kept := range []bool{false, true} {
		var a *memberHost
		t.Run("run", func(t *testing.T) {
			a = runs(t)
			until := a.Fence.HeldUntil()
			clustertest.Eventually(t, "they are renewed", func() bool { return a.Fence.HeldUntil() > until })
			if kept {
				a.Fence.KeepForRestart()
			}
		})
		clustertest.Diff(t, "something is promised afterwards", kept, a.Fence.HeldUntil() != 0)
	}
}

type brokenTimer struct{ machine.Timer }

func (brokenTimer) Set(int64) error { return errors.New("bad file descriptor") }

func TestTimerThatFailsEndsTheDaemon(t *testing.T) {
	a := newHosts(t, "a").members["a"]
	a.timer, a.timerAt = brokenTimer{}, never
	a.update(func() {})
	clustertest.Diff(t, "errors that end it", 1, len(a.Fatal))
}

// Waking is what an idle host's time is spent on. The time to ask again comes only if no answer does.
func TestTimerOfAnIdleMemberFiresOncePerRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the beats follow the time of day
		s := newHosts(t, "a", "b", "c")
		s.run(time.Second)
		a := s.members["a"]
		a.wakings = 0
		for range 100 {
			s.run(state.Fast.Renew)
			if idle := a.clock.now.Sub(a.LastTimer()); idle > time.Second {
				t.Fatalf("to the watchdog it has been hanging for %v", idle)
			}
		}
		if a.wakings > 110 {
			t.Errorf("it fired %d times for 100 renewals", a.wakings)
		}
	})
}

// A voter may promise a longer lease only when the disk has it.
func TestLongerLeaseWaitsForTheDisk(t *testing.T) {
	s := newHosts(t, "a")
	a := s.members["a"]
	wait := make(chan struct{})
	a.Ceiling = slowCeiling{&a.disk, wait}
	longer := *s.raft.View()
	longer.Profile = state.WAN
	s.raft.Set(&longer)
	a.update(a.observeState)
	a.Claim([]promise.Want{{Address: ips("1")[0], Line: 1}})
	for range 10 {
		a.clock.now = a.clock.in(state.WAN.Renew)
		a.onTimer()
		if left := a.BackedUntil().Sub(a.clock.now); left > state.Fast.Lease {
			t.Fatalf("promised for %v before the disk has it", left)
		}
	}
	close(wait)
	a.writers.Wait()
	for range 2 {
		a.clock.now = a.clock.in(state.WAN.Renew)
		a.onTimer()
	}
	clustertest.Diff(t, "promised for", state.WAN.Lease, a.BackedUntil().Sub(a.clock.now).Round(time.Second))
}

type slowCeiling struct {
	*parttest.Ceiling
	wait chan struct{}
}

func (c slowCeiling) Set(lease time.Duration) error { <-c.wait; return c.Ceiling.Set(lease) }
