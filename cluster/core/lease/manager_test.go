package lease

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/e2e/poll"
)

func TestSingleVoterNeedsNoNetwork(t *testing.T) {
	c := newServingCluster(t, "a")
	a := c.node("a")
	clustertest.Diff(t, "datagrams", 0, len(c.inFlight))
	clustertest.Diff(t, "has a lease", true, a.HasLease())
	clustertest.Diff(t, "settled", true, a.Status().Settled)
}

func TestSuccessorTakesOverAfterOneLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").stopped = true
	c.expectThroughout("while a's lease lasts", lease-renew-handover, "a: 1 2")
	c.expect("when it has expired", failover-(lease-renew-handover), "b: 1 2")
	c.node("a").restart()
	c.expectThroughout("when a is back", 2*lease, "b: 1 2")
}

func TestPartitionedHolderStepsDown(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	changed := loop.Subscribe(a.Changes())
	a.partitioned = true
	c.expect("after the partition", failover, "b: 1 2")
	clustertest.Diff(t, "notified", true, loop.Woken(changed))
	clustertest.Diff(t, "has a lease", false, a.HasLease())
	clustertest.Diff(t, "acquired at", uptime.Never, a.Status().AcquiredAt)
	clustertest.Diff(t, "granted addresses", 0, len(a.gate.Granted()))
	a.partitioned = false
	c.expectThroughout("when the partition has healed", lease, "b: 1 2")
}

func TestPlannedMove(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("b").want(2, promise.Chosen, "1")
	c.node("a").want(2, 1, "1")
	c.expect("after the move", handover, "a: 2, b: 1")
}

func TestPlannedMoveDoesNotWaitForPackageHold(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").holderStuck = true
	c.node("b").want(2, promise.Chosen, "1")
	c.expect("after the move", handover, "a: 2, b: 1")
}

func TestRetainedAddressMovesWhenItIsNoLongerRetained(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.wants[0].Retain = true
	c.run(handover)
	c.node("b").want(2, promise.Chosen, "1")
	c.expectThroughout("while a retains 1", 2*lease, "a: 1 2")
	clustertest.Diff(t, "challenged", true, a.Challenged()[ip("1")])
	a.wants[0].Retain = false
	c.expect("afterwards", handover, "a: 2, b: 1")
	clustertest.Diff(t, "challenged afterwards", 0, len(a.Challenged()))
}

func TestUnwantedAddressGoesToTheNextClaimant(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("b").want(1, promise.None, "1")
	c.node("a").want(1, promise.None, "1")
	c.expect("when a and b do not want 1", handover, "a: 2, c: 1")

	c.node("a").want(1, promise.Leave, "2")
	c.node("b").want(1, promise.None, "2")
	c.node("c").want(1, promise.None, "2")
	c.expectThroughout("while nobody else wants 2", lease, "a: 2, c: 1")
	c.node("b").want(2, promise.Chosen, "2")
	c.expect("when b is chosen for 2", handover, "b: 2, c: 1")
}

func TestWithoutFenceAddressIsReleasedOnlyWhenRemoved(t *testing.T) {
	c := newTestCluster(t, "a")
	a := c.node("a")
	a.gate.Fence.options.Kernel = NoFence()
	a.gate.Fence.timer.kernel = NoFence()
	a.want(1, promise.Chosen, "1")
	c.run(2 * lease)
	a.Claim([]promise.Want{{Address: ip("1"), Rank: promise.None}})
	a.blockRevoked()
	a.ConfirmRemoved(ips("1"))
	clustertest.Diff(t, "grantee while the address is on the host", "a", a.grantee("1"))
	a.ConfirmRemoved(nil)
	clustertest.Diff(t, "grantee afterwards", "", a.grantee("1"))
}

// A slow kernel.

