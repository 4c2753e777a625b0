package lease

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vip"
)

const (
	// lease and renew are the timing of a testCluster.
	lease = time.Second
	renew = 200 * time.Millisecond
	// failover is how long it takes at most until the voters grant a failed node's addresses to its successor.
	failover = lease + 30*time.Millisecond
	// handover is enough for a few round trips.
	handover = 10 * time.Millisecond
	// fallbackDelay is the result of FallbackDelay.
	fallbackDelay = 3 * time.Second
)

// testCluster runs Managers that all vote, in steps of one millisecond. A datagram takes one step.
type testCluster struct {
	t        testing.TB
	replica  *testReplica
	nodes    []*testNode
	inFlight []datagram
}

type datagram struct {
	from    *testNode
	to      string
	message wire.Message
}

// testReplica is the Raft state, which all nodes share.
type testReplica struct {
	*clustertest.Replica
	uncommittedConfig uint64 // the index of a voter configuration that is in the log but not committed
	isReplaying       bool   // the log has entries that the view does not include yet
}

func (r *testReplica) CaughtUp() bool { return !r.isReplaying && r.Replica.CaughtUp() }

func (r *testReplica) NewestConfig() uint64 {
	return max(r.uncommittedConfig, r.Replica.NewestConfig())
}

// testNode is a host that runs one Manager after another.
type testNode struct {
	*Manager
	*Lease
	hold    *RestartHold
	cluster *testCluster
	self    state.Identity
	gate    *Gate
	clock   *fakeClock
	fence   *fakeFence
	disk    fakeDisk
	store   fakeStore
	wants   []promise.Want
	ticks   int

	partitioned bool // it neither sends nor receives
	stopped     bool // its process does not run; its kernel does
	holderStuck bool // package serving makes no progress
	blockStuck  bool // the goroutine that blocks revoked addresses makes no progress
}

func newTestCluster(t testing.TB, names ...string) *testCluster {
	c := &testCluster{t: t, replica: &testReplica{Replica: clustertest.ReplicaOf(clustertest.ClusterOf(t, names...))}}
	for i, name := range names {
		n := &testNode{cluster: c, clock: newFakeClock(), disk: fakeDisk{maxLease: lease}}
		n.self = state.Identity{
			Node: name, DataDirID: "i-" + name, Incarnation: "r-" + name, Gossip: name + ":1", Address: name + ":2",
		}
		n.clock.advance(time.Duration(i) * time.Hour) // clocks of different hosts are unrelated
		n.fence = newFakeFence(t, n.clock)
		c.nodes = append(c.nodes, n)
		n.launch(nil)
	}
	return c
}

// newServingCluster returns a cluster whose first node serves addresses 1 and 2. The others are in line, in order.
func newServingCluster(t testing.TB, names ...string) *testCluster {
	c := newTestCluster(t, names...)
	for rank, n := range c.nodes {
		n.want(1, rank, "1 2")
	}
	c.expect("after the start", 2*lease, "a: 1 2")
	return c
}

func (c *testCluster) node(name string) *testNode {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.self.Node == name })]
}

// commit applies commands to the state and tells the running nodes.
func (c *testCluster) commit(commands ...state.Command) {
	c.replica.Set(clustertest.Grow(c.t, c.replica.View(), commands...))
	for _, n := range c.nodes {
		if !n.stopped {
			n.catchUp()
		}
		if !n.disk.hangs {
			n.awaitDisk()
		}
	}
}

// run advances time. It fails the test if two hosts ever pass the same address.
func (c *testCluster) run(d time.Duration) {
	c.t.Helper()
	for range d / time.Millisecond {
		arriving := c.inFlight
		c.inFlight = nil
		for _, n := range c.nodes {
			n.clock.advance(time.Millisecond)
		}
		holders := map[netip.Addr]string{}
		for _, n := range c.nodes {
			if !n.stopped {
				n.receive(arriving)
				n.work()
			}
		}
		for _, n := range c.nodes {
			for _, ip := range ips(n.fence.passes()) {
				if other := holders[ip]; other != "" {
					c.t.Fatalf("split brain: %s and %s serve %s", other, n.self.Node, ip)
				}
				holders[ip] = n.self.Node
			}
		}
	}
}

// holders describes which hosts serve which addresses, for example "a: 1, b: 2 3".
func (c *testCluster) holders() string {
	var list []string
	for _, n := range c.nodes {
		if passes := n.fence.passes(); passes != "" {
			list = append(list, n.self.Node+": "+passes)
		}
	}
	return strings.Join(list, ", ")
}

