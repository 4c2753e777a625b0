package world

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
)

const (
	// schedulesPerCluster is how many schedules run on one cluster. Starting and stopping a cluster costs as much CPU time
	// as a schedule.
	schedulesPerCluster = 4
	// faultsPerSchedule is the least number of faults in a schedule.
	faultsPerSchedule = 25
)

// playRandomSchedules plays schedules of random faults. With checks, the groups have health checks, hooks and probes of
// the service network, and all of these fail too. The result is the number of schedules that were played. The cluster is
// abandoned early if the rollback of a disk has damaged it beyond what vipd promises to repair.
func (w *World) playRandomSchedules(count int, checks bool) (played int) {
	w.judgeOnlySafety()
	o := newOperator(w, checks)
	if checks {
		w.installRandomHooks()
		w.Within(settleTimeout, "the checks are applied", func() bool { return o.apply(w.hosts[0]) })
	}
	for i := range count {
		seed := w.setup.Seed*schedulesPerCluster + uint64(i)
		w.beginSchedule(seed)
		w.injectRandomFaults(seed, o)
		w.repairNetwork()
		if !w.recoverFromSchedule(o) {
			return i + 1
		}
	}
	return count
}

func (w *World) beginSchedule(seed uint64) {
	w.mu.Lock()
	w.faults = 0
	w.holderFaults = 0
	w.syscallLatency = time.Duration(seed%3) * 300 * time.Microsecond
	w.mu.Unlock()
	w.isRandomHookRepaired.Store(false)
	w.note("schedule %d begins", seed)
}

// randomHook is the path of a prepare or release script that takes a random time and sometimes fails.
const randomHook = "/random-hook"

func (w *World) installRandomHooks() {
	w.Install(randomHook, func(ctx context.Context, _ *Host) error {
		if !loop.Sleep(ctx, rand.N(1500*time.Millisecond)) {
			return ctx.Err()
		}
		if rand.N(10) == 0 && !w.isRandomHookRepaired.Load() {
			return errors.New("bad luck")
		}
		return nil
	})
}

// injectRandomFaults plays one schedule. Each host, the network and an operator have a sequence of their own, so faults
// overlap. At least one affects a holder.
func (w *World) injectRandomFaults(seed uint64, o *operator) {
	if witness := w.hosts[len(w.hosts)-1]; w.setup.Witness {
		latency := time.Duration(seed/2%4) * 15 * time.Millisecond
		w.Delay(w.Hosts(witness), []*Host{witness}, latency)
		w.Delay([]*Host{witness}, w.Hosts(witness), latency)
	}

	// Dense faults overlap most. Sparse ones leave a healthy quorum for most of the time, so that more commands succeed.
	meanInterval := 2 * time.Second
	if seed%2 == 1 {
		meanInterval = time.Duration(2*len(w.hosts)+6) * time.Second
	}

	var sequences sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	repeat := func(stream int, step func(*rand.Rand)) {
		random := rand.New(rand.NewPCG(seed, uint64(stream)))
		sequences.Go(func() {
			w.attempt(func() {
				for loop.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(meanInterval))) {
					step(random)
				}
			})
		})
	}
	for i, h := range w.hosts {
		repeat(10+i, func(random *rand.Rand) { h.injectHostFault(random, o) })
	}
	repeat(2, w.injectNetworkFault)
	repeat(3, w.injectNetworkFault)
	repeat(4, o.command)
	if o.checks {
		repeat(5, w.injectServiceFault)
	}
	time.Sleep(time.Second)
	for !w.hasEnoughFaults() {
		time.Sleep(100 * time.Millisecond)
	}
	cancel()
	sequences.Wait()
	if w.hasFailed() {
		panic(failed{})
	}
}

// recoverFromSchedule repairs the hosts and their hook. Every group must then get a holder, and every acknowledged command
// must be in effect. It returns false if a rollback has lost such a command or a change of the voters, in the way that
// storage/README.md describes.
func (w *World) recoverFromSchedule(o *operator) bool {
	w.isRandomHookRepaired.Store(true)
	o.finish()
	w.Settle()
	if !o.check() {
		return false
	}
	w.SameState()
	w.checkGuards()
	w.awaitSavedGuards()
	return !w.isVoterChangeLost()
}

// checkGuards fails the scenario unless every host's fence guards every address. NAT would serve the others.
func (w *World) checkGuards() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.fullNodes() {
		for _, ip := range w.addresses() {
			if h.fence == nil {
				w.fail("%s has no fence", h.Name)
			} else if _, isGuarded := h.fence.guarded[ip]; !isGuarded {
				w.fail("the fence of %s does not guard %s", h.Name, ip)
			}
		}
	}
}

