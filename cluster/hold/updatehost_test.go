package hold

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vip"
)

func TestKernelThatKeepsAnAddress(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24", "10.0.0.2/24")
	s.give("b", "web")
	s.host.keeps = map[string]bool{"10.0.0.2/24": true}
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{
		"block 10.0.0.1 10.0.0.2", "stop 10.0.0.1 10.0.0.2", "set",
	}, actions)
	clustertest.Diff(t, "done", false, done)
	clustertest.Diff(t, "empty", false, s.reconciler.IsEmpty())
	clustertest.Diff(t, "held by the kernel", false, s.kernel.guarded[netip.MustParseAddr("10.0.0.2")])
	if _, guarded := s.kernel.guarded[netip.MustParseAddr("10.0.0.2")]; !guarded {
		t.Fatal("the address that stayed is not guarded")
	}

	s.host.keeps = nil
	done, actions = s.step()
	clustertest.Diff(t, "actions once the kernel lets go", []string{"stop 10.0.0.2", "set"}, actions)
	clustertest.Diff(t, "stuck no longer", true, s.reconciler.stuckSince.IsZero())
	clustertest.Diff(t, "done", true, done)
}

func TestGivesUpOnAKernelThatKeepsAnAddressForLong(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.host.keeps = map[string]bool{"10.0.0.1/24": true}
	s.give("b", "web")
	s.step()
	if len(s.reconciler.Fatal) > 0 || s.reconciler.stuckSince.IsZero() {
		t.Fatalf("gave up at once, or does not count: %v", len(s.reconciler.Fatal))
	}
	s.reconciler.stuckSince = time.Now().Add(-removalTimeout - time.Second)
	s.step()
	if len(s.reconciler.Fatal) == 0 {
		t.Fatal("did not give up")
	}
}

func TestNothingIsKnownAfterASetThatFailed(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.give("b", "web")
	s.host.setErr = errors.New("netlink")
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"block 10.0.0.1", "stop 10.0.0.1", "set fails"}, actions)
	clustertest.Diff(t, "done", false, done)
	s.host.setErr = nil
	if done, actions = s.step(); !done {
		t.Fatalf("not done after %v", actions)
	}
	clustertest.Diff(t, "on the host", []vip.Address(nil), s.host.have)
}

// An address with other options than before is a new address for the host, and the same one for the fence.
func TestAddressChangesItsShape(t *testing.T) {
	other := func(change func(*state.Address)) state.Group {
		g := clustertest.Group("web", "10.0.0.1/24")
		change(&g.Addresses[0])
		return g
	}
	for name, next := range map[string]state.Group{
		"prefix length": clustertest.Group("web", "10.0.0.1/32"),
		"interface":     other(func(a *state.Address) { a.Interface = "eth1" }),
		"label":         other(func(a *state.Address) { a.Label = "eth0:web" }),
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneHolding(t, "10.0.0.1/24")
			s.commit(clustertest.Groups(next))
			for range 2 {
				if done, actions := s.step(); !done {
					t.Fatalf("not done after %v", actions)
				}
			}
			clustertest.Diff(t, "on the host", addressesOf([]state.Holding{{Addresses: next.Addresses}}), s.host.have)
			clustertest.Diff(t, "held by the kernel", map[netip.Addr]bool{netip.MustParseAddr("10.0.0.1"): true}, s.kernel.guarded)
			clustertest.Diff(t, "stuck", true, s.reconciler.stuckSince.IsZero())
		})
	}
}

// Its old form is gone then, and there is nothing that the kernel keeps.
func TestKernelRefusesTheNewShape(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.host.lacks = map[string]bool{"10.0.0.1/24": true}
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Addresses[0].Label = "eth0:web"
	s.commit(clustertest.Groups(g))
	s.step()
	clustertest.Diff(t, "nothing is stuck", true, s.reconciler.stuckSince.IsZero())
}

// The address is guarded as long as the host has it in any form.
func TestKernelKeepsAnAddressInItsOldShape(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.host.keeps = map[string]bool{"10.0.0.1/24": true}
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/32")))
	s.step()
	s.give("b", "web")
	if done, actions := s.step(); done {
		t.Fatalf("done although the kernel keeps the address: %v", actions)
	}
	clustertest.Diff(t, "guarded and barred", map[netip.Addr]bool{netip.MustParseAddr("10.0.0.1"): false}, s.kernel.guarded)
}

// A group that shares its address by VRRP takes it without asking the network. Without VRRP it goes on at once.
func TestNobodyAsksForWhatIsHeld(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	s.commit(clustertest.Groups(g))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	ip := g.IPs()[0]
	s.promise(ip.String())
	s.fence.Grant([]promise.Acquire{{Address: ip, Vacant: true}})
	s.step()
	g.Probe = true
	s.commit(clustertest.Groups(g))
	s.step()
	clustertest.Diff(t, "held", false, s.reconciler.IsEmpty())
	clustertest.Diff(t, "asked for", 0, len(s.reconciler.Unasked()))
}
