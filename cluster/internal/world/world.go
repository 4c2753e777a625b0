package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/core"
	"vipd/cluster/core/membership"
	"vipd/cluster/loop"
)

// World is a set of simulated hosts in a network.
type World struct {
	setup      Setup
	began      time.Time
	journal    *journal
	background sync.WaitGroup // goroutines that must end before the world does
	quiescing  loop.Mutex
	scripts    sync.Map // from path to Script
	// isRandomHookRepaired keeps randomHook from failing while the cluster recovers from a random schedule.
	isRandomHookRepaired atomic.Bool

	mu          sync.Mutex // guards the network, the kernels and the following fields; held only briefly
	network     *network
	hosts       []*Host
	connections []*Connection
	failures    []string
	lastEvents  string  // the end of the journal at the first failure
	finalDisks  []image // valid when the world has ended
	over        bool    // no daemon may be started any more

	vips    []netip.Addr // those of the setup
	orders  *orders
	clients []*client
	primary *Host // has the role that the page /primary tests
	log     logHistory

	expected    []row                                // what a scenario's outages may cost; nil if only safety is judged
	hijacked    chan struct{}                        // is closed by Hijack
	attack      func(context.Context, core.Services) // replaces the control tier once hijacked is closed
	hijackEnded atomic.Bool

	maxLease       time.Duration // the longest lease that a node may have
	syscallLatency time.Duration // the maximum duration of a daemon's system call
	faults         int           // the number of faults in the current random schedule
	holderFaults   int           // how many of them affected a holder

	// bootstrap returns the `cluster` section of every host's node file. It is nil if there is no such section.
	bootstrap func(context.Context) (membership.BootstrapConfig, error)
	// onSyncData, if set, observes each fdatasync with the file's name and content.
	onSyncData func(d *disk, name string, content []byte)
}

// failed is the panic value that ends a scenario.
type failed struct{}

// reportedLines is how much of the journal a failure prints.
const reportedLines = 150

// report fails the test if the scenario has failed, and prints the end of the journal and the command that repeats the
// run. WORLD_LOG=1 prints the whole journal in any case, and WORLD_LOG=debug adds the nodes' debug messages.
func (w *World) report(t *testing.T, replay string) {
	t.Helper()
	switch {
	case os.Getenv("WORLD_LOG") != "":
		t.Logf("journal of %+v, in virtual ms:\n%s\ntrace %08x", w.setup, w.journal, w.journal.checksum)
	case len(w.failures) > 0:
		t.Logf("journal of %+v before the failure, in virtual ms:\n%s", w.setup, w.lastEvents)
	}
	if len(w.failures) > 0 {
		t.Errorf("%s\nto repeat this run: %s", strings.Join(w.failures, "\n"), replay)
		if *searchTime > 0 { // The test's own output comes only when the search ends.
			fmt.Println("failed:", replay)
		}
	}
}

// run runs a scenario on a cluster that has just booted, and returns its world when everything has ended.
func run(t *testing.T, s Setup, scenario func(*World)) *World {
	t.Helper()
	images := formedDisks(t, s)
	return simulate(t, s, func(w *World) {
		time.Sleep(time.Minute) // the cluster was created within the previous minute
		for i, h := range w.hosts {
			h.disk.write(images[i])
			h.Start()
		}
		w.Settle()
		time.Sleep(2 * time.Second) // the last host may still get a group, and successors wait for one lease
		w.startClients()
		w.expect(failover)
		scenario(w)
		if w.expected == nil {
			return
		}
		if found := w.judgeEachOutage(w.expected); len(found) > 0 {
			w.Fail("%s", strings.Join(found, "\n"))
		}
	})
}

// attempt calls do, and returns normally if do ends the scenario with [World.Fail]. Any other panic becomes a failure,
// so that the journal and the seed are printed.
func (w *World) attempt(do func()) {
	defer func() {
		if r := recover(); r != nil && r != (failed{}) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.fail("panic: %v\n%s", r, debug.Stack())
		}
	}()
	do()
}

