package hold

import (
	"errors"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/vip/fence"
)

func TestAddressPassesWhileItIsPromisedAndWanted(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1 2")
	clustertest.Diff(t, "what passes before it is wanted", "", s.kernel.passes())
	s.pass("1", "1", "1")
	clustertest.Diff(t, "1 is permitted and answered for", []bool{true, true}, []bool{s.Permits(ips("1")[0], false), s.Answers(ips("1")[0])})
	clustertest.Diff(t, "2 is only permitted", []bool{true, false}, []bool{s.Permits(ips("2")[0], false), s.Answers(ips("2")[0])})
	s.pass("1 2 3", "2", "1 2")
	clustertest.Diff(t, "3 was never promised", false, s.Permits(ips("3")[0], false))
	s.pass("2", "", "2")
	s.pass("", "", "")
}

// The reconciler may have decided before the address was given back.
func TestLatePassOfARevokedAddress(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1 2")
	s.pass("1 2", "1 2", "1 2")
	clustertest.Diff(t, "the kernel drops it", true, s.Revoke(ips("1")))
	clustertest.Diff(t, "what passes at once", "2", s.kernel.passes())
	s.pass("1 2", "", "2")
	s.promise("1")
	s.pass("1 2", "1", "1 2")
}

func TestFenceShutsWithTheFirstPromise(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1")
	s.pass("1", "1", "1")
	s.clock.now = s.clock.in(time.Second)
	clustertest.Diff(t, "what passes when that is over", "", s.kernel.passes())
	clustertest.Diff(t, "permitted or answered for", false, s.Permits(ips("1")[0], false) || s.Answers(ips("1")[0]))
	s.SetUntil(0)
	if fresh, ok := s.Pass(ips("1")); ok || len(fresh) > 0 {
		t.Errorf("something passes without a promise that runs: %v, %t", fresh, ok)
	}
}

// What passed before passes again only when the reconciler asks for it. It announces the address then.
func TestReopensAfterTheKernelShut(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1")
	s.pass("1", "1", "1")
	s.kernel.until = 0
	woken := loop.Subscribe(&s.Changed)
	s.SetUntil(s.clock.in(2 * time.Second))
	clustertest.Diff(t, "the kernel's fence is open", true, s.kernel.isOpen())
	clustertest.Diff(t, "what passes before the reconciler's next step", "", s.kernel.passes())
	clustertest.Diff(t, "the reconciler is woken", 1, len(woken))
	s.pass("1", "1", "1")

	s.SetUntil(0)
	clustertest.Diff(t, "what passes without any promise", "", s.kernel.passes())
	s.SetUntil(s.clock.in(time.Second))
	s.pass("1", "1", "1")
}

// slowToOpen is a kernel that the caller is held up at.
type slowToOpen struct{ machine.Fence }

func (slowToOpen) Open(int64) error { return fence.ErrStalled }

// If the fence does not open again at once, nothing passes any more. Only the reconciler knows what should, and tries until it does.
func TestFailedReopeningWakesTheReconciler(t *testing.T) {
	for name, shut := range map[string]func(*fenceScene){
		"the kernel has shut it": func(s *fenceScene) { s.kernel.until = 0 },
		"the promises had ended": func(s *fenceScene) { s.SetUntil(0) },
	} {
		s := newFenceScene(t)
		s.promise("1")
		s.pass("1", "1", "1")
		shut(s)
		woken := loop.Subscribe(&s.Changed)
		s.Kernel = slowToOpen{s.kernel}
		s.SetUntil(s.clock.in(2 * time.Second))
		clustertest.Diff(t, "the reconciler is woken when "+name, 1, len(woken))
		s.Kernel = s.kernel
		s.pass("1", "1", "1")
	}
}

func TestKernelThatDoesNotExtendTheFence(t *testing.T) {
	for _, c := range []struct {
		err                   error
		open, broken, removed bool
	}{
		{fence.ErrStalled, true, false, false},
		{fence.ErrGone, false, true, true},
		{errors.New("no buffer space"), false, true, false},
	} {
		s := newFenceScene(t)
		s.promise("1")
		s.pass("1", "1", "1")
		s.kernel.refuses = c.err
		s.SetUntil(s.clock.in(time.Minute))
		clustertest.Diff(t, c.err.Error()+": open, broken, removed", []bool{c.open, c.broken, c.removed},
			[]bool{s.IsOpen(), s.Broken(), s.RemovedWithin(time.Hour)})
	}
}

// Nothing silences an address then but its removal from the host.
func TestBrokenFence(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1 2")
	s.pass("1 2", "1 2", "1 2")
	s.kernel.refuses = errors.New("no buffer space")
	clustertest.Diff(t, "the kernel drops it", false, s.Revoke(ips("1")))
	s.kernel.refuses = nil
	clustertest.Diff(t, "it does while the fence is broken", false, s.Revoke(ips("1")))
	if _, ok := s.Pass(ips("2")); ok {
		t.Error("something passes a broken fence")
	}
	clustertest.Check(t, s.Restore())
	clustertest.Diff(t, "what passes a new one", "", s.kernel.passes())
	s.pass("1 2", "2", "2")
}

func TestVerifyFindsThatTheFenceIsGone(t *testing.T) {
	for err, broken := range map[error]bool{nil: false, errors.New("timeout"): false, fence.ErrGone: true} {
		s := newFenceScene(t)
		s.kernel.refuses = err
		s.Verify()
		clustertest.Diff(t, "broken", broken, s.Broken())
	}
}

func TestFenceWithoutLease(t *testing.T) {
	s := newFenceScene(t)
	s.AllowWithoutLease(s.clock.in(time.Minute))
	s.pass("1", "1", "1")
	one := ips("1")[0]
	clustertest.Diff(t, "permitted by promises, and without", []bool{false, true}, []bool{s.Permits(one, false), s.Permits(one, true)})
	clustertest.Diff(t, "held until", s.clock.in(time.Minute), s.HeldUntil())
	s.EndWithoutLease()
	clustertest.Diff(t, "what passes afterwards", "", s.kernel.passes())
	clustertest.Diff(t, "permitted afterwards", false, s.HoldsWithoutLease() || s.Permits(one, true))
}

// Only the daemon keeps to the promises, so a revoked address is given back when it is off the host.
func TestNoFence(t *testing.T) {
	s := newFenceScene(t)
	s.Fence = NewFence(s.clock, NoFence(), clustertest.Quiet())
	s.promise("1")
	fresh, ok := s.Pass(ips("1 2"))
	clustertest.Diff(t, "passes", "1 true", text(fresh)+map[bool]string{true: " true"}[ok])
	clustertest.Diff(t, "something drops the packets of 1", false, s.Revoke(ips("1")))
	clustertest.Diff(t, "1 is permitted or answered for", false, s.Permits(ips("1")[0], false) || s.Answers(ips("1")[0]))
}

func TestFenceIsKeptForRestart(t *testing.T) {
	s := newFenceScene(t)
	s.promise("1")
	s.pass("1", "1", "1")
	s.KeepForRestart()
	clustertest.Check(t, s.Close(false))
	clustertest.Diff(t, "what passes for the next process", "1", s.kernel.passes())

	next := NewFence(s.clock, s.kernel, clustertest.Quiet())
	next.Adopt(ips("1"), s.clock.in(time.Second))
	clustertest.Diff(t, "the next process answers for it", true, next.Answers(ips("1")[0]))
	s.Fence = next
	s.pass("1", "", "1")
	s.KeepForRestart()
	s.CancelKeep()
	clustertest.Diff(t, "what passes when the restart is cancelled", "", s.kernel.passes())
}