// expect checks the holders after d.
func (c *testCluster) expect(when string, d time.Duration, want string) {
	c.t.Helper()
	c.run(d)
	clustertest.Diff(c.t, "holders "+when, want, c.holders())
}

// expectThroughout checks the holders in every step for d.
func (c *testCluster) expectThroughout(when string, d time.Duration, want string) {
	c.t.Helper()
	for range d / time.Millisecond {
		c.run(time.Millisecond)
		if got := c.holders(); got != want {
			c.t.Fatalf("holders %s = %q, want %q", when, got, want)
		}
	}
}

// Send implements Sender.
func (n *testNode) Send(to string, message wire.Message) {
	n.cluster.inFlight = append(n.cluster.inFlight, datagram{n, to, message})
}

func (n *testNode) launch(adopted *Adopted) {
	n.disk.opened++
	n.stopped = false
	n.gate = newGate(n.clock, n.fence, platform.NoAlarms().Addresses)
	n.hold = &RestartHold{Adopted: adopted}
	n.Manager = NewManager(Options{
		Self:         n.self,
		Clock:        n.clock,
		Log:          clustertest.Quiet(),
		Replica:      n.cluster.replica,
		Peers:        n,
		Gate:         n.gate,
		Disk:         &n.disk,
		RuntimeStore: &n.store,
		BootID:       "boot",
		RestartHold:  n.hold,
		ScriptAlarm:  platform.NoAlarms().Scripts,
		Observer:     NoObserver{},
		Fatal:        loop.NewFatal(),
	})
	n.Lease = n.Manager.Lease
	if adopted != nil {
		n.gate.Adopt(n.fence.Passing(), n.fence.deadline)
	}
	n.start(fakeTimer{})
	n.awaitDisk()
}

// awaitDisk waits for the writes in the background, each of which ends with a step.
func (n *testNode) awaitDisk() { n.Voter.awaitDisk() }

// restart starts a new process, which first removes what the previous one left.
func (n *testNode) restart() {
	n.fence.reset()
	n.launch(nil)
}

// reboot is restart without the previous process's voter state.
func (n *testNode) reboot() {
	n.store = fakeStore{}
	n.restart()
}

// restartAndAdopt starts a new process that continues the previous one's lease, as under a restart-hold.
func (n *testNode) restartAndAdopt() {
	adopted := &Adopted{Client: n.State()}
	adopted.Suspended = n.suspensions.Total()
	for _, ip := range n.fence.Passing() {
		adopted.OnHost = append(adopted.OnHost, vip.Address{Prefix: netip.PrefixFrom(ip, 24)})
	}
	n.launch(adopted)
}

// extendLease begins a restart-hold.
func (n *testNode) extendLease(d time.Duration) {
	n.cluster.commit(state.Command{ExtendLease: &state.ExtendLease{Node: n.self.Node, Lease: d}})
	n.hold.ExtendUntil(n.clock.in(d))
	// Each voter stores the longer lease in the background, and then takes a step.
	for _, voter := range n.cluster.nodes {
		voter.awaitDisk()
	}
}

// want sets the node's place in line for addresses.
func (n *testNode) want(generation uint64, rank int, numbers string) {
	for _, ip := range ips(numbers) {
		n.wants = slices.DeleteFunc(n.wants, func(w promise.Want) bool { return w.Address == ip })
		n.wants = append(n.wants, promise.Want{Address: ip, Generation: generation, Rank: rank})
	}
}

func (n *testNode) receive(arriving []datagram) {
	var messages []wire.Message
	for _, d := range arriving {
		if d.to == n.self.Node && !d.from.partitioned && !n.partitioned {
			messages = append(messages, d.message)
		}
	}
	if len(messages) > 0 {
		n.Receive(messages...)
		n.awaitDisk()
	}
}

// work does what the goroutines of Manager.Run and package serving would do.
func (n *testNode) work() {
	if !n.clock.now.Before(n.timer.due) {
		n.ticks++
		n.tick()
		n.awaitDisk()
	}
	if !n.blockStuck && loop.Woken(n.revoked) {
		n.blockRevoked()
		n.awaitDisk()
	}
	if n.holderStuck {
		return
	}
	n.Claim(n.wants)
	n.awaitDisk()
	granted := slices.Collect(maps.Keys(n.gate.Granted()))
	if added, _ := n.gate.Fence.Pass(granted); len(added) > 0 {
		n.MarkUsed(added)
	}
	n.ConfirmRemoved(granted)
}

// grantee returns the node to which this node's voter grants an address, or "".
func (n *testNode) grantee(number string) string {
	if n.Voter.machine.Voter() == nil {
		return ""
	}
	return n.Voter.nodeOf[n.Voter.machine.Voter().Owner(ip(number))]
}
