package promise

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"vipd/cluster/uptime"
)

var (
	clusters  = flag.Int("clusters", 20, "the number of clusters for TestRandomFaults")
	until     = flag.String("until", "", "a pattern for the problem that ends TestRandomFaults; other problems end only their cluster")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first cluster")
)

var (
	short    = Timing{Renew: 50 * ms, Lease: 160 * ms, Margin: 10 * ms}
	shortest = Timing{Renew: 5 * ms, Lease: 22 * ms, Margin: 5 * ms}
	profiles = []Timing{fast, fast, short, shortest, wan}
)

// disturb injects a random fault into a random host.
func (w *cluster) disturb() {
	h := w.hosts[w.IntN(len(w.hosts))]
	o := w.hosts[w.IntN(len(w.hosts))]
	x := w.addresses[w.IntN(len(w.addresses))]
	switch w.IntN(16) {
	case 0, 1:
		h.hang(w.upTo(3 * w.timing.Lease))
	case 2, 3, 4:
		h.crash(w.upTo(3 * w.timing.Lease))
	case 5, 6:
		w.reach(h, false, o)
		w.after(w.upTo(6*w.timing.Lease), func() { w.reach(h, true, o) })
	case 7, 8:
		w.changeVoters(h)
	case 9, 10:
		w.assign(x, w.randomOrder(w.IntN(len(w.hosts))), 2*w.timing.Lease)
	case 11, 12:
		h.do(func() { h.stepClient(Want{Address: x, Rank: []int{None, Leave}[w.IntN(2)], Yield: w.IntN(2) == 0}) })
		h.later(w.upTo(w.timing.Lease), func() { h.claim(x) })
	case 13:
		w.restartHold(h)
	case 14:
		w.changeProfile()
	default:
		h.do(func() {
			h.stepClient(Tick{})
			h.suspend(w.IntN(4) == 0)
		})
	}
}

// crash kills a host's process, and sometimes the machine, and restarts it later.
func (h *host) crash(back time.Duration) {
	if !h.up || !h.w.faulty {
		return
	}
	if h.w.IntN(3) == 0 {
		h.exitForRestart()
	} else {
		h.kill()
	}
	reboot := h.w.IntN(8) == 0
	forget := h.w.IntN(4) == 0
	previous, epoch := h.client.id, h.epoch
	if h.w.IntN(4) == 0 {
		previous = 0
	}
	if reboot {
		clear(h.open)
	}
	h.w.after(back, func() {
		switch {
		case h.epoch != epoch: // it has been restarted already
		case reboot:
			h.w.note("%s: boots", h)
			h.boot()
		case forget:
			h.w.note("%s: starts without its voter state", h)
			h.saved = nil
			h.start(previous)
		default:
			h.w.note("%s: starts", h)
			h.start(previous)
		}
	})
}

// suspend suspends the machine for a moment, which the process notices.
func (h *host) suspend(suspended bool) {
	if suspended {
		h.w.note("%s: was suspended", h)
		h.stepClient(Suspended{})
		h.stepVoter(Suspended{})
	}
}

// restartHold simulates a restart-hold, which the operator may cancel.
func (w *cluster) restartHold(h *host) {
	w.note("%s: requests a longer lease", h)
	long := w.timing
	long.Lease *= time.Duration(2 + w.IntN(10))
	h.do(func() { h.stepClient(TimingChanged{long}) })
	h.later(w.upTo(w.timing.Lease), func() {
		if w.IntN(3) == 0 {
			h.stepClient(TimingChanged{w.timing})
		} else {
			h.crash(w.upTo(long.Lease))
		}
	})
}

func (w *cluster) changeProfile() {
	w.timing = profiles[w.IntN(len(profiles))]
	w.note("the lease becomes %v", w.timing.Lease)
	for _, h := range w.hosts {
		w.after(w.upTo(2*w.timing.Lease), func() { h.setTiming(w.timing) })
	}
}

// repair ends all faults.
func (w *cluster) repair() {
	w.faulty = false
	clear(w.cut)
	for _, h := range w.hosts {
		if !h.up {
			h.start(h.client.id)
		}
		if h.hung {
			h.wake()
		}
		h.commit(w.voters)
	}
}

// blockedUntil returns when the last grant expires that belongs to a dead process or that a voter has forgotten. The
// result can still increase, because a dead process's request may be in flight.
func (w *cluster) blockedUntil() time.Duration {
	alive, last := map[LeaseID]bool{}, time.Duration(0)
	for _, h := range w.hosts {
		alive[h.client.id] = true
	}
	for _, h := range w.hosts {
		last = max(last, h.trueTime(h.voter.grantAfter))
		for id, s := range h.voter.sessions {
			if !alive[id] {
				last = max(last, h.trueTime(s.expiry))
			}
		}
	}
	return last
}

// trueTime returns the true time at which the host's clock will show t.
func (h *host) trueTime(t uptime.Instant) time.Duration {
	return h.w.now + time.Duration(float64(t-h.clock())/h.rate)
}

// No random sequence of faults causes split brain, and every address has a holder soon after the last fault.
func TestRandomFaults(t *testing.T) {
	isWanted := regexp.MustCompile(*until)
	steps, worst := 0, 0.0
	for seed := *firstSeed; seed < *firstSeed+uint64(*clusters); seed++ {
		r := rand.New(rand.NewPCG(seed, 2))
		hosts, addresses := 2+r.IntN(4), 1+r.IntN(3)
		if seed%50 == 0 {
			addresses = 2*PerDatagram + 1
		}
		w := newCluster(seed, profiles[r.IntN(len(profiles))], hosts, 1+r.IntN(hosts), addresses)
		w.hosts[0].unfenced = r.IntN(3) == 0
		if hosts > 2 && r.IntN(2) == 0 {
			w.addWitness()
		}
		for range 6 {
			w.faulty = true
			for range 40 {
				w.disturb()
				w.run(w.upTo(w.timing.Lease))
			}
			w.repair()
			free := w.now
			for w.held() < len(w.addresses) && w.problem == "" {
				w.run(w.timing.Renew / 20)
				free = max(free, w.blockedUntil())
				leases := float64(w.now-free) / float64(w.timing.Lease)
				worst = max(worst, leases)
				if leases > 4 {
					w.problem = fmt.Sprintf("only %d of %d addresses are held", w.held(), len(w.addresses))
				}
			}
			if w.problem == "" {
				continue
			}
			if isWanted.MatchString(w.problem) {
				w.fatal(t, seed, w.problem)
			}
			t.Errorf("seed %d: %s", seed, w.problem)
			break
		}
		steps += w.steps
	}
	t.Logf("%d clusters, %d steps; the longest downtime after the last fault was %.1f leases", *clusters, steps, worst)
}
