package hold

import (
	"errors"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/vip"
	"vipd/vip/fence"
)

func TestFenceThatIsGoneIsNoticedWhenLookedAt(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.kernel.verifyErr = fence.ErrGone
	s.reconciler.refresh()
	s.step()
	clustertest.Diff(t, "restored", 1, s.restored)
}

// A new firewall may remove the fence and block the cluster's ports, so that the lease ends as well.
func TestFenceThatIsGoneWhenTheLeaseEnds(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.kernel.shutErr = fence.ErrGone
	s.fence.Shut()
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"restore", "stop 10.0.0.1", "set"}, actions)
	clustertest.Diff(t, "done", true, done)
}

// What the fence does not let through does not come on the host, which would count as holding it.
func TestNothingNewWhenFenceRefuses(t *testing.T) {
	refusal := errors.New("no buffer space available")
	for what, errs := range map[string][2]error{"to block": {refusal, nil}, "to let through": {nil, refusal}} {
		s := sceneHolding(t, "10.0.0.1/24")
		s.kernel.blockErr, s.kernel.holdErr = errs[0], errs[1]
		s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.2/24")))
		s.promise("10.0.0.2")
		s.step()
		clustertest.Diff(t, "on the host when it refuses "+what, []vip.Address(nil), s.host.have)
	}
}

// Whatever the fence refuses, it is made anew.
func TestFenceThatRefuses(t *testing.T) {
	refusal := errors.New("no buffer space available")
	for name, refuse := range map[string]func(*scene){
		"to guard":               func(s *scene) { s.kernel.guardErr = refusal },
		"to let through":         func(s *scene) { s.kernel.holdErr = refusal },
		"to block for a new one": func(s *scene) { s.fence.Shut(); s.kernel.blockErr = refusal },
	} {
		s := sceneHolding(t, "10.0.0.1/24")
		refuse(s)
		s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")))
		s.promiseAssigned()
		s.step()
		clustertest.Diff(t, "others may rely on its guard", name != "to guard", s.reconciler.GuardedIndex() == s.raft.View().SpecIndex)
		s.step()
		s.step()
		clustertest.Diff(t, "times it was made anew after it refused "+name, 1, s.restored)
		clustertest.Diff(t, "addresses in the end, after it refused "+name, 2, len(s.host.have))
	}
}
