package serving

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/storage"
	"vipd/vip"
)

var (
	firstIP  = netip.MustParseAddr("10.0.0.1")
	secondIP = netip.MustParseAddr("10.0.0.2")

	// The kernel calls that add and remove the address 10.0.0.1/24.
	addFirst    = []string{"open", "pass 10.0.0.1", "set 10.0.0.1/24", "announce 10.0.0.1"}
	removeFirst = []string{"block 10.0.0.1", "stop 10.0.0.1", "set"}
)

func TestOpensTheFenceFirstAndAnnouncesLast(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24"))
	s.move("web", "a")
	clustertest.Diff(t, "settled", true, s.expectStep("to add", addFirst...))
	clustertest.Diff(t, "idle", false, s.reconciler.isIdle)
	s.expectStep("of a second step")
}

func TestBlocksBeforeRemoving(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.move("web", "b")
	clustertest.Diff(t, "settled", true, s.expectStep("to remove", removeFirst...))
	clustertest.Diff(t, "idle", true, s.reconciler.isIdle)
	s.expectStep("of a second step")
}

// Every commit wakes the reconciler, and reading the host's addresses is slow if there are many.
func TestReadsTheHostOnlyAfterChanges(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	before := s.host.sets
	s.specify(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.9/24"))
	s.step()
	clustertest.Diff(t, "reads after an unrelated commit", 0, s.host.sets-before)
	clustertest.Diff(t, "served", map[string]uint64{"web": s.generation("web")}, s.reconciler.Active().Groups)

	s.host.have = nil // another program has removed the address
	s.server.Refresh()
	s.expectStep("after a refresh", "refresh", "set 10.0.0.1/24", "announce 10.0.0.1")
}

func TestLooksUpEachLinkOnce(t *testing.T) {
	s := newScene(t)
	var groups []state.Group
	for i := range 100 {
		groups = append(groups, clustertest.Group(fmt.Sprint("g", i), fmt.Sprintf("10.0.1.%d/24", i)))
	}
	s.specify(groups...)
	s.step()
	clustertest.Diff(t, "lookups for groups that do not concern this node", 0, s.linkLookups)
	for _, g := range groups {
		s.assign(g.Name, "a")
	}
	s.step()
	clustertest.Diff(t, "lookups for its own groups", 1, s.linkLookups)
}

func TestGrantsDecideAndNotTheLog(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24"))
	s.assign("web", "a")
	s.expectStep("without a grant")
	s.grant("10.0.0.1")
	s.expectStep("with one grant", addFirst...)
	s.assign("web", "b")
	s.grant("10.0.0.2")
	s.expectStep("although the log names b", "pass 10.0.0.2", "set 10.0.0.1/24 10.0.0.2/24", "announce 10.0.0.2")
}

func TestLostLeaseRemovesEverything(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.gate.Shut()
	s.expectStep("without a lease", removeFirst...)
}

func TestNewLeaseReopensAnEmptyFence(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.gate.Shut()
	s.grantAssigned()
	s.expectStep("with a new lease", "block 10.0.0.1", "open", "pass 10.0.0.1", "announce 10.0.0.1")
}

func TestFallbackServesOnlyItsOwnGroups(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24"))
	s.assign("web", "a")
	s.assign("db", "a")
	s.fallback = vrrprouter.Priorities{"web": 100}
	s.step()
	s.gate.AllowWithoutLease([]netip.Addr{firstIP}, s.clock.now.Add(time.Hour))
	s.expectStep("in the fallback", addFirst...)
	clustertest.Diff(t, "takeovers in the history", 0, len(s.takeovers))
	s.fallback = nil
	s.gate.EndWithoutLease()
	s.expectStep("after the fallback", removeFirst...)
}

// One step per datagram of grants would make the time to take over addresses quadratic in their number.
func TestBurstOfGrantsIsAppliedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var addresses, prefixes []string
		for ip := firstIP; len(addresses) < 5*promise.PerDatagram; ip = ip.Next() {
			addresses = append(addresses, ip.String())
			prefixes = append(prefixes, ip.String()+"/16")
		}
		s := newScene(t)
		s.specify(clustertest.Group("web", prefixes...))
		s.assign("web", "a")
		clustertest.Runs(t, s.reconciler.Run)
		synctest.Wait()
		before := s.host.sets
		s.awaitsGrants.Store(true)
		for datagram := range slices.Chunk(addresses, promise.PerDatagram) {
			s.grant(datagram...)
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		s.awaitsGrants.Store(false)
		time.Sleep(batchPoll)
		synctest.Wait()
		clustertest.Diff(t, "addresses on the host", len(addresses), len(s.host.have))
		clustertest.Diff(t, "updates", 1, s.host.sets-before)
	})
}

