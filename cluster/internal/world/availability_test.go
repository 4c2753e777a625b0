package world

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

var availabilitySeeds = flag.Uint64("world.availability", 1, "how many random orders of faults TestAvailability plays")

// plannedDowntime limits the downtime of a handover between two healthy hosts.
const plannedDowntime = 20 * time.Millisecond

// singleFaults are faults of one host, each with the downtime that it may cause for the groups of that host.
var singleFaults = []struct {
	name     string
	downtime time.Duration
	inject   func(*World, *Host) (repair func())
}{
	{"kill -9", failover, func(_ *World, h *Host) func() { h.Kill(); return h.Start }},
	{"power loss", failover, func(_ *World, h *Host) func() { h.PowerOff(); return h.Start }},
	{"SIGSTOP", failover, func(_ *World, h *Host) func() { h.Halt(); return h.Continue }},
	{"pause", failover, func(_ *World, h *Host) func() { h.Pause(); return h.Resume }},
	{"suspend", failover, func(_ *World, h *Host) func() { return h.Suspend() }},
	{"partition", failover, (*World).Isolate},
	{"clean stop", plannedDowntime, func(_ *World, h *Host) func() { h.Stop(); return h.Start }},
	{"full disk", plannedDowntime, func(_ *World, h *Host) func() {
		h.FullDisk(true)
		return func() {
			h.FullDisk(false)
			h.Stop()
			h.Start()
		}
	}},
	{"slow disk", plannedDowntime, func(_ *World, h *Host) func() {
		h.SlowDisk(time.Second)
		return func() { h.SlowDisk(0) }
	}},
}

// downtimes measures the longest downtime of each group until the returned function is called.
func (w *World) downtimes() (stop func() []time.Duration) {
	done := make(chan struct{})
	result := make(chan []time.Duration, 1)
	go func() {
		const interval = 2 * time.Millisecond
		current := make([]time.Duration, w.setup.Groups)
		longest := make([]time.Duration, w.setup.Groups)
		for {
			select {
			case <-done:
				result <- longest
				return
			case <-time.After(interval):
			}
			for i, ip := range w.addresses() {
				current[i] += interval
				if w.holder(ip) != nil {
					current[i] = 0
				}
				longest[i] = max(longest[i], current[i])
			}
		}
	}()
	return func() []time.Duration {
		close(done)
		return <-result
	}
}

// downtimesDuring returns the longest downtime of each group while do runs.
func (w *World) downtimesDuring(do func()) (longest []time.Duration) {
	stop := w.downtimes()
	defer func() { longest = stop() }()
	do()
	return nil
}

// A fault of one host and its repair never interrupt the groups of other hosts, and interrupt that host's groups for
// one lease at most. The order of the faults, their victims and their timing are random.
func TestAvailability(t *testing.T) {
	for seed := range *availabilitySeeds {
		for _, witness := range []bool{false, true} {
			t.Run(fmt.Sprintf("seed %d, witness %t", seed, witness), func(t *testing.T) {
				Play(t, Setup{Hosts: 3, Groups: 3, Witness: witness, Seed: seed}, func(w *World) {
					random := rand.New(rand.NewPCG(seed, 0))
					for _, i := range random.Perm(len(singleFaults)) {
						w.Sleep(3*time.Second + time.Duration(random.Int64N(int64(time.Second))))
						w.checkFault(i, w.hosts[random.IntN(len(w.hosts))])
					}
				})
			})
		}
	}
}

func (w *World) checkFault(index int, victim *Host) {
	fault := singleFaults[index]
	limits := make([]time.Duration, w.setup.Groups)
	for i, ip := range w.addresses() {
		if w.holder(ip) == victim {
			limits[i] = fault.downtime
		}
	}
	downtimes := w.downtimesDuring(func() {
		repair := fault.inject(w, victim)
		w.Sleep(4 * time.Second)
		repair()
		w.Rejoined()
	})
	for i, downtime := range downtimes {
		if downtime > limits[i] {
			w.Fail("%s of %s: g%d was down for %v, want at most %v", fault.name, victim.Name, i+1, downtime, limits[i])
		}
	}
}

// The documented upgrade of a standby must not delay a failover that follows it.
func TestFailoverAfterRestartHoldOfAStandby(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, standby := roles(w)
		restartHold(w, standby, 20*time.Second)
		standby.Stop()
		standby.Start()
		w.Rejoined()
		w.Sleep(2 * time.Second)
		holder.PowerOff()
		w.HeldWithin(failover)
	})
}

// Host a and the witness are a quorum, whatever b's restart-hold does.
func TestRestartHoldDoesNotInterruptTheOtherHost(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2, Witness: true}, func(w *World) {
		a, b := w.Host("a"), w.Host("b")
		w.Move("g1", a)
		w.Move("g2", b)
		w.leaseOf(20 * time.Second)
		restartHold(w, b, 20*time.Second)
		w.Sleep(6 * time.Second)
		b.Stop()
		w.stays("g1", a, 16*time.Second)
	})
}

// The holder's kernel still serves under a restart-hold when the other hosts boot, or when an operator recovers the
// cluster without it. The world fails these tests if the voters grant the address before the hold has ended.

func TestVotersBootDuringARestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		restartHold(w, holder, 15*time.Second)
		holder.Stop()
		for _, h := range w.Hosts(holder) {
			h.PowerOff()
			h.Start()
		}
		w.Sleep(12 * time.Second)
	})
}

func TestRecoveryDuringARestartHold(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, survivor := roles(w)
		w.Isolate(survivor)
		restartHold(w, holder, 20*time.Second)
		holder.Stop()
		leader.PowerOff()
		w.Sleep(3*time.Second + state.LAN.Lease)
		if _, err := call(survivor, api.RecoverRequest{Yes: true, Lost: []string{leader.Name, holder.Name}}); err != nil {
			w.Fail("%v", err)
		}
		w.Sleep(12 * time.Second)
	})
}

// A long lease that was tried once must not slow down every later boot.
func TestEarlierLongLeaseIsForgotten(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		long := state.Profile{Name: "custom", Renew: time.Second, Lease: 15 * time.Second, Margin: state.LAN.Margin}
		for _, profile := range []state.Profile{long, state.LAN} {
			setProfile(w, w.Leader(), profile)
			w.Sleep(time.Second)
		}
		w.Sleep(long.Lease + 3*time.Second)
		for _, h := range w.Hosts() {
			h.PowerOff()
			h.Start()
		}
		w.HeldWithin(8 * time.Second)
	})
}