// Another program holds the nftables lock for several leases, just when one of a's addresses is to move.
func TestStuckTransactionDelaysOnlyTheMove(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.holderStuck = true
	a.blockStuck = true
	c.node("b").want(2, promise.Chosen, "1")
	c.run(handover)
	a.fence.beforeTransaction = func() {
		c.expectThroughout("while the transaction waits", 3*lease, "a: 1 2")
		// Node b needs a's vote from now on.
		c.node("c").partitioned = true
		c.expectThroughout("without c", 2*lease, "a: 1 2")
		clustertest.Diff(t, "b has a lease", true, c.node("b").HasLease())
	}
	a.blockRevoked()
	c.expect("when the transaction is done", handover, "a: 2, b: 1")
}

func TestLastAddressMovesWithoutATransaction(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.holderStuck = true
	a.blockStuck = true
	c.node("b").want(2, promise.Chosen, "1 2")
	c.expect("after the move", handover, "b: 1 2")
}

// The fence has one deadline. Renewing the other addresses must not keep it open for one whose grant has expired.
func TestStuckTransactionDoesNotOutliveTheGrant(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.holderStuck = true
	a.blockStuck = true
	c.node("b").want(2, promise.Chosen, "1")
	c.run(handover)
	a.partitioned = true
	c.expect("after the partition", failover, "b: 1 2")
	a.partitioned = false
	a.want(3, promise.Chosen, "2")
	a.Claim(a.wants)
	c.expect("when 2 is granted to a again, which cannot empty its fence", lease, "b: 1")
}

// Restarts.

func TestRestartedVotersKeepTheirGrants(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("b").restart()
	c.node("c").restart()
	c.expectThroughout("after b and c have restarted", 2*lease, "a: 1 2")
}

// Only the challenger's own voter reports its claim, and then that host dies. The report grows older than a lease, but proves
// nothing.
func TestStaleReportIsNoChallenge(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	b := c.node("b")
	b.want(2, promise.Chosen, "1 2")
	c.run(time.Millisecond)
	c.inFlight = slices.DeleteFunc(c.inFlight, func(d datagram) bool {
		_, isRenewal := d.message.(wire.Renewal)
		return d.from == b && isRenewal
	})
	c.run(time.Millisecond)
	b.partitioned = true
	c.run(handover)
	clustertest.Diff(t, "b's own voter grants 1 to", "a", b.grantee("1"))
	for range 2 * lease / renew {
		c.run(renew)
		clustertest.Diff(t, "challenged addresses", 0, len(c.node("a").Challenged()))
	}
}

// A process that ends before it has learned the cluster's state passes its predecessor's grants on.
func TestGrantsSurviveAShortLivedProcess(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	current := c.replica
	for _, name := range []string{"b", "c"} {
		c.replica = &testReplica{Replica: clustertest.ReplicaOf(state.New())}
		c.node(name).restart()
		c.replica = current
		c.node(name).restart()
	}
	c.expectThroughout("after b and c have restarted twice", 2*lease, "a: 1 2")
}

// newClusterInBurst returns a cluster whose node a has begun to claim thousands of addresses, and whose voter b has erased
// its saved state. The claims bypass the fake host, which supports only a few addresses.
func newClusterInBurst(t *testing.T) *testCluster {
	c := newServingCluster(t, "a", "b", "c")
	var wants []promise.Want
	for i := range 4000 {
		wants = append(wants, promise.Want{Address: netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), Generation: 1})
	}
	c.node("a").holderStuck = true
	c.node("a").Claim(wants)
	c.run(8 * time.Millisecond)
	clustertest.Diff(t, "bytes that b has saved in the middle of the burst", 0, len(c.node("b").store.data))
	return c
}

