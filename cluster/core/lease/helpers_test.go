package lease

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// ips parses a list of host numbers, such as "1 2", into addresses in 10.0.0.0/24.
func ips(numbers string) []netip.Addr {
	var list []netip.Addr
	for n := range strings.FieldsSeq(numbers) {
		list = append(list, netip.MustParseAddr("10.0.0."+n))
	}
	return list
}

func ip(number string) netip.Addr { return ips(number)[0] }

// numbersOf is the inverse of ips. It sorts the result.
func numbersOf(list []netip.Addr) string {
	var numbers []string
	for _, ip := range list {
		numbers = append(numbers, strings.TrimPrefix(ip.String(), "10.0.0."))
	}
	slices.Sort(numbers)
	return strings.Join(numbers, " ")
}

func newGate(clock platform.Clock, kernel platform.Fence, alarm platform.Alarm) *Gate {
	return NewGate(FenceOptions{Kernel: kernel, Alarm: alarm, Clock: clock, Log: clustertest.Quiet(), Observer: NoObserver{}})
}

// fakeClock advances only when the test says so.
type fakeClock struct {
	now   uptime.Instant
	slept time.Duration
}

func newFakeClock() *fakeClock { return &fakeClock{now: uptime.Instant(time.Hour)} }

func (c *fakeClock) Now() uptime.Instant                     { return c.now }
func (c *fakeClock) Suspended() time.Duration                { return c.slept }
func (c *fakeClock) NewTimer() (platform.Timer, error)       { return fakeTimer{}, nil }
func (c *fakeClock) NewResumeTimer() (platform.Timer, error) { return fakeTimer{}, nil }
func (c *fakeClock) in(d time.Duration) uptime.Instant       { return c.now.Add(d) }
func (c *fakeClock) advance(d time.Duration)                 { c.now = c.in(d) }

// fakeTimer never fires. Tests call Manager.tick themselves.
type fakeTimer struct{ err error }

func (t fakeTimer) Set(int64) error { return t.err }
func (fakeTimer) Wait(func())       {}
func (fakeTimer) Close() error      { return nil }

// fakeAlarm remembers its deadline.
type fakeAlarm struct{ by uptime.Instant }

func (a *fakeAlarm) Set(by int64) error {
	a.by = uptime.Instant(by)
	return nil
}

// fakeFence is the kernel's packet filter. It fails the test if it is used against its contract.
type fakeFence struct {
	platform.Fence // methods that no test calls

	t         testing.TB
	clock     *fakeClock
	held      map[netip.Addr]bool
	guarded   []netip.Addr
	unguarded map[netip.Addr]bool // left out by Restore
	deadline  uptime.Instant      // 0 if the fence is shut
	err       error               // returned by every operation
	removed   bool
	// beforeTransaction, if set, runs at the start of Open, Pass and Block, as if they waited for the nftables lock.
	beforeTransaction func()
}

func newFakeFence(t testing.TB, clock *fakeClock) *fakeFence {
	return &fakeFence{t: t, clock: clock, held: map[netip.Addr]bool{}, unguarded: map[netip.Addr]bool{}}
}

func (f *fakeFence) isOpen() bool { return f.clock.now.Before(f.deadline) }

// passes returns the addresses that pass right now, in the format of ips.
func (f *fakeFence) passes() string {
	passing := slices.Collect(maps.Keys(f.unguarded))
	if f.isOpen() {
		passing = append(passing, f.Passing()...)
	}
	return numbersOf(passing)
}

// transact applies a change of the ruleset, unless the fence is set to fail.
func (f *fakeFence) transact(change func()) error {
	if wait := f.beforeTransaction; wait != nil {
		f.beforeTransaction = nil
		wait()
	}
	if f.err == nil {
		change()
	}
	return f.err
}

func (f *fakeFence) Open(deadline int64) error {
	return f.transact(func() {
		if len(f.held) > 0 {
			f.t.Errorf("the fence was opened while it held %v", f.Passing())
		}
		f.deadline = uptime.Instant(deadline)
	})
}

func (f *fakeFence) Pass(ips []netip.Addr) error {
	return f.transact(func() {
		for _, ip := range ips {
			f.held[ip] = true
			delete(f.unguarded, ip)
		}
	})
}

func (f *fakeFence) Block(ips []netip.Addr) error {
	return f.transact(func() {
		for _, ip := range ips {
			delete(f.held, ip)
			delete(f.unguarded, ip)
		}
	})
}

func (f *fakeFence) Restore(serving []netip.Addr) error {
	return f.transact(func() {
		f.reset()
		for _, ip := range serving {
			f.unguarded[ip] = true
		}
	})
}

// reset shuts the fence and empties it, as a new process does.
func (f *fakeFence) reset() {
	f.deadline = 0
	clear(f.held)
	clear(f.unguarded)
}

func (f *fakeFence) Extend(deadline int64) error {
	switch {
	case f.err != nil:
		return f.err
	case !f.isOpen():
		return fence.ErrShut
	}
	f.deadline = uptime.Instant(deadline)
	return nil
}

func (f *fakeFence) Shut() error {
	f.deadline = 0
	return nil
}

func (f *fakeFence) Close() error {
	f.removed = true
	return f.Shut()
}

func (f *fakeFence) Passing() []netip.Addr { return slices.Collect(maps.Keys(f.held)) }
func (f *fakeFence) Guarded() []netip.Addr { return f.guarded }
func (f *fakeFence) Upgrade() error        { return nil }
func (f *fakeFence) Verify() error         { return f.err }
func (f *fakeFence) Detach()               {}

// fakeDisk is a Disk.
type fakeDisk struct {
	maxLease  time.Duration
	opened    uint64
	beforeSet func() error // if set, it runs first and may fail the write
	hangs     bool         // beforeSet blocks
}

func (d *fakeDisk) MaxLease() time.Duration { return d.maxLease }
func (d *fakeDisk) Opened() uint64          { return d.opened }

func (d *fakeDisk) SetMaxLease(lease time.Duration) error {
	if d.beforeSet != nil {
		if err := d.beforeSet(); err != nil {
			return err
		}
	}
	d.maxLease = lease
	return nil
}

// fakeStore is a platform.RuntimeStore.
type fakeStore struct {
	data    []byte
	err     error
	written int // bytes
}

func (s *fakeStore) Load() ([]byte, error) { return s.data, s.err }

func (s *fakeStore) Save(data []byte) error {
	if s.err == nil {
		s.data = data
		s.written += len(data)
	}
	return s.err
}
