package lease

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// testGate is a Gate with a fake kernel.
type testGate struct {
	*Gate
	*Fence
	scripts                   *scriptHolds
	t                         testing.TB
	clock                     *fakeClock
	kernel                    *fakeFence
	scriptAlarm, addressAlarm *fakeAlarm
}

func newTestGate(t testing.TB) *testGate {
	clock := newFakeClock()
	kernel := newFakeFence(t, clock)
	g := &testGate{t: t, clock: clock, kernel: kernel, scriptAlarm: &fakeAlarm{}, addressAlarm: &fakeAlarm{}}
	g.start(kernel)
	return g
}

// start creates the Gate, as a new process does.
func (g *testGate) start(kernel platform.Fence) {
	g.Gate = newGate(g.clock, kernel, g.addressAlarm)
	g.Fence = g.Gate.Fence
	g.scripts = newScriptHolds(g.Gate, g.scriptAlarm, clustertest.Quiet())
}

func (g *testGate) isFenced(ip netip.Addr) bool { return (&Lease{gate: g.Gate}).isFenced(ip) }

// newOpenGate returns a Gate that passes the given addresses.
func newOpenGate(t testing.TB, numbers string) *testGate {
	g := newTestGate(t)
	g.grant(numbers)
	g.pass(numbers, numbers, numbers)
	return g
}

// grant grants addresses for one lease.
func (g *testGate) grant(numbers string) {
	g.scripts.setDeadline(g.clock.in(lease))
	g.SetDeadline(g.clock.in(lease))
	var acquired []promise.Acquire
	for _, ip := range ips(numbers) {
		acquired = append(acquired, promise.Acquire{Address: ip})
	}
	g.Grant(acquired)
}

// pass calls Pass, and checks its result and what the kernel passes afterwards.
func (g *testGate) pass(want, wantAdded, wantPassing string) {
	g.t.Helper()
	added, ok := g.Pass(ips(want))
	clustertest.Diff(g.t, "ok", true, ok)
	clustertest.Diff(g.t, "added", wantAdded, numbersOf(added))
	clustertest.Diff(g.t, "passing", wantPassing, g.kernel.passes())
}

func TestAddressPassesWhileGrantedAndWanted(t *testing.T) {
	g := newTestGate(t)
	g.grant("1 2")
	clustertest.Diff(t, "passing before anything is wanted", "", g.kernel.passes())
	g.pass("1", "1", "1")
	clustertest.Diff(t, "serves 1", true, g.Serves(ip("1")))
	clustertest.Diff(t, "serves 2", false, g.Serves(ip("2")))
	clustertest.Diff(t, "permits 2", true, g.Permits(ip("2"), false))
	g.pass("1 2 3", "2", "1 2")
	clustertest.Diff(t, "permits 3", false, g.Permits(ip("3"), false))
	g.pass("2", "", "2")
	g.pass("", "", "")
}

// The caller of Pass may have decided before the address was revoked.
func TestLatePassIgnoresARevokedAddress(t *testing.T) {
	g := newOpenGate(t, "1 2")
	g.Revoke(ips("1"))
	clustertest.Diff(t, "dropped before the transaction", false, g.drops(ip("1")))
	g.pass("1 2", "", "2")
	clustertest.Diff(t, "dropped after it", true, g.drops(ip("1")))
	g.grant("1")
	g.pass("1 2", "1", "1 2")
}

func TestDeadlineDoesNotPassTheGrantOfARevokedAddress(t *testing.T) {
	g := newOpenGate(t, "1 2")
	first := g.kernel.deadline
	g.Revoke(ips("1"))
	g.SetDeadline(first.Add(2 * renew))
	clustertest.Diff(t, "deadline while 1 is in the set", first, g.kernel.deadline)

	g.extendRevoked(func(netip.Addr) uptime.Instant { return first.Add(renew) })
	g.SetDeadline(first.Add(3 * renew))
	clustertest.Diff(t, "deadline when the grant of 1 was renewed", first.Add(renew), g.kernel.deadline)

	g.blockRevoked()
	clustertest.Diff(t, "deadline when 1 is blocked", first.Add(3*renew), g.kernel.deadline)
}

func TestAddressRevokedWhileItIsBeingAdded(t *testing.T) {
	g := newOpenGate(t, "1")
	g.grant("2")
	g.kernel.beforeTransaction = func() {
		g.Revoke(ips("2"))
		clustertest.Diff(t, "safe to release", false, g.drops(ip("2")))
	}
	g.Pass(ips("1 2"))
	g.blockRevoked()
	clustertest.Diff(t, "passing", "1", g.kernel.passes())
}

func TestLeaseLostWhileTheFenceIsBeingOpened(t *testing.T) {
	g := newTestGate(t)
	g.grant("1")
	g.kernel.beforeTransaction = func() {
		g.Revoke(ips("1"))
		g.SetDeadline(0)
	}
	_, ok := g.Pass(ips("1"))
	clustertest.Diff(t, "ok", false, ok)
	clustertest.Diff(t, "open", false, g.kernel.isOpen())
}