// Saving the whole state for each datagram would take so long that leases expire.
func TestBurstOfClaimsIsSavedAFewTimes(t *testing.T) {
	c := newClusterInBurst(t)
	clustertest.Diff(t, "a awaits grants during the burst", true, c.node("a").Status().AwaitsGrants)
	c.run(2 * lease)
	clustertest.Diff(t, "a awaits grants afterwards", false, c.node("a").Status().AwaitsGrants)
	b := c.node("b")
	if b.store.written > 5*len(b.store.data) {
		t.Errorf("b has written %d bytes for a state of %d", b.store.written, len(b.store.data))
	}
	b.restart()
	clustertest.Diff(t, "startup wait after a later crash", false, !b.Voter.Status().PastStartupWait)
}

func TestVoterThatEndsDuringABurstForgetsNoGrant(t *testing.T) {
	for name, stopsCleanly := range map[string]bool{"after a crash it waits": false, "after a stop it resumes": true} {
		t.Run(name, func(t *testing.T) {
			b := newClusterInBurst(t).node("b")
			if stopsCleanly {
				b.stop()
			}
			b.restart()
			clustertest.Diff(t, "startup wait", !stopsCleanly, !b.Voter.Status().PastStartupWait)
		})
	}
}

func TestRestartedHolderDoesNotWaitForItsOldLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").restart()
	c.expect("after the restart", handover, "a: 1 2")
}

