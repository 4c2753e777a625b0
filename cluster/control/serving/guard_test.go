package serving

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// Every member guards every address, whether or not it may ever hold it.
func TestGuardsTheSpecification(t *testing.T) {
	s := newScene(t)
	web := clustertest.Group("web", "10.0.0.1/24")
	s.specify(web, clustertest.Group("db", "10.0.0.2/24"))
	s.step()
	clustertest.Diff(t, "without a grant", map[string]bool{"10.0.0.1": false, "10.0.0.2": false}, s.fence.state())
	clustertest.Diff(t, "saved for the next start", []netip.Addr{firstIP, secondIP},
		s.leaseHost.GuardFile.Get().Addresses)
	clustertest.Diff(t, "guarded index", s.raft.View().SpecIndex, s.server.GuardedIndex())

	s.move("web", "a")
	s.specify(web)
	s.step()
	clustertest.Diff(t, "after db was deleted", map[string]bool{"10.0.0.1": true}, s.fence.state())
	clustertest.Diff(t, "saved for the next start", []netip.Addr{firstIP}, s.leaseHost.GuardFile.Get().Addresses)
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

// Another member's host may already have a new address, and serves it until its daemon guards it.
func TestNewAddressWaitsUntilAllMembersGuardIt(t *testing.T) {
	for name, release := range map[string]func(*scene){
		"b reports":        func(s *scene) { s.peerLags = false },
		"b never responds": func(s *scene) { s.clock.advance(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneServing(t, "10.0.0.1/24")
			s.peerLags = true
			s.specify(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24"))
			s.grantAssigned()
			clustertest.Diff(t, "settled", false, s.expectStep("while waiting"))
			s.server.Serve(addressesOf(state.Holding{Addresses: s.raft.View().Groups["web"].Addresses}))
			clustertest.Diff(t, "on the host, although it is wanted", "10.0.0.1/24", prefixes(s.host.have))

			release(s)
			settled := s.expectStep("afterwards", "pass 10.0.0.2", "set 10.0.0.1/24 10.0.0.2/24", "announce 10.0.0.2")
			clustertest.Diff(t, "settled", true, settled)
		})
	}
}

// At its first start a node sees all addresses as new, although the others have long guarded them.
func TestFirstStartDoesNotWaitForTheGuards(t *testing.T) {
	for _, firstStart := range []bool{true, false} {
		s := newScene(t)
		s.peerLags = true
		if !firstStart {
			s.step()
		}
		s.specify(clustertest.Group("web", "10.0.0.1/24"))
		s.move("web", "a")
		s.step()
		clustertest.Diff(t, "served", firstStart, len(s.host.have) == 1)
	}
}
