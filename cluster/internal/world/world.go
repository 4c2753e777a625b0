package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/membership"
	"vipd/cluster/state"
)

// World contains hosts in a network.
type World struct {
	setup      Setup
	began      time.Time
	journal    *journal
	background sync.WaitGroup
	scripts    sync.Map // from path to Script

	mu             sync.Mutex // guards the network, the kernels and the following fields; held only briefly
	network        *network
	hosts          []*Host
	failures       []string
	gaps           gaps
	over           bool          // nothing may be started any more
	lease          time.Duration // the longest possible lease
	syscallLatency time.Duration // maximum duration of a daemon's system call
	faults         int           // number of faults in this schedule
	holderFaults   int           // number of faults in it that affected a holder
	// bootstrap returns the bootstrap section of every host's node file. It is nil if there is none.
	bootstrap func(context.Context) (membership.BootstrapConfig, error)
	// wrote, if set, observes each fdatasync with the file's name and content.
	onSyncData func(d *disk, name string, content []byte)
}

// failed is the panic value that ends a scenario.
type failed struct{}

// report fails the test if there were failures, and prints the journal. With WORLD_LOG=1 it always prints the journal,
// with WORLD_LOG=debug including the nodes' debug messages.
func (w *World) report(t *testing.T) {
	t.Helper()
	if len(w.failures) > 0 || os.Getenv("WORLD_LOG") != "" {
		t.Logf("%+v: what happened, in virtual ms:\n%s", w.setup, w.journal)
	}
	if len(w.failures) > 0 {
		t.Errorf("%+v: %s", w.setup, strings.Join(w.failures, "\n"))
	}
}

// run runs a scenario and returns its world when everything has ended.
func run(t *testing.T, s Setup, scenario func(*World)) (w *World) {
	t.Helper()
	images := formedDisks(t, s)
	root := tempDir(t)
	defer os.RemoveAll(root)
	synctest.Test(t, func(*testing.T) {
		w = newWorld(s, root)
		defer w.end()
		w.attempt(func() {
			time.Sleep(time.Minute) // the cluster was created within the previous minute
			for i, h := range w.hosts {
				h.disk.write(images[i])
				h.Start()
			}
			w.Settle()
			time.Sleep(time.Second) // the last host may still get a group
			w.background.Go(w.watch)
			scenario(w)
		})
	})
	return w
}

// attempt runs a function that may end the scenario.
func (w *World) attempt(do func()) {
	defer func() {
		if r := recover(); r != nil && r != (failed{}) {
			panic(r)
		}
	}()
	do()
}

func newWorld(s Setup, root string) *World {
	w := &World{setup: s, began: time.Now(), lease: usualLease, gaps: gaps{lastServed: map[netip.Addr]time.Time{}, disturbed: map[route]time.Time{}}}
	w.journal = newJournal(w)
	w.network = newNetwork(w, s.Seed)
	for i := range s.Hosts {
		name := hostName(i)
		h := &Host{
			Name: name, world: w, ip: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), on: true, disk: newDisk(w, filepath.Join(root, name)),
			timers: map[*timer]bool{}, watchers: map[chan<- struct{}]bool{},
		}
		// The clocks of the hosts start at different times, none of them zero.
		h.hardware, h.kernelTime = driftingClock{1, int64(i+1) * int64(time.Hour), w.began}, driftingClock{1, int64(i+1) * int64(time.Minute), w.began}
		w.hosts = append(w.hosts, h)
	}
	return w
}

// end stops everything. Virtual time stops when the bubble's function returns, so nothing may wait for it then.
func (w *World) end() {
	w.attempt(func() {
		w.repairNetwork()
		w.mu.Lock()
		w.over = true
		w.mu.Unlock()
		for _, h := range w.hosts {
			h.SetClockRates(1, 1)
			h.requestStop()
		}
	})
	for range 2 { // killed processes may still connect
		w.mu.Lock()
		for s := range w.network.streams {
			s.forget()
		}
		w.mu.Unlock()
		w.background.Wait()
	}
	time.Sleep(time.Minute)
}

// after calls a function later, with mu locked.
func (w *World) after(d time.Duration, do func()) *time.Timer {
	return time.AfterFunc(d, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		do()
	})
}

// usualLease is slightly longer than the lease of the default profile.
const usualLease = time.Second + 40*time.Millisecond

// useProfile records that a profile may be in force from now on.
func (w *World) useProfile(p state.Profile) { w.leaseOf(p.Lease) }

// leaseOf records that leases may be this long from now on.
func (w *World) leaseOf(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lease = max(w.lease, d+20*time.Millisecond)
}

// outlastLeases waits until all leases have their usual length again.
func (w *World) outlastLeases() {
	w.mu.Lock()
	longest := w.lease
	w.mu.Unlock()
	if longest > usualLease {
		time.Sleep(longest)
		w.mu.Lock()
		w.lease = usualLease
		w.mu.Unlock()
	}
}

// take waits for a random time up to limit.
func (w *World) sleepUpTo(limit time.Duration) {
	if limit > 0 {
		time.Sleep(rand.N(limit))
	}
}

func (w *World) note(format string, args ...any) { w.journal.add(fmt.Sprintf(format, args...)) }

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
	w.failures = append(w.failures, text)
}

// addresses returns the groups' addresses in order.
func (w *World) addresses() []netip.Addr {
	var all []netip.Addr
	for i := range w.setup.Groups {
		all = append(all, addressOf(i))
	}
	return all
}

func addressOf(group int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 1, byte(group + 1)}) }

// formedPriority is the initial priority of the groups.
const formedPriority = 100

func groupsOf(s Setup) []state.Group {
	var groups []state.Group
	for i := range s.Groups {
		groups = append(groups, state.Group{
			Name: fmt.Sprintf("g%d", i+1), Interface: "eth0", Priority: formedPriority,
			Addresses: []state.Address{{Prefix: netip.PrefixFrom(addressOf(i), 24), Interface: "eth0"}},
		})
	}
	return groups
}

// hostName returns the name of the host with an index: a to z, and then n27, n28 and so on.
func hostName(i int) string {
	if i < 26 {
		return string(rune('a' + i))
	}
	return fmt.Sprintf("n%d", i+1)
}
