package world

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
)

// playTime is the shortest duration of a schedule in virtual time.
const playTime = time.Second

// perCluster is the number of schedules per cluster. Starting and stopping a cluster costs as much as one schedule.
const perCluster = 8

// Chance plays schedules of random faults. The first has the setup's seed, and each one after it the next.
func (w *World) PlayRandomSchedules() {
	o := &operator{world: w, version: formedPriority, ackVersion: formedPriority, out: map[*Host]bool{}, undo: map[string]func(*Host) bool{}}
	for i := range perCluster {
		w.begin(i)
		w.schedule(o)
	}
}

// begin prepares for the next schedule. If that fails, only its own events are printed.
func (w *World) begin(before int) {
	w.mu.Lock()
	if before > 0 {
		w.setup.Seed++
	}
	w.faults, w.holderFaults = 0, 0
	w.syscallLatency = time.Duration(w.setup.Seed%3) * 300 * time.Microsecond
	w.mu.Unlock()
	w.journal.clear()
	w.note("schedule %d begins; -world.seed=%d plays it again, with what the cluster went through before", w.setup.Seed, w.setup.Seed-uint64(before))
	for _, ip := range w.addresses() {
		if h := w.holder(ip); h != nil {
			w.note("%s serves %s", h.Name, ip)
		}
	}
}

// schedule causes random faults, determined by the seed. Each host, the network and an operator have their own sequence,
// so several faults happen at once. There are at least three, and one of them affects a holder. At the end, all are
// repaired. Then every group must have a holder, and every acknowledged command must be in effect.
//
// The same seed may lead to a different result, because Go determines the order of goroutines.
func (w *World) schedule(o *operator) {
	var courses sync.WaitGroup
	playing, end := context.WithCancel(context.Background())
	course := func(number int, step func(*rand.Rand)) {
		r := rand.New(rand.NewPCG(w.setup.Seed, uint64(number)))
		courses.Go(func() {
			w.attempt(func() {
				for loop.Sleep(playing, time.Duration(r.ExpFloat64()*float64(2*time.Second))) {
					step(r)
				}
			})
		})
	}
	if last := w.hosts[len(w.hosts)-1]; w.setup.Witness {
		line := time.Duration(w.setup.Seed%4) * 15 * time.Millisecond
		w.Delay(w.Hosts(last), []*Host{last}, line)
		w.Delay([]*Host{last}, w.Hosts(last), line)
	}
	for i, h := range w.hosts {
		course(10+i, h.injectHostFault)
	}
	course(2, w.injectNetworkFault)
	course(3, w.injectNetworkFault)
	course(4, o.command)
	for time.Sleep(playTime); !w.isEnough(); time.Sleep(100 * time.Millisecond) {
	}
	end()
	courses.Wait()
	if len(w.failures) > 0 {
		panic(failed{})
	}
	w.repairNetwork()
	o.finish()
	w.Settle()
	o.check()
	w.SameState()
}

// isEnough reports whether the schedule had three faults, one of which affected a holder, or has failed.
func (w *World) isEnough() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults >= 3 && w.holderFaults > 0 || len(w.failures) > 0
}

// span returns a random duration: usually short, sometimes seconds.
func randomDuration(r *rand.Rand) time.Duration {
	return time.Duration(r.ExpFloat64() * float64([]time.Duration{20, 200, 1000}[r.IntN(3)]) * float64(time.Millisecond))
}

// injectHostFault causes one fault of a host or its daemon.
func (h *Host) injectHostFault(r *rand.Rand) {
	w, lasts := h.world, randomDuration(r)
	w.countFault(h)
	switch r.IntN(11) {
	case 0:
		h.Kill()
		time.Sleep(lasts)
		h.Start()
	case 1:
		h.PowerOff()
		time.Sleep(lasts)
		h.Start()
	case 2:
		h.Stop()
		time.Sleep(lasts)
		h.Start()
	case 3, 4:
		h.Halt()
		time.Sleep(lasts)
		h.Continue()
	case 5:
		h.Pause()
		time.Sleep(lasts)
		h.Resume()
	case 6:
		// The hardware's clocks of two hosts differ by up to 1 %.
		h.SetClockRates(1+(r.Float64()-0.5)/100, 1+(r.Float64()-0.5)/4)
	case 7:
		h.SlowDisk(lasts / 10)
	case 8:
		h.FullDisk(true)
		time.Sleep(lasts)
		h.FullDisk(false)
		h.Start()
	case 9:
		holds := time.Second + time.Duration(r.Int64N(int64(4*time.Second)))
		w.leaseOf(holds)
		h.try("restart-hold", func(ctx context.Context, node api.Daemon) error {
			_, err := api.Call(ctx, node, api.RestartHoldRequest{Duration: holds})
			return err
		})
		if r.IntN(2) == 0 {
			return // the operator does not restart after all
		}
		h.Stop()
		time.Sleep(lasts)
		h.Start()
	case 10:
		// Rolling back several disks could lose committed entries, and a rollback after a removal needs an operator.
		if h != w.hosts[w.setup.Seed/perCluster%uint64(len(w.hosts))] || w.isSomebodyOut() {
			return
		}
		if h.backup.files == nil {
			h.backup = Snapshot{h.disk.image()}
			return
		}
		h.RollBack(h.backup)
	}
}

// injectNetworkFault causes one fault of the network.
func (w *World) injectNetworkFault(r *rand.Rand) {
	h := w.hosts[r.IntN(len(w.hosts))]
	others := w.Hosts(h)
	other := others[r.IntN(len(others))]
	w.countFault(h)
	var mend func()
	switch r.IntN(6) {
	case 0:
		mend = w.Isolate(h)
	case 1:
		mend = w.CutPath(h, other)
	case 2:
		mend = w.CutDirection([]*Host{h}, []*Host{other})
	case 3:
		mend = w.CutDirection(others, []*Host{h})
	case 4:
		mend = w.CutDirection([]*Host{h}, others)
	case 5:
		mend = w.Degrade(LinkQuality{Loss: r.Float64() / 3, Duplication: r.Float64() / 4, Delay: time.Duration(1 + r.Int64N(int64(100*time.Millisecond)))})
	}
	time.Sleep(randomDuration(r))
	mend()
}