// countFault counts a fault that is about to affect a host.
func (w *World) countFault(h *Host) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults++
	if slices.Contains(w.eachAddress(h.serves), true) {
		w.holderFaults++
	}
}

// hasEnoughFaults reports whether the schedule may end.
func (w *World) hasEnoughFaults() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	// An adversary or a lost change of the voters may prevent every lease.
	staysDown := w.faults >= 10*faultsPerSchedule
	return (w.faults >= faultsPerSchedule && w.holderFaults > 0) || staysDown || len(w.failures) > 0
}

func (w *World) hasFailed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.failures) > 0
}

// randomDuration returns the duration of a fault: often a moment, and sometimes several leases.
func randomDuration(random *rand.Rand) time.Duration {
	means := []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second, 2 * time.Second}
	return time.Duration(random.ExpFloat64() * float64(means[random.IntN(len(means))]))
}

// injectHostFault injects one fault of a host or its daemon, and repairs it later. A wrong clock rate and a slow disk
// last until the end of the schedule.
func (h *Host) injectHostFault(random *rand.Rand, o *operator) {
	w := h.world
	duration := randomDuration(random)
	const rollbackKind = 11
	kind := random.IntN(13)
	if kind == rollbackKind && !h.mayRollBack(o) {
		h.backUp()
		return
	}
	w.countFault(h)
	repair := h.Start
	switch kind {
	case 0:
		h.Kill()
	case 1:
		h.PowerOff()
	case 2:
		h.Stop()
	case 3, 4:
		h.Halt()
		repair = h.Continue
	case 5:
		h.Pause()
		repair = h.Resume
	case 6:
		repair = h.Suspend()
	case 7:
		// The hardware clocks of two hosts differ by up to 1 %.
		h.SetClockRates(1+(random.Float64()-0.5)/100, 1+(random.Float64()-0.5)/4)
		return
	case 8:
		h.SlowDisk(min(duration/10, 300*time.Millisecond))
		return
	case 9:
		h.FullDisk(true)
		repair = func() {
			h.FullDisk(false)
			h.Start()
		}
	case 10:
		hold := time.Second + time.Duration(random.Int64N(int64(4*time.Second)))
		w.allowLease(hold)
		try(h, api.RestartHoldRequest{Duration: hold})
		if random.IntN(2) == 0 {
			return // the operator does not restart after all
		}
		h.Stop()
	case rollbackKind:
		h.RollBack(h.backup)
		return
	case 12:
		h.ReloadFirewall(duration / 4)
		return
	}
	time.Sleep(duration)
	repair()
}

// rollbackVictim returns the only host whose disk a random schedule rolls back. Rolling back several disks could lose
// committed entries.
func (w *World) rollbackVictim() *Host { return w.hosts[w.setup.Seed/16%uint64(len(w.hosts))] }

// backUp takes a backup of the victim's disk, unless there is one. It does nothing on other hosts.
func (h *Host) backUp() {
	if h == h.world.rollbackVictim() && h.backup.files == nil {
		h.backup = Snapshot{h.disk.image()}
	}
}

// mayRollBack reports whether the host has a backup, and would rejoin from it. After a removal, that needs an operator.
func (h *Host) mayRollBack(o *operator) bool {
	return h.backup.files != nil && !o.hasRemovedANode.Load()
}

// injectNetworkFault injects one fault of the cluster's network, and repairs it later.
func (w *World) injectNetworkFault(random *rand.Rand) {
	h := w.hosts[random.IntN(len(w.hosts))]
	others := w.Hosts(h)
	other := others[random.IntN(len(others))]
	w.countFault(h)
	var repair func()
	switch random.IntN(8) {
	case 0:
		repair = w.Isolate(h)
	case 1:
		repair = w.CutPath(h, other)
	case 2:
		repair = w.CutDirection([]*Host{h}, []*Host{other})
	case 3:
		repair = w.CutDirection(others, []*Host{h})
	case 4:
		repair = w.CutDirection([]*Host{h}, others)
	case 5:
		repair = w.Degrade(LinkQuality{
			Loss:        random.Float64() / 3,
			Duplication: random.Float64() / 4,
			Delay:       time.Duration(1 + random.Int64N(int64(100*time.Millisecond))),
		})
	case 6:
		repair = w.BlockTCP(h)
	case 7:
		repair = w.BlockUDP(h)
	}
	time.Sleep(randomDuration(random))
	repair()
}

// injectServiceFault fails the service or the switch port of a host, and repairs it later.
func (w *World) injectServiceFault(random *rand.Rand) {
	hosts := w.fullNodes()
	h := hosts[random.IntN(len(hosts))]
	if random.IntN(2) == 0 {
		defer w.Unplug(h)()
	} else {
		h.SetService(false)
		defer h.SetService(true)
	}
	time.Sleep(2 * randomDuration(random))
}