func newWorld(s Setup, root string) *World {
	w := &World{
		setup:    s,
		began:    time.Now(),
		hijacked: make(chan struct{}),
		maxLease: defaultMaxLease,
		orders:   newOrders(s),
	}
	w.journal = newJournal(w, root)
	w.network = newNetwork(w, s.Seed)
	for i := range s.Hosts {
		name := hostName(i)
		w.hosts = append(w.hosts, &Host{
			Name:          name,
			world:         w,
			ports:         healthyPorts(),
			ip:            netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}),
			on:            true,
			disk:          newDisk(w, filepath.Join(root, name)),
			links:         slices.DeleteFunc(slices.Clone(s.Links[:]), func(network string) bool { return network == "" }),
			timers:        map[*timer]bool{},
			watchers:      map[chan<- struct{}]bool{},
			fenceWatchers: map[chan<- struct{}]bool{},
			reloaded:      sync.NewCond(&w.mu),
			// Every clock starts at a different time, and none at zero.
			hardware:   driftingClock{rate: 1, at: int64(i+1) * int64(time.Hour), since: w.began},
			kernelTime: driftingClock{rate: 1, at: int64(i+1) * int64(time.Minute), since: w.began},
		})
		for _, network := range networks {
			w.network.hosts[w.hosts[i].addressOn(network)] = w.hosts[i]
		}
	}
	for _, g := range s.specification().Groups {
		w.vips = append(w.vips, g.IPs()...)
	}
	w.primary = w.hosts[0]
	w.installServiceScripts()
	return w
}

// end stops all daemons and waits for their goroutines. Virtual time stops when the function passed to synctest.Test
// returns, so no goroutine may still be waiting for a timer by then.
func (w *World) end() {
	w.attempt(func() {
		w.mu.Lock()
		w.over = true
		w.mu.Unlock()
		w.repairNetwork()
		for _, h := range w.hosts {
			h.SetClockRates(1, 1)
			h.requestStop()
		}
	})
	for range 2 { // killed processes may still connect
		w.mu.Lock()
		for _, s := range w.network.streams {
			s.forget()
		}
		w.mu.Unlock()
		w.background.Wait()
	}
	time.Sleep(time.Minute)
	for _, h := range w.hosts {
		w.finalDisks = append(w.finalDisks, h.disk.image())
	}
}

// after calls do with mu locked when d has passed.
func (w *World) after(d time.Duration, do func()) *time.Timer {
	return time.AfterFunc(d, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		do()
	})
}

// defaultMaxLease is slightly longer than the lease of the default profile.
const defaultMaxLease = time.Second + 40*time.Millisecond

// allowLease records that leases may last for d from now on. That is how long a paused holder may cause split brain.
func (w *World) allowLease(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.maxLease = max(w.maxLease, d+20*time.Millisecond)
}

// outlastLeases waits until no lease is longer than that of the default profile.
func (w *World) outlastLeases() {
	w.mu.Lock()
	longest := w.maxLease
	w.mu.Unlock()
	if longest > defaultMaxLease {
		time.Sleep(longest)
		w.mu.Lock()
		w.maxLease = defaultMaxLease
		w.mu.Unlock()
	}
}

// sleepUpTo sleeps for a random time below limit.
func (w *World) sleepUpTo(limit time.Duration) {
	if limit > 0 {
		time.Sleep(rand.N(limit))
	}
}

// note adds an event to the journal.
func (w *World) note(format string, args ...any) { w.journal.add(fmt.Sprintf(format, args...)) }

// fault applies a change that begins or ends a fault, and notes it in the journal.
func (w *World) fault(change func(), format string, args ...any) {
	w.note(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followCommits()
	w.observe()
	change()
	w.observe()
}

// Fail ends the scenario as failed.
func (w *World) Fail(format string, args ...any) {
	w.mu.Lock()
	w.fail(format, args...)
	w.mu.Unlock()
	panic(failed{})
}

// fail records a failure. The caller holds mu.
func (w *World) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.note("FAILED: %s", text)
	if len(w.failures) == 0 {
		w.lastEvents = w.journal.last(reportedLines)
	}
	w.failures = append(w.failures, text)
}

// addresses returns the groups' addresses in order.
func (w *World) addresses() []netip.Addr { return w.vips }

// hostName returns the name of the host with an index: a to z, and then n27, n28 and so on.
func hostName(i int) string {
	if i < 26 {
		return string(rune('a' + i))
	}
	return fmt.Sprintf("n%d", i+1)
}
