package hold

import (
	"net/netip"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
	"vipd/storage"
)

// guarded returns what the fence guards, and whether this node may answer for it.
func (s *scene) guarded() map[string]bool {
	all := map[string]bool{}
	for a, held := range s.kernel.guarded {
		all[a.String()] = held
	}
	return all
}

// Every member guards every address, whether it may ever hold it or not.
func TestGuardsTheSpecification(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24", "10.0.0.3/24")))
	s.step()
	all := map[string]bool{"10.0.0.1": false, "10.0.0.2": false, "10.0.0.3": false}
	clustertest.Diff(t, "guarded without any promise", all, s.guarded())
	clustertest.Diff(t, "addresses for the next start", 3, len(s.reconciler.Host.Guard().Addresses))
	clustertest.Diff(t, "others are told", 1, len(s.outdated))
	s.give("a", "web")
	s.step()
	all["10.0.0.1"] = true
	clustertest.Diff(t, "guarded by a holder", all, s.guarded())
	clustertest.Diff(t, "guarded as in the specification", s.raft.View().SpecIndex, s.reconciler.GuardedIndex())

	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24")))
	s.step()
	delete(all, "10.0.0.3")
	clustertest.Diff(t, "guarded when one has left the specification", all, s.guarded())
	clustertest.Diff(t, "addresses for the next start", 2, len(s.reconciler.Host.Guard().Addresses))
}

// An address that the kernel does not remove stays guarded, although it is not the cluster's any more.
func TestGuardsWhatIsStillHere(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.host.keeps = map[string]bool{"10.0.0.1/24": true}
	s.fence.Shut()
	s.commit(clustertest.Groups())
	s.step()
	clustertest.Diff(t, "guarded", map[string]bool{"10.0.0.1": false}, s.guarded())
	s.host.keeps = nil
	s.step()
	s.step()
	clustertest.Diff(t, "guarded once it is gone", map[string]bool{}, s.guarded())
}

// After a start, the state may be years old. It then lacks addresses that later entries of the log brought, and the fence has
// to go on guarding them.
func TestOldStateTakesNothingOutOfTheGuard(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.reconciler.guard = storage.Guard{Index: s.raft.View().Index + 2, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.2")}, Shared: []netip.Addr{netip.MustParseAddr("10.0.0.2")}}
	for range 2 {
		s.step()
		clustertest.Diff(t, "guarded by an old state", map[string]bool{"10.0.0.1": false, "10.0.0.2": false}, s.guarded())
		clustertest.Diff(t, "of which only ARP is", 1, len(s.reconciler.Host.Guard().Shared))
		s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	}
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.3/24")))
	s.step()
	clustertest.Diff(t, "guarded by the state that was saved", map[string]bool{"10.0.0.3": false}, s.guarded())
}

func TestGuardsOnlyARPWhereToldTo(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	for _, guard := range []state.Guard{"", state.GuardARP} {
		g.Guard = guard
		s.commit(clustertest.Groups(g))
		s.step()
		clustertest.Diff(t, "of which only ARP is guarded", guard == state.GuardARP, len(s.reconciler.Host.Guard().Shared) == 1)
	}
}

// A node that joins again replays the log from its beginning, when there were no addresses yet.
func TestStateBeforeMembershipTakesNothingOutOfTheGuard(t *testing.T) {
	s := newScene(t)
	s.reconciler.guard = storage.Guard{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}}
	s.reconciler.Self.DataDirID = "other"
	s.step()
	s.commit(clustertest.Groups(clustertest.Group("db", "10.0.0.3/24")))
	s.step()
	clustertest.Diff(t, "guarded before it is a member", map[string]bool{"10.0.0.1": false, "10.0.0.2": false, "10.0.0.3": false}, s.guarded())
	s.reconciler.Self.DataDirID = "i-a"
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.step()
	clustertest.Diff(t, "guarded by a member", map[string]bool{"10.0.0.1": false}, s.guarded())
}
