package serving

import (
	"math"
	"net/netip"
	"testing"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/storage"
)

// Every member guards every address, whether or not it may ever hold it.
func TestGuardsTheSpecification(t *testing.T) {
	s := newScene(t)
	web := clustertest.Group("web", "10.0.0.1/24")
	s.specify(web, clustertest.Group("db", "10.0.0.2/24"))
	s.step()
	clustertest.Diff(t, "without a grant", map[string]bool{"10.0.0.1": false, "10.0.0.2": false}, s.fence.state())
	clustertest.Diff(t, "saved for the next start", []netip.Addr{firstIP, secondIP},
		s.reconciler.opts.Host.Guard().Addresses)
	clustertest.Diff(t, "status changed", true, loop.Woken(s.statusChanged))
	clustertest.Diff(t, "guarded index", s.raft.View().SpecIndex, s.reconciler.GuardedIndex())

	s.move("web", "a")
	s.specify(web)
	s.step()
	clustertest.Diff(t, "after db was deleted", map[string]bool{"10.0.0.1": true}, s.fence.state())
	clustertest.Diff(t, "saved for the next start", []netip.Addr{firstIP}, s.reconciler.opts.Host.Guard().Addresses)
}

func TestDeletedAddressIsGuardedUntilItIsRemoved(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.host.cannotDrop = "10.0.0.1/24"
	s.gate.Shut()
	s.specify()
	s.step()
	clustertest.Diff(t, "while it is stuck", map[string]bool{"10.0.0.1": false}, s.fence.state())
	s.host.cannotDrop = ""
	s.step()
	s.step()
	clustertest.Diff(t, "once it is gone", map[string]bool{}, s.fence.state())
}

func TestNextGuard(t *testing.T) {
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Guard = state.GuardARP
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(web))
	first := []netip.Addr{firstIP}
	second := []netip.Addr{secondIP}
	both := []netip.Addr{firstIP, secondIP}
	for _, tt := range []struct {
		name        string
		savedAt     uint64 // the index of the current guard, which has the second address
		isMember    bool
		onHost      []netip.Addr
		all, shared []netip.Addr
		final       bool
	}{
		{"a current state replaces the guard", view.Index, true, nil, first, first, true},
		{"an address on the host stays", view.Index, true, second, both, first, false},
		{"an old state removes nothing", view.Index + 1, true, nil, both, both, false},
		{"a state from before the node joined removes nothing", 0, false, nil, both, both, false},
	} {
		current := storage.Guard{Index: tt.savedAt, Addresses: second, Shared: second}
		next, final := nextGuard(current, view, tt.isMember, tt.onHost)
		want := storage.Guard{Index: max(view.Index, tt.savedAt), Addresses: tt.all, Shared: tt.shared}
		clustertest.Diff(t, tt.name, []any{want, tt.final}, []any{next, final})
	}
}

// Another member's host may already have a new address, and serves it until its daemon guards it.
func TestNewAddressWaitsUntilAllMembersGuardIt(t *testing.T) {
	for name, release := range map[string]func(*scene){
		"b reports":        func(s *scene) { s.receive("b", health.Report{Guarded: math.MaxUint64}) },
		"b never responds": func(s *scene) { s.clock.advance(guardTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneServing(t, "10.0.0.1/24")
			s.receive("b", health.Report{})
			s.specify(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24"))
			s.grantAssigned()
			clustertest.Diff(t, "settled", false, s.expectStep("while waiting"))
			clustertest.Diff(t, "withholding", true, s.reconciler.Withholding())

			release(s)
			settled := s.expectStep("afterwards", "pass 10.0.0.2", "set 10.0.0.1/24 10.0.0.2/24", "announce 10.0.0.2")
			clustertest.Diff(t, "settled", true, settled)
			clustertest.Diff(t, "withholding", false, s.reconciler.Withholding())
		})
	}
}

// At its first start a node sees all addresses as new, although the others have long guarded them.
func TestFirstStartDoesNotWaitForTheGuards(t *testing.T) {
	for _, firstStart := range []bool{true, false} {
		s := newScene(t)
		s.receive("b", health.Report{})
		if !firstStart {
			s.step()
		}
		s.specify(clustertest.Group("web", "10.0.0.1/24"))
		s.move("web", "a")
		s.step()
		clustertest.Diff(t, "served", firstStart, len(s.host.have) == 1)
	}
}