// b and c forget that they granted 1 and 2 to a, which stays away. Their disks predate a's restart-hold or not.
func TestRebootedVotersWaitForTheLongestLease(t *testing.T) {
	for name, forget := range map[string]func(*testCluster){
		"only the log knows it": func(c *testCluster) {
			c.node("b").disk.maxLease = lease
			c.node("c").disk.maxLease = lease
		},
		"only the disks know it": func(c *testCluster) {
			c.commit(state.Command{ExtendLease: &state.ExtendLease{Node: "a"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newServingCluster(t, "a", "b", "c")
			c.node("a").extendLease(10 * time.Second)
			c.run(lease)
			c.node("a").stopped = true
			forget(c)
			c.node("b").reboot()
			c.node("c").reboot()
			c.expectThroughout("during the restart-hold", 8*time.Second, "a: 1 2")
			c.expect("afterwards", 3*time.Second, "b: 1 2")
		})
	}
}

// The view of a rebooted voter may come from a disk that was rolled back, until the log names the new process.
func TestRebootedVoterGrantsNothingBeforeItIsRegistered(t *testing.T) {
	c := newServingCluster(t, "a")
	a := c.node("a")
	a.self.Incarnation = "next"
	a.reboot()
	c.expectThroughout("before the registration", 3*lease, "")
	c.commit(started(c, "a", "next"))
	c.expect("afterwards", renew, "a: 1 2")
}

// started returns the command that registers a new process of a node.
func started(c *testCluster, node, incarnation string) state.Command {
	entry := c.replica.View().Nodes[node]
	return state.Command{Started: &state.Started{
		Process:   state.Process{Node: node, Incarnation: incarnation},
		DataDirID: entry.DataDirID,
		Previous:  entry.Incarnation,
	}}
}

func TestVoterStopsIfStaleStateCannotBeReplaced(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	b := c.node("b")
	b.store.err = platform.ErrStaleData
	c.node("c").want(2, promise.Chosen, "1")
	c.expect("after a move", lease, "a: 2, c: 1")
	clustertest.Diff(t, "grantee of 1", "", b.grantee("1"))
	clustertest.Diff(t, "grantee of 2", "", b.grantee("2"))
	clustertest.Diff(t, "fatal errors", 1, len(b.options.Fatal))
}

// Suspension.

func TestSuspendedHolderStopsServing(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").clock.slept = time.Minute
	c.expect("on resume", time.Millisecond, "")
	c.expect("a moment later", handover, "b: 1 2")
}

// A suspension is measured in whole seconds, so the clocks of b and c gain almost a second while a's lease goes on.
func TestSuspendedVotersWaitForOneLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").stopped = true
	for _, n := range c.nodes[1:] {
		n.clock.slept += time.Second
		n.clock.advance(900 * time.Millisecond)
	}
	c.expectThroughout("while a's lease lasts", lease-renew-handover, "a: 1 2")
	c.expect("afterwards", lease, "b: 1 2")
}

// Membership.

// The leader may commit the new configuration at any time, and then waits only one lease before the next change.
func TestVotersStopRenewingForAnOutdatedConfiguration(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.replica.uncommittedConfig = c.replica.View().Index + 1
	c.expect("while the new configuration is not committed", failover, "")
}

func TestReplacedVoterGrantsNothing(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.commit(started(c, "b", "copy"))
	clustertest.Diff(t, "b is replaced", true, c.node("b").Voter.Status().Replaced)
	clustertest.Diff(t, "a is replaced", false, c.node("a").Voter.Status().Replaced)
	c.node("c").partitioned = true
	c.expect("when a needs b's vote", failover, "")
}

func TestLeaseOfARemovedNodeExpires(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	view := *c.replica.View()
	view.Nodes = map[string]*state.Node{"b": view.Nodes["b"], "c": view.Nodes["c"]}
	c.replica.Set(&view)
	c.expect("after the removal", failover, "b: 1 2")
}

// A node at another address than the log says may be running on a copy of the member's data.
func TestNodeAtAnotherAddressRequestsNothing(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.self.Address = "elsewhere:2"
	a.restart()
	c.expect("at the other address", failover, "b: 1 2")
	clustertest.Diff(t, "has a lease", false, a.HasLease())
}

// Two hosts were partitioned, and each serves a group without a lease. Each at first ignores the other's renewals, but
// they need each other for a quorum.
func TestPairWithoutLeasesReachesQuorumAgain(t *testing.T) {
	c := newTestCluster(t, "a", "b")
	a, b := c.node("a"), c.node("b")
	b.partitioned = true
	c.run(2 * lease)
	for number, n := range map[string]*testNode{"1": a, "2": b} {
		n.holderStuck = true
		n.gate.AllowWithoutLease(ips(number), n.clock.in(time.Hour))
		n.gate.Fence.Pass(ips(number))
	}
	b.partitioned = false
	c.run(lease)
	clustertest.Diff(t, "either has a lease at first", false, a.HasLease() || b.HasLease())
	c.run(fallbackDelay)
	clustertest.Diff(t, "both have one after the delay", true, a.HasLease() && b.HasLease())
}

// The disk.

func TestRaisedLeaseWaitsForTheDisk(t *testing.T) {
	c := newServingCluster(t, "a")
	a := c.node("a")
	written := make(chan struct{})
	a.disk.hangs = true
	a.disk.beforeSet = func() error {
		<-written
		return nil
	}
	c.commit(state.Command{SetProfile: new(state.WAN)})
	renewOnce := func() time.Duration {
		a.clock.advance(state.WAN.Renew)
		a.tick()
		return -a.SinceLeaseExpiry()
	}
	for range 10 {
		clustertest.Diff(t, "lease before the write", lease, renewOnce())
	}
	close(written)
	a.awaitDisk()
	clustertest.Diff(t, "lease after the write", state.WAN.Lease, renewOnce())
}

func TestVoterStoresLongerLeaseWhenItsDiskRecovers(t *testing.T) {
	c := newServingCluster(t, "a")
	a := c.node("a")
	a.disk.beforeSet = func() error { return syscall.ENOSPC }
	c.commit(state.Command{SetProfile: new(state.WAN)})
	a.disk.beforeSet = func() error { return nil }
	for range 2 * writeRetry / state.WAN.Renew {
		a.clock.advance(state.WAN.Renew)
		a.tick()
		a.awaitDisk()
	}
	clustertest.Diff(t, "lease", state.WAN.Lease, -a.SinceLeaseExpiry())
}

func TestVotersWithFailedDisksKeepGranting(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	for _, n := range c.nodes {
		n.disk.beforeSet = func() error { return syscall.EROFS }
	}
	c.commit(state.Command{SetProfile: new(state.WAN)})
	c.expectThroughout("with the old lease", 3*lease, "a: 1 2")
	clustertest.Diff(t, "fatal errors", 0, len(c.node("a").options.Fatal))
}

// A node whose disk was rolled back may request the lease of an old profile. The leader and rebooted voters would not wait
// for so long, and neither should a successor.
func TestVotersGrantNoLongerLeaseThanTheLogPermits(t *testing.T) {
	for name, otherHasHold := range map[string]bool{"without a restart-hold": false, "during another node's restart-hold": true} {
		t.Run(name, func(t *testing.T) {
			c := newServingCluster(t, "a", "b", "c")
			if otherHasHold {
				c.node("c").extendLease(20 * lease)
				c.run(lease)
			}
			a := c.node("a")
			outdated := a.self.LeaseView(c.replica.View(), true, lease)
			outdated.Timing.Lease = 10 * lease
			a.Manager.steps.take(func(now uptime.Instant) { a.follow(now, outdated, 0) })
			c.expectThroughout("while a requests the long lease", 2*lease, "a: 1 2")
			a.stopped = true
			c.expect("one ordinary lease after a has failed", failover, "b: 1 2")
		})
	}
}

// A node that is still replaying its log may see an outdated profile. If it requested that profile's longer lease, the lease
// could outlast the leader's delay between two changes of the voters.
func TestLeaseIsShortUntilTheLogIsReplayed(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.commit(state.Command{SetProfile: new(state.WAN)})
	a := c.node("a")
	c.replica.isReplaying = true
	a.restart()
	c.expect("after the restart", lease, "a: 1 2")
	c.run(state.WAN.Lease)
	if left := a.LongestGrant(); left > state.LAN.Lease {
		t.Errorf("during the replay, a has a lease of %v", left)
	}

	c.replica.isReplaying = false
	c.commit()
	c.run(lease)
	if left := a.LongestGrant(); left <= state.LAN.Lease {
		t.Errorf("after the replay, a has a lease of only %v", left)
	}
}

// While the voters replay their logs, they do not cap leases. A restarted node must therefore request a short lease by itself.
func TestLeaseStaysFastUntilTheLogIsReplayed(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.commit(state.Command{SetProfile: new(state.Fast)})
	c.run(2 * lease)
	c.replica.isReplaying = true
	for _, n := range c.nodes {
		n.awaitDisk()
		n.restart()
	}
	c.expect("after the restart", lease, "a: 1 2")
	c.expectThroughout("during the replay", 2*lease, "a: 1 2")
	if left := c.node("a").LongestGrant(); left > state.Fast.Lease {
		t.Errorf("during the replay, a has a lease of %v", left)
	}
}

// Restart-hold.

func TestExtendedLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.hold.ExtendUntil(a.clock.in(10 * time.Second))
	c.run(lease)
	if got := a.LongestGrant(); got > lease {
		t.Fatalf("granted for %v before the log permits an extension", got)
	}

	a.extendLease(10 * time.Second)
	c.run(lease)
	clustertest.Diff(t, "extension is over", false, a.LongestGrant() <= lease)
	a.stopped = true
	c.expectThroughout("during the restart-hold", 8*time.Second, "a: 1 2")
	c.expect("after its end", 2*time.Second, "b: 1 2")
}

