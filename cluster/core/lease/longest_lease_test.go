package lease

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// The log lowers its longest lease without the confirmation of a node that has been removed. A leader that has not granted that
// node's lease then knows of it neither from the log nor from its disk, and still has to wait for it before it changes the voters.
func TestChangeDelayOutlastsTheLeaseOfARemovedNode(t *testing.T) {
	c := newTestCluster(t, "a", "b", "c", "d")
	holder, leader := c.node("a"), newTestLeader(c.node("c"))
	leader.setVoters("a", "b", "c")
	c.commit(state.Command{SetProfile: &state.WAN})
	holder.want(1, promise.Chosen, "1")
	c.expect("under the slow profile", 2*lease, "a: 1")
	leader.want(1, 1, "1")

	// The link between the holder and the leader is cut, so the holder misses a faster profile. It keeps renewing with a and b.
	holder.Manager.options.Replica = &testReplica{Replica: clustertest.ReplicaOf(c.replica.View())}
	leader.cutFrom = holder
	c.commit(state.Command{SetProfile: &state.LAN})
	leader.run(state.WAN.Lease + lease)

	// An operator removes the holder. The leader alone decides that a leaving node has failed, and then promotes the learner.
	c.commit(state.Command{Leave: &state.Leave{Node: "a"}})
	leader.setVoters("b", "c")
	c.commit(
		state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("a")}, Failed: true}},
		state.Command{Remove: &state.Remove{Node: "a"}},
	)
	leader.setVoters("b", "c", "d")
	leader.run(renew)

	clustertest.Diff(t, "holders", "c: 1", c.holders())
}

// A new voter writes the limit that it has taken from the log to its disk in the background. If its process ends before that, the
// next one makes up for it.
func TestResumedVoterCompletesTheWriteOfItsLimit(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	b := c.node("b")
	b.disk.beforeSet = func() error { return syscall.ENOSPC }
	c.commit(state.Command{SetProfile: &state.WAN})
	b.reboot()
	b.disk.beforeSet = nil
	b.restart()
	c.run(2 * state.WAN.Lease)

	clustertest.Diff(t, "longest lease that b grants", state.WAN.Lease, b.Voter.machine.Voter().State().MaxLease)
	clustertest.Diff(t, "longest lease on its disk", state.WAN.Lease, b.disk.MaxLease())
}

// testLeader changes the voters of a testCluster as early as [promise.ChangeDelay] permits.
type testLeader struct {
	*testNode
	delay   promise.ChangeDelay
	cutFrom *testNode // whose datagrams and commands do not reach the leader, or nil
}

func newTestLeader(n *testNode) *testLeader {
	l := &testLeader{testNode: n}
	l.delay.Elected(n.clock.now, 1)
	return l
}

// run advances time, and commits what the nodes have to tell the log about their leases.
func (l *testLeader) run(d time.Duration) {
	c := l.cluster
	for range d / time.Millisecond {
		c.inFlight = slices.DeleteFunc(c.inFlight, func(d datagram) bool { return d.from == l.cutFrom && d.to == l.self.Node })
		c.run(time.Millisecond)
		for _, n := range c.nodes {
			if n == l.cutFrom {
				continue
			}
			r := Registration{Self: n.self, Clock: n.clock, Lease: n.Lease, Voter: n.Voter.Status, RestartHold: n.hold}
			if command := r.Due(c.replica.View()); command != nil {
				c.commit(*command)
			}
		}
		l.follow()
	}
}

// follow gives the delay the current view, and reports whether the voters may change.
func (l *testLeader) follow() (mayChange bool) {
	view := l.cluster.replica.View().LeaseView(l.disk.MaxLease())
	l.delay.Follow(l.clock.now, view)
	return l.delay.IsOver(l.clock.now, view, 1, view.Voters.Index)
}

func (l *testLeader) setVoters(names ...string) {
	for !l.follow() {
		l.run(handover)
	}
	view := l.cluster.replica.View()
	l.cluster.replica.Set(view.WithVoters(view.Index+1, names))
	l.cluster.commit()
	l.follow()
}