func TestNothingPassesAfterTheDeadline(t *testing.T) {
	g := newOpenGate(t, "1")
	g.clock.advance(lease)
	clustertest.Diff(t, "passing", "", g.kernel.passes())
	clustertest.Diff(t, "permits", false, g.Permits(ip("1"), false))
	clustertest.Diff(t, "serves", false, g.Serves(ip("1")))
	g.SetDeadline(0)
	_, ok := g.Pass(ips("1"))
	clustertest.Diff(t, "ok", false, ok)
}

// The address counts as added again, so that the caller announces it.
func TestPassReopensAShutFence(t *testing.T) {
	for name, shut := range map[string]func(*testGate){
		"shut by the kernel": func(g *testGate) { g.kernel.deadline = 0 },
		"shut by the client": func(g *testGate) { g.SetDeadline(0) },
	} {
		t.Run(name, func(t *testing.T) {
			g := newOpenGate(t, "1")
			shut(g)
			changed := loop.Subscribe(&g.Changed)
			g.SetDeadline(g.clock.in(2 * lease))
			clustertest.Diff(t, "notified", true, loop.Woken(changed))
			g.pass("1", "1", "1")
		})
	}
}

func TestFailedExtension(t *testing.T) {
	for name, tt := range map[string]struct {
		err                   error
		deadline              time.Duration
		open, broken, removed bool
	}{
		"stalled":                  {err: fence.ErrStalled, deadline: time.Minute, open: true},
		"stalled while shortening": {err: fence.ErrStalled, deadline: renew},
		"gone":                     {err: fence.ErrGone, deadline: time.Minute, broken: true, removed: true},
		"refused":                  {err: errors.New("no buffer space"), deadline: time.Minute, broken: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := newOpenGate(t, "1")
			g.kernel.err = tt.err
			g.SetDeadline(g.clock.in(tt.deadline))
			clustertest.Diff(t, "open", tt.open, g.Status().IsOpen)
			clustertest.Diff(t, "broken", tt.broken, g.Status().IsBroken)
			clustertest.Diff(t, "removed", tt.removed, g.Status().RemovedAt != 0)
		})
	}
}

func TestBrokenFenceDropsNothingUntilRestored(t *testing.T) {
	g := newOpenGate(t, "1 2")
	g.kernel.err = errors.New("no buffer space")
	g.Revoke(ips("1"))
	g.blockRevoked()
	clustertest.Diff(t, "dropped", false, g.drops(ip("1")))

	g.kernel.err = nil
	_, ok := g.Pass(ips("2"))
	clustertest.Diff(t, "ok while broken", false, ok)
	clustertest.Check(t, g.Restore())
	clustertest.Diff(t, "passing after Restore", "2", g.kernel.passes())
	g.pass("1 2", "", "2")
}

// If the kernel refuses all changes, addresses keep passing until the fence expires. After that, the host must be able to
// release their grants without a transaction.
func TestUnrestorableFenceLeaksUntilItsDeadline(t *testing.T) {
	g := newOpenGate(t, "1 2")
	g.kernel.err = errors.New("too many open files")
	g.SetDeadline(g.clock.in(2 * lease)) // Extending the fence fails, but the kernel may have applied the deadline anyway.
	g.Revoke(ips("1"))
	leaksAfterRestore := func() bool {
		if g.Restore() == nil {
			t.Fatal("Restore succeeded")
		}
		return g.leaks(ip("1"))
	}
	g.clock.advance(lease)
	clustertest.Diff(t, "leaks before the deadline", true, leaksAfterRestore())
	g.clock.advance(lease)
	clustertest.Diff(t, "leaks after the deadline", false, leaksAfterRestore())

	g.kernel.err = nil
	clustertest.Check(t, g.Restore())
	g.SetDeadline(g.clock.in(lease))
	g.pass("1 2", "2", "2")
}

// duringRestore breaks the fence and restores it. It calls do before each of the transactions.
func (g *testGate) duringRestore(do func(transaction int)) {
	g.t.Helper()
	g.kernel.err = fence.ErrGone
	g.Verify()
	g.kernel.err = nil
	transaction := 0
	var next func()
	next = func() {
		g.kernel.beforeTransaction = next
		do(transaction)
		transaction++
	}
	g.kernel.beforeTransaction = next
	clustertest.Check(g.t, g.Restore())
	g.kernel.beforeTransaction = nil
}

func TestRestoreDoesNotInterruptAHolder(t *testing.T) {
	g := newOpenGate(t, "1 2")
	g.duringRestore(func(int) { clustertest.Diff(t, "passing", "1 2", g.kernel.passes()) })
	g.pass("1 2", "", "1 2")
	g.clock.advance(lease)
	clustertest.Diff(t, "passing after the lease", "", g.kernel.passes())
}