// This is how a standby is upgraded. Only its own lease is long, so the holder's failover must not take longer.
func TestRestartHoldOfAStandbyDoesNotDelayFailover(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	b := c.node("b")
	b.extendLease(20 * time.Second)
	c.run(lease)
	b.restartAndAdopt()
	c.run(lease)
	c.node("a").partitioned = true
	c.expect("one lease after the holder has failed", failover, "b: 1 2")
}

func TestRestartedVotersHonorAnExtendedLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	c.node("a").extendLease(10 * time.Second)
	c.run(lease)
	c.node("a").stopped = true
	c.node("b").restart()
	c.node("c").restart()
	c.expectThroughout("during the restart-hold", 8*time.Second, "a: 1 2")
	c.expect("after its end", 2*time.Second, "b: 1 2")
}

func TestNextProcessAdoptsTheLease(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.stopped = true
	c.expectThroughout("without a process", renew, "a: 1 2")
	a.restartAndAdopt()
	c.expectThroughout("with the next process", 3*lease, "a: 1 2")
}

func TestNextProcessReleasesWhatIsNoLongerOnTheHost(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	delete(a.fence.held, ip("1"))
	a.want(1, promise.Leave, "1") // as the chosen node, it could acquire the address again
	a.restartAndAdopt()
	c.expect("after the restart", handover, "a: 2, b: 1")
}

