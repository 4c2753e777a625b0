package serving

import (
	"errors"
	"testing"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/vip/fence"
)

// The tests in this file cover how the reconciler and the core's server together handle a kernel that fails.

func TestAddressThatCannotBeRemovedStaysBlocked(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.host.cannotDrop = "10.0.0.1/24"
	s.move("web", "b")
	clustertest.Diff(t, "settled", false, s.expectStep("at first", removeFirst...))
	clustertest.Diff(t, "idle", false, s.reconciler.isIdle)
	clustertest.Diff(t, "fence", map[string]bool{"10.0.0.1": false}, s.fence.state())

	s.host.cannotDrop = ""
	clustertest.Diff(t, "settled", true, s.expectStep("once the kernel removes it", "stop 10.0.0.1", "set"))
	clustertest.Diff(t, "addresses on the host", 0, len(s.server.OnHost()))
}

func TestAddressThatStaysStuckStopsTheDaemon(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.host.cannotDrop = "10.0.0.1/24"
	s.move("web", "b")
	s.step()
	clustertest.Diff(t, "fatal errors at first", 0, len(s.fatal))
	s.clock.advance(3 * time.Second)
	s.step()
	clustertest.Diff(t, "fatal errors after the timeout", 1, len(s.fatal))
}

func TestFailedUpdateIsRetried(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.move("web", "b")
	s.host.setErr = errors.New("netlink")
	clustertest.Diff(t, "settled", false, s.expectStep("at first", "block 10.0.0.1", "stop 10.0.0.1", "set fails"))
	s.host.setErr = nil
	clustertest.Diff(t, "settled", true, s.expectStep("in the retry", "stop 10.0.0.1", "set"))
}

// With other options, an address is a new one for the kernel but the same one for the fence.
func TestAddressChangesItsOptions(t *testing.T) {
	for name, change := range map[string]func(*state.Group){
		"prefix length": func(g *state.Group) { *g = clustertest.Group("web", "10.0.0.1/32") },
		"interface":     func(g *state.Group) { g.Addresses[0].Interface = "eth1" },
		"label":         func(g *state.Group) { g.Addresses[0].Label = "eth0:web" },
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneServing(t, "10.0.0.1/24")
			g := clustertest.Group("web", "10.0.0.1/24")
			change(&g)
			s.specify(g)
			for range 2 {
				if settled, actions := s.step(); !settled {
					t.Fatalf("not settled after %v", actions)
				}
			}
			clustertest.Diff(t, "on the host", addressesOf(state.Holding{Addresses: g.Addresses}), s.host.have)
			clustertest.Diff(t, "fence", map[string]bool{"10.0.0.1": true}, s.fence.state())
		})
	}
}

func TestRefusalOfNewOptionsLeavesNothingStuck(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.host.cannotAdd = "10.0.0.1/24"
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Addresses[0].Label = "eth0:web"
	s.specify(g)
	s.step()
	clustertest.Diff(t, "on the host", addressesOf(state.Holding{Addresses: g.Addresses}), s.server.OnHost())
}

func TestAddressStuckWithItsOldOptionsStaysBlocked(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.host.cannotDrop = "10.0.0.1/24"
	s.specify(clustertest.Group("web", "10.0.0.1/32"))
	s.step()
	s.move("web", "b")
	settled, _ := s.step()
	clustertest.Diff(t, "settled", false, settled)
	clustertest.Diff(t, "fence", map[string]bool{"10.0.0.1": false}, s.fence.state())
}

// A daemon that continues after a stall may notice the missing address before it notices the end of its lease.
func TestAddressIsNotRestoredAfterTheDeadline(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.clock.advance(s.gate.Deadline().Sub(s.clock.Now()))
	s.host.have = nil
	s.server.Recheck()
	s.reconciler.step()
	clustertest.Diff(t, "on the host", "", prefixes(s.host.have))
}

func TestRefreshRestoresAMissingFence(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.fence.verifyErr = fence.ErrGone
	s.server.Refresh()
	s.step()
	clustertest.Diff(t, "restores", 1, s.fence.restores)
}

// A new firewall may both remove the fence and block the cluster's ports.
func TestFenceIsRestoredWithoutALease(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.fence.shutErr = fence.ErrGone
	s.gate.Shut()
	clustertest.Diff(t, "settled", true, s.expectStep("to restore", "restore", "stop 10.0.0.1", "set"))
}

// An address on the host counts as served, so it must not be added unless the fence passes it.
func TestNothingIsAddedWhileTheFenceFails(t *testing.T) {
	refusal := errors.New("no buffer space available")
	for name, errs := range map[string]fenceErrors{"block": {blockErr: refusal}, "pass": {holdErr: refusal}} {
		s := sceneServing(t, "10.0.0.1/24")
		s.fence.fenceErrors = errs
		s.specify(clustertest.Group("web", "10.0.0.2/24"))
		s.grant("10.0.0.2")
		s.step()
		clustertest.Diff(t, "on the host after a failure to "+name, "", prefixes(s.host.have))
	}
}

// A daemon stops if it cannot restore its fence. The successors must not have to wait for its lease to run out.
func TestNodeWithoutAFenceWithdrawsItsClaims(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.fence.fenceErrors = fenceErrors{verifyErr: fence.ErrGone, restoreErr: errors.New("too many open files")}
	s.server.Refresh()
	s.step()
	s.expectClaim("while it tries again", lease.Chosen, false)
	s.reconciler.SetStopping(true)
	s.step()
	clustertest.Diff(t, "on the host", "", prefixes(s.host.have))
	clustertest.Diff(t, "has released all", true, s.reconciler.HasReleasedAll())
	s.expectClaim("when it stops", lease.None, false)
}

func TestFenceIsRestoredAfterAnyFailure(t *testing.T) {
	refusal := errors.New("no buffer space available")
	for name, errs := range map[string]fenceErrors{
		"guard": {guardErr: refusal},
		"pass":  {holdErr: refusal},
		"block": {blockErr: refusal},
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneServing(t, "10.0.0.1/24")
			s.gate.Shut() // reopening the fence blocks its addresses first
			s.fence.fenceErrors = errs
			s.specify(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24"))
			s.grantAssigned()
			s.step()
			s.step()
			s.step()
			clustertest.Diff(t, "restores", 1, s.fence.restores)
			clustertest.Diff(t, "on the host", "10.0.0.1/24 10.0.0.2/24", prefixes(s.host.have))
		})
	}
}