func TestLeaseLostDuringRestore(t *testing.T) {
	for lostAt := range 3 {
		g := newOpenGate(t, "1")
		g.duringRestore(func(transaction int) {
			if transaction == lostAt {
				g.Revoke(ips("1"))
				g.SetDeadline(0)
				clustertest.Diff(t, "safe to release", false, g.drops(ip("1")))
			}
		})
		clustertest.Diff(t, "passing", "", g.kernel.passes())
	}
}

// A firewall may flush the ruleset several times in a row.
func TestFenceRemovedDuringRestore(t *testing.T) {
	for removedAt := range 3 {
		g := newOpenGate(t, "1")
		g.duringRestore(func(transaction int) {
			if transaction == removedAt {
				g.kernel.err = fence.ErrGone
			}
		})
		clustertest.Diff(t, "broken", true, g.Status().IsBroken)
		g.duringRestore(func(int) { clustertest.Diff(t, "passing", "1", g.kernel.passes()) })
		g.pass("1", "", "1")
	}
}

// A prepare script runs before any address passes, so the alarms must not depend on an open fence. The fallback of
// one group does not prolong the scripts of another.
func TestAlarmsFollowTheLease(t *testing.T) {
	g := newTestGate(t)
	g.grant("1")
	g.AllowWithoutLease(ips("2"), g.clock.in(2*lease))
	clustertest.Diff(t, "alarm for scripts", g.clock.in(lease), g.scriptAlarm.by)
	clustertest.Diff(t, "alarm for addresses", g.clock.in(2*lease), g.addressAlarm.by)
}

// A script may finish while the voters still grant its revoked address, but no longer.
func TestScriptsEndWithTheirGrants(t *testing.T) {
	g := newTestGate(t)
	g.grant("1")
	clustertest.Diff(t, "a script begins without all grants", false, g.scripts.begin(ips("1 2")))
	clustertest.Diff(t, "a script begins with them", true, g.scripts.begin(ips("1")))
	g.Revoke(ips("1"))
	g.scripts.revoke(ips("1"))
	g.scripts.setDeadline(g.clock.in(3 * lease))

	g.scripts.shorten(func(netip.Addr) uptime.Instant { return g.clock.in(2 * lease) })
	clustertest.Diff(t, "alarm while the grant lasts", g.clock.in(lease), g.scriptAlarm.by)

	g.scripts.shorten(func(netip.Addr) uptime.Instant { return 0 })
	clustertest.Diff(t, "the alarm is still ahead after the grant was lost", false, g.scriptAlarm.by.After(g.clock.Now()))
}

func TestVerify(t *testing.T) {
	for err, wantBroken := range map[error]bool{nil: false, errors.New("timeout"): false, fence.ErrGone: true} {
		g := newTestGate(t)
		g.kernel.err = err
		g.Verify()
		if g.Status().IsBroken != wantBroken {
			t.Errorf("after %v: broken = %t, want %t", err, g.Status().IsBroken, wantBroken)
		}
	}
}

func TestOnlyListedAddressesPassWithoutALease(t *testing.T) {
	g := newOpenGate(t, "1 2")
	leaseEnd := g.kernel.deadline
	g.kernel.beforeTransaction = func() {
		clustertest.Diff(t, "deadline while 2 is in the set", leaseEnd, g.kernel.deadline)
	}
	g.AllowWithoutLease(ips("1"), g.clock.in(time.Minute))
	g.pass("1 2", "", "1")

	g.Revoke(ips("1 2"))
	g.SetDeadline(0)
	g.blockRevoked()
	clustertest.Diff(t, "the grant can be released", true, g.isFenced(ip("1")))
	g.clock.advance(2 * lease)
	clustertest.Diff(t, "passing after the lease", "1", g.kernel.passes())
	clustertest.Diff(t, "holds without a lease", true, g.HoldsWithoutLease())

	g.EndWithoutLease()
	clustertest.Diff(t, "passing afterwards", "", g.kernel.passes())
	clustertest.Diff(t, "permits afterwards", false, g.Permits(ip("1"), true))
}

func TestNoFenceNeverDrops(t *testing.T) {
	g := newTestGate(t)
	g.start(NoFence())
	g.grant("1")
	g.pass("1 2", "1", "")
	g.Revoke(ips("1"))
	g.blockRevoked()
	clustertest.Diff(t, "dropped", false, g.drops(ip("1")))
	clustertest.Diff(t, "serves", false, g.Serves(ip("1")))
}

func TestFenceIsKeptForARestart(t *testing.T) {
	g := newOpenGate(t, "1")
	clustertest.Check(t, g.close(leftAsItIs))
	clustertest.Diff(t, "passing between the processes", "1", g.kernel.passes())

	g.start(g.kernel)
	g.Adopt(ips("1"), g.clock.in(lease))
	clustertest.Diff(t, "the next process serves", true, g.Serves(ip("1")))
	g.pass("1", "", "1")

	g.Shut()
	clustertest.Diff(t, "passing after Shut", "", g.kernel.passes())
}