// The voters must learn that the next process does not want an address that its predecessor was in line for.
func TestNextProcessWithdrawsItsPredecessorsClaims(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	b := c.node("b")
	b.want(2, promise.Chosen, "2")
	c.expect("after a move", handover, "a: 1, b: 2")
	b.want(1, promise.None, "1")
	b.restartAndAdopt()
	c.run(handover)
	c.node("a").stopped = true
	c.expect("when a has failed", failover, "b: 2, c: 1")
}

// A node that cancels a restart-hold keeps its long grants, and would hold by them whatever it acquires next.
func TestCanceledExtensionIsNotOverUntilItExpires(t *testing.T) {
	for name, failedDisks := range map[string][]string{"granted by a quorum": nil, "granted by a minority": {"a", "b"}} {
		t.Run(name, func(t *testing.T) {
			c := newServingCluster(t, "a", "b", "c")
			for _, node := range failedDisks {
				c.node(node).disk.beforeSet = func() error { return syscall.ENOSPC }
			}
			n := c.node("c")
			n.extendLease(10 * time.Second)
			c.run(lease)
			n.hold.ExtendUntil(0)
			c.run(lease)
			clustertest.Diff(t, "over after the cancellation", false, n.LongestGrant() <= lease)
			c.run(8 * time.Second)
			clustertest.Diff(t, "over after the expiry", true, n.LongestGrant() <= lease)
		})
	}
}

func TestExtensionEndsWhileTheDaemonIsStopped(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.extendLease(5 * time.Second)
	c.run(3 * time.Second)
	a.stopped = true
	c.run(3 * time.Second)
	a.stopped = false
	c.run(3 * time.Second)
	clustertest.Diff(t, "extension is over", true, a.LongestGrant() <= lease)
}

// Status.

func TestSinceLastRenewal(t *testing.T) {
	c := newServingCluster(t, "a", "b")
	a := c.node("a")
	c.node("b").partitioned = true
	c.run(lease)
	if got := a.Voter.Renewals.SinceLastRenewal("b"); got < lease-handover || got > lease+renew {
		t.Errorf("SinceLastRenewal = %v, want about %v", got, lease)
	}
	clustertest.Diff(t, "has voted for a second", true, a.Voter.Renewals.VoterLongerThan(time.Second))
	clustertest.Diff(t, "has voted for a minute", false, a.Voter.Renewals.VoterLongerThan(time.Minute))
}

// The timer.

func TestIdleNodeWakesOncePerRenewal(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.ticks = 0
	c.run(50 * renew)
	if a.ticks < 45 || a.ticks > 55 {
		t.Errorf("the timer fired %d times in 50 renewal intervals", a.ticks)
	}
}

func TestFailingTimerIsFatal(t *testing.T) {
	a := newTestCluster(t, "a").node("a")
	a.timer.host = fakeTimer{err: errors.New("bad file descriptor")}
	a.tick()
	clustertest.Diff(t, "fatal errors", 1, len(a.options.Fatal))
}