func TestRunRemovesTheAddressesUnlessKeptForRestart(t *testing.T) {
	for _, kept := range []bool{false, true} {
		s := sceneServing(t, "10.0.0.1/24")
		if kept {
			s.leaseHost.RestartHold.Keep(true)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		clustertest.Check(t, s.reconciler.Run(ctx))
		clustertest.Diff(t, "on the host", kept, len(s.host.have) == 1)
		clustertest.Diff(t, "fence", map[string]bool{"10.0.0.1": kept}, s.fence.state())
	}
}

// After a restart-hold, the addresses stay untouched until the state is as new as the previous process's. They are
// announced again, and not prepared again.
func TestAdoptedAddresses(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Prepare = &state.Hook{Path: "/prepare"}
	s.specify(g)
	left := addressesOf(state.Holding{Addresses: g.Addresses})
	s.host.have = left
	s.fence.guarded[firstIP] = true
	until := s.clock.now.Add(time.Hour)
	s.gate.Adopt(vip.IPs(left), until)
	s.leaseHost.RestartHold.Adopted = &lease.Adopted{
		OnHost: left, RestartHold: storage.RestartHold{Index: s.raft.View().Index + 1, Until: int64(until)},
	}
	s.start()

	s.expectStep("with an older state")
	clustertest.Diff(t, "idle with an older state", false, s.reconciler.isIdle)
	s.assign("web", "a")
	s.expectStep("with the same state", "announce 10.0.0.1")
	clustertest.Diff(t, "idle with the same state", false, s.reconciler.isIdle)
	s.move("web", "b")
	s.expectStep("after a move", removeFirst...)
}

// A group is active while the host has one of its addresses. Subscribers are notified of the first step and of each
// change.
func TestActive(t *testing.T) {
	s := newScene(t)
	changed := loop.Subscribe(s.reconciler.ActiveChanged())
	expect := func(when string, notified bool, groups ...string) {
		t.Helper()
		want := map[string]uint64{}
		for _, group := range groups {
			want[group] = s.generation(group)
		}
		s.step()
		clustertest.Diff(t, "active "+when, want, s.reconciler.Active().Groups)
		clustertest.Diff(t, "notified "+when, notified, loop.Woken(changed))
		s.step()
		clustertest.Diff(t, "notified again "+when, false, loop.Woken(changed))
	}
	s.specify(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24"))
	expect("at the start", true)
	s.host.cannotAdd = "10.0.0.2/24"
	s.move("web", "a")
	s.move("db", "a")
	expect("while the kernel refuses db", true, "web")
	clustertest.Diff(t, "refused", map[string]string{"db": "10.0.0.2 on eth0: no buffer space"},
		s.reconciler.Status().Refused)
	s.host.cannotAdd = ""
	expect("once it accepts db", true, "web", "db")
	s.host.setErr = errors.New("netlink")
	s.server.Recheck()
	expect("while the host cannot be read", false, "web", "db")
	s.host.setErr = nil
	s.move("web", "b")
	expect("after a move", true, "db")
}

func TestRefusalEndsWithTheDampingTime(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24"))
	s.host.cannotAdd = "10.0.0.1/24"
	s.move("web", "a")
	for backoff := minBackoff; backoff < 2*state.DefaultDamping; backoff *= 2 {
		s.step()
		s.clock.advance(backoff)
		s.grantAssigned()
		s.server.Recheck()
	}
	s.step()
	s.move("web", "b")
	s.step()
	clustertest.Diff(t, "refused after the move", 1, len(s.reconciler.Status().Refused))
	s.clock.advance(state.DefaultDamping)
	status := s.reconciler.Status()
	clustertest.Diff(t, "refused after the damping time", 0, len(status.Refused))
	clustertest.Diff(t, "groups that the node does not preempt yet", []string{"web"}, status.OnProbation)
}

func TestDeadLinkReleasesItsAddresses(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.deadLinks = map[string]bool{"eth0": true}
	s.expectStep("while the link is dead", removeFirst...)
	s.deadLinks = nil
	s.expectStep("when the link is back", addFirst[1:]...)
}

func TestAnnouncesAgainAfterABondFailover(t *testing.T) {
	s := sceneServing(t, "10.0.0.1/24")
	s.reconciler.LinksChanged([]string{"eth7"})
	s.expectStep("after a change of another link")
	s.reconciler.LinksChanged([]string{"eth0"})
	clustertest.Diff(t, "woken", true, loop.Woken(s.reconciler.wake))
	s.expectStep("after a change of the link", "announce 10.0.0.1")
	s.expectStep("of another step")
	s.lowerLinks = map[string]string{"eth0": "bond0"}
	s.reconciler.LinksChanged([]string{"bond0"})
	s.expectStep("after a change of the link below", "announce 10.0.0.1")
}
