package hold

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/storage"
	"vipd/vip"
)

func TestOpensFenceFirstAndAnnouncesLast(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")))
	s.give("a", "web")
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{
		"raise", "hold 10.0.0.1 10.0.0.2", "set 10.0.0.1/24 10.0.0.2/24", "announce 10.0.0.1 10.0.0.2",
	}, actions)
	clustertest.Diff(t, "done", true, done)
	clustertest.Diff(t, "empty", false, s.reconciler.IsEmpty())
	_, actions = s.step()
	clustertest.Diff(t, "actions of a second step", nil, actions)
}

// Each commit wakes the address reconciler. Reading what is on the host takes longer the more there is.
func TestReadsHostOnlyAfterChanges(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	before := s.host.looks
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.9/24")))
	s.step()
	clustertest.Diff(t, "looks although nothing else is wanted", 0, s.host.looks-before)
	clustertest.Diff(t, "served", map[string]uint64{"web": s.raft.View().Assignments["web"].Generation}, s.reconciler.Active().Groups)
	s.host.have = nil // somebody removed it
	s.reconciler.refresh()
	_, actions := s.step()
	clustertest.Diff(t, "actions", []string{"refresh", "set 10.0.0.1/24", "announce 10.0.0.1"}, actions)
}

// To ask for a link that is not watched yet reads all links of the host.
func TestAsksForEachLinkOnce(t *testing.T) {
	s := newScene(t)
	var groups []state.Group
	for i := range 100 {
		groups = append(groups, clustertest.Group(fmt.Sprint("g", i), fmt.Sprintf("10.0.1.%d/24", i)))
	}
	s.commit(clustertest.Groups(groups...))
	s.step()
	clustertest.Diff(t, "questions about groups that do not concern this node", 0, s.asked)
	for _, g := range groups {
		s.commit(clustertest.Give(s.raft.View(), s.reconciler.Self.Node, g.Name))
	}
	s.step()
	clustertest.Diff(t, "questions for the health of a link", 1, s.asked)
}

func TestBlocksBeforeItRemoves(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.give("b", "web")
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"block 10.0.0.1", "stop 10.0.0.1", "set"}, actions)
	clustertest.Diff(t, "done", true, done)
	clustertest.Diff(t, "empty", true, s.reconciler.IsEmpty())
	_, actions = s.step()
	clustertest.Diff(t, "actions of a second step", nil, actions)
}

// A host has the addresses that are promised to it, also while the log has another holder.
func TestPromisesCountAndNotTheLog(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	_, actions := s.step()
	clustertest.Diff(t, "actions without a promise", nil, actions)
	s.promise("10.0.0.2")
	_, actions = s.step()
	clustertest.Diff(t, "actions with one for a part", []string{"raise", "hold 10.0.0.2", "set 10.0.0.2/24", "announce 10.0.0.2"}, actions)
	s.commit(clustertest.Give(s.raft.View(), "b", "web"))
	s.promise("10.0.0.1")
	_, actions = s.step()
	clustertest.Diff(t, "actions with all, though the log has it for b", []string{"hold 10.0.0.1", "set 10.0.0.1/24 10.0.0.2/24", "announce 10.0.0.1"}, actions)
}

// An address that nobody had before may be on a host outside the cluster.
func TestAsksBeforeItTakesWhatNobodyHad(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Probe = true
	s.commit(clustertest.Groups(g, clustertest.Group("db", "10.0.0.2/24")))
	s.commit(clustertest.Give(s.raft.View(), "a", "web", "db"))
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	s.promise()
	s.fence.Grant([]promise.Acquire{{Address: one, Vacant: true}, {Address: two, Vacant: true}})
	s.step()
	clustertest.Diff(t, "on the host at first", "10.0.0.2/24", list(s.host.have))
	clustertest.Diff(t, "to ask for", map[string][]netip.Addr{"eth0": {one}}, s.reconciler.Unasked())
	s.reconciler.Keeper.MarkUsed([]netip.Addr{one})
	s.step()
	clustertest.Diff(t, "on the host when nobody answered", 2, len(s.host.have))
	clustertest.Diff(t, "to ask for then", nil, s.reconciler.Unasked())
}

func TestRunRemovesEverythingAtTheEnd(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	ctx, end := context.WithCancel(context.Background())
	end()
	clustertest.Check(t, s.reconciler.Run(ctx))
	clustertest.Diff(t, "on the host", []vip.Address(nil), s.host.have)
	clustertest.Diff(t, "guarded, and whether held", map[netip.Addr]bool{netip.MustParseAddr("10.0.0.1"): false}, s.kernel.guarded)
}

func TestRunLeavesWhatIsKeptForRestart(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.fence.KeepForRestart()
	ctx, end := context.WithCancel(context.Background())
	end()
	clustertest.Check(t, s.reconciler.Run(ctx))
	clustertest.Diff(t, "addresses on the host", 1, len(s.host.have))
}

// The addresses of the previous process stay as they are until this process has a state that is as new. They are announced,
// so that claims of others are answered.
func TestAdoptedAddresses(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	left := addressesOf([]state.Holding{{Addresses: s.raft.View().Groups["web"].Addresses}})
	s.host.have, s.kernel.guarded[left[0].Prefix.Addr()] = left, true
	s.fence.Adopt(IPs(left), s.clock.now.Add(time.Hour))
	o := s.reconciler.ReconcilerOptions
	o.Host.Adopted = &lease.Adopted{OnHost: left, Hold: storage.Hold{Index: s.raft.View().Index + 1, Until: int64(s.clock.now.Add(time.Hour))}}
	s.reconciler = NewReconciler(o)
	clustertest.Diff(t, "empty", false, s.reconciler.IsEmpty())
	_, actions := s.step()
	clustertest.Diff(t, "actions by an older state", nil, actions)
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	_, actions = s.step()
	clustertest.Diff(t, "actions by the same state", []string{"announce 10.0.0.1"}, actions)
	s.give("b", "web")
	_, actions = s.step()
	clustertest.Diff(t, "actions when another node has the group", []string{"block 10.0.0.1", "stop 10.0.0.1", "set"}, actions)
}

// A group is active while the host has one of its addresses. Who depends on that is told of each change, and of the first step.
func TestActive(t *testing.T) {
	s := newScene(t)
	changed := loop.Subscribe(&s.reconciler.Changed)
	serves := func(what string, told bool, want map[string]uint64) {
		t.Helper()
		s.step()
		clustertest.Diff(t, what, want, s.reconciler.Active().Groups)
		clustertest.Diff(t, what+": it is told", told, len(changed) == 1)
		if told {
			<-changed
		}
		s.step()
		clustertest.Diff(t, what+": it is told again", 0, len(changed))
	}
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24")))
	serves("nothing", true, nil)
	s.host.lacks = map[string]bool{"10.0.0.2/24": true}
	s.give("a", "web")
	s.give("a", "db")
	serves("what the kernel takes", true, map[string]uint64{"web": s.raft.View().Assignments["web"].Generation})
	s.host.lacks = nil
	serves("both", true, map[string]uint64{"web": s.raft.View().Assignments["web"].Generation, "db": s.raft.View().Assignments["db"].Generation})
	s.host.setErr = errors.New("netlink")
	serves("what was there when it could be read last", false, map[string]uint64{"web": s.raft.View().Assignments["web"].Generation, "db": s.raft.View().Assignments["db"].Generation})
	s.host.setErr = nil
	s.give("b", "web")
	serves("the rest", true, map[string]uint64{"db": s.raft.View().Assignments["db"].Generation})
}
