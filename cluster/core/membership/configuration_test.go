package membership

import (
	"errors"
	"testing"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/e2e/poll"
)

// manualClock advances only when the test says so.
type manualClock struct {
	platform.Clock
	now       uptime.Instant
	suspended time.Duration
}

func (c *manualClock) Now() uptime.Instant      { return c.now }
func (c *manualClock) Suspended() time.Duration { return c.suspended }
func (c *manualClock) advance(d time.Duration)  { c.now = c.now.Add(d) }

// settledLeader returns the Configuration of node a, which has led alone for a minute.
func settledLeader(t *testing.T) (*Configuration, *consensus.Node, *manualClock) {
	raft := clustertest.RaftOfOne(t)
	clock := &manualClock{now: uptime.Instant(time.Hour)}
	c := NewConfiguration(ConfigurationOptions{Clock: clock, Raft: raft, MaxLease: func() time.Duration { return 0 }})
	clustertest.Diff(t, "allowed before the election", false, c.MayChangeVoters())
	c.delay.Elected(clock.now, raft.Term())
	clustertest.Diff(t, "allowed right after the election", false, c.MayChangeVoters())
	clock.advance(time.Minute)
	clustertest.Diff(t, "allowed a minute later", true, c.MayChangeVoters())
	return c, raft, clock
}

func TestVoterChangeWaitsForTheLongestLease(t *testing.T) {
	c, _, _ := settledLeader(t)
	c.options.MaxLease = func() time.Duration { return time.Hour }
	clustertest.Diff(t, "allowed", false, c.MayChangeVoters())
}

// A daemon that has just started may have a longer lease than the current profile's.
func TestVoterChangeWaitsForTheLeaseOfANewProcess(t *testing.T) {
	c, raft, clock := settledLeader(t)
	clustertest.Commit(t, raft, state.Command{SetProfile: new(state.Fast)})
	clustertest.Commit(t, raft, state.Command{ConfirmProfile: &state.ConfirmProfile{Node: "a", ProfileIndex: raft.View().ProfileIndex}})
	clustertest.Diff(t, "the longest lease by the log", state.Fast.Lease, raft.View().LongestLease(0).Granted())
	clustertest.Diff(t, "allowed at once", false, c.MayChangeVoters())
	clock.advance(state.LAN.Lease)
	clustertest.Diff(t, "allowed while that lease may run", false, c.MayChangeVoters())
	clock.advance(state.LAN.Lease)
	clustertest.Diff(t, "allowed afterwards", true, c.MayChangeVoters())
}

func TestVoterChangeWaitsAfterASuspension(t *testing.T) {
	c, _, clock := settledLeader(t)
	clock.suspended = time.Hour
	clustertest.Diff(t, "allowed", false, c.MayChangeVoters())
}

// Nodes may still hold leases under the previous voters.
func TestSecondVoterChangeIsRefused(t *testing.T) {
	c, raft, clock := settledLeader(t)
	_, address := clustertest.RaftNode(t, "b", false)
	b := clustertest.NodeNamed("b")
	b.Address = address
	clustertest.Commit(t, raft, state.Command{Join: &state.Join{Node: b}})
	clustertest.Diff(t, "allowed after an unrelated command", true, c.MayChangeVoters())
	clustertest.Check(t, c.AddLearner("b"))
	poll.Until(t, "b is promoted", func() bool {
		clock.advance(time.Minute)
		return c.Promote("b") == nil
	})
	clustertest.Diff(t, "the demotion is too early", true, errors.Is(c.Demote("b"), ErrTooEarly))
	clustertest.Diff(t, "the removal is invalid", true, errors.Is(c.Remove("b"), state.ErrInvalid))
}

// Declaring a node failed erases its restart-hold, and with it the reason to wait that long.
func TestRestartHoldDelaysFailureAndVoterChange(t *testing.T) {
	c, raft, clock := settledLeader(t)
	clustertest.Commit(t, raft, state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 10 * time.Second}})
	failed := state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("a")}, Failed: true}}
	clustertest.Diff(t, "too early at once", true, errors.Is(c.CheckCommand(failed), ErrTooEarly))
	clock.advance(11 * time.Second)
	clustertest.Check(t, c.CheckCommand(failed))

	clustertest.Commit(t, raft, failed)
	clustertest.Diff(t, "voters may change while the rest of the lease runs", false, c.MayChangeVoters())
}