// This test uses the host's clock and timers.
func TestRunRenewsUntilItEnds(t *testing.T) {
	for name, keep := range map[string]bool{"stop": false, "restart-hold": true} {
		gate := newGate(platform.HostClock(), NoFence(), platform.NoAlarms().Addresses)
		t.Run(name, func(t *testing.T) {
			options := newTestCluster(t, "a").node("a").options
			options.Clock = platform.HostClock()
			options.Gate = gate
			options.RuntimeStore = &fakeStore{}
			m := NewManager(options)
			clustertest.Runs(t, m.Run)
			poll.Until(t, "the address is granted", func() bool {
				m.Lease.Claim([]promise.Want{{Address: ip("1"), Generation: 1}})
				return gate.Permits(ip("1"), false)
			})
			first := gate.Deadline()
			poll.Until(t, "the lease is renewed", func() bool { return gate.Deadline().After(first) })
			if keep {
				options.RestartHold.Keep(true)
			}
		})
		clustertest.Diff(t, "the fence has a deadline after a "+name, keep, gate.Deadline() != 0)
	}
}

// No sequence of faults causes split brain, which testCluster.run checks, or keeps the chosen node from serving once
// the faults have ended.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newTestCluster(t, "a", "b", "c")
		var generation uint64
		assign := func(numbers string) *testNode {
			generation++
			order := random.Perm(len(c.nodes))
			for rank, i := range order {
				c.nodes[i].want(generation, rank, numbers)
			}
			return c.nodes[order[0]]
		}

		assign("1 2")
		for range 30 {
			c.run(time.Duration(random.IntN(1200)) * time.Millisecond)
			if random.IntN(3) == 0 {
				c.heal() // otherwise there would hardly ever be a quorum
			}
			if random.IntN(4) == 0 {
				assign([]string{"1", "2"}[random.IntN(2)])
			}
			c.nodes[random.IntN(len(c.nodes))].injectFault(random)
		}

		c.heal()
		c.run(2 * lease)
		chosen := assign("1 2")
		c.run(lease)
		if got, want := c.holders(), chosen.self.Node+": 1 2"; got != want {
			t.Errorf("seed %d: holders = %q, want %q", seed, got, want)
		}
	}
}

func (n *testNode) injectFault(random *rand.Rand) {
	switch random.IntN(9) {
	case 0, 1:
		n.partitioned = !n.partitioned
	case 2:
		n.stopped = true
	case 3:
		n.restart()
	case 4:
		n.reboot()
	case 5:
		n.clock.slept += time.Second
	case 6:
		n.holderStuck = !n.holderStuck
	case 7:
		n.holderStuck = true
		n.blockStuck = true
	case 8:
		if !n.stopped && n.gate.Fence.Status().IsOpen && n.fence.isOpen() {
			n.restartAndAdopt()
		}
	}
}

// heal ends all faults.
func (c *testCluster) heal() {
	for _, n := range c.nodes {
		n.partitioned = false
		n.holderStuck = false
		n.blockStuck = false
		if n.stopped {
			n.restart()
		}
	}
}

// The voter saves its state when it stops, without a step in which it would notice a suspension.
func TestStateFromBeforeASuspensionIsNotResumed(t *testing.T) {
	b := newClusterInBurst(t).node("b")
	b.clock.slept += time.Second
	b.stop()
	b.restart()
	clustertest.Diff(t, "resumed", false, b.Voter.Resumed)
}

// OpenHost refuses to adopt a lease after a suspension, and the Manager abandons it after one. That includes a suspension between
// the two.
func TestSuspensionDuringAdoption(t *testing.T) {
	c := newServingCluster(t, "a", "b", "c")
	a := c.node("a")
	a.extendLease(5 * lease)
	c.run(lease)
	a.partitioned = true
	a.clock.slept += time.Second
	a.restartAndAdopt()
	c.expect("after the suspension", renew, "")
}
