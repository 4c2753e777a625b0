package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/e2e/poll"
)

// slowLogs delays every write to the log.
type slowLogs struct {
	raft.LogStore
	delay time.Duration
}

func (s slowLogs) StoreLogs(logs []*raft.Log) error {
	time.Sleep(s.delay)
	return s.LogStore.StoreLogs(logs)
}

// A learner counts towards the quorum as soon as its promotion is in the leader's log. With one voter dead, the leader
// remembered it at once, and must not step down while the learner is still writing.
func TestSlowLearnerReplacesDeadVoter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, c := threeVoters(t)
		d := newPeer(t, "d", false)
		d.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, 2 * heartbeatTimeout} }
		d.restart()
		a.propose(joinCommand("d"), startedCommand("d"))
		a.asLeader(func() error { return a.AddLearner("d", d.address) })
		c.stop()
		time.Sleep(time.Minute)
		term := a.Term()
		check(t, a.AddVoter("d", d.address))
		time.Sleep(3 * heartbeatTimeout)
		diff(t, "the leader's term", term, a.Term())
	})
}

// Voter c responds to heartbeats, but needs a minute for each write.
func TestLaggingVoterDelaysAChangeOnlyBriefly(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, c := threeVoters(t)
		c.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, time.Minute} }
		c.restart()
		a.propose(joinCommand("d"))
		// A request fails on each connection from before the restart. The next heartbeat shows that c is responsive.
		time.Sleep(heartbeatTimeout)

		began := time.Now()
		a.AwaitReplication("d")
		diff(t, "the wait before a change of another server", replicationTimeout, time.Since(began))

		began = time.Now()
		a.AwaitReplication("c")
		diff(t, "the wait before a change of the lagging voter", 0, time.Since(began))
	})
}

// A learner that responds to heartbeats has not necessarily accepted any entry.
func TestLearnerSharesTheLogOnlyAfterStoringEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := threeVoters(t)
		d := newPeer(t, "d", false)
		d.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, 2 * heartbeatTimeout} }
		d.restart()
		a.asLeader(func() error { return a.AddLearner("d", d.address) })
		time.Sleep(heartbeatTimeout)
		diff(t, "reaches d", true, a.Reaches("d"))
		diff(t, "d shares the log while it is still writing", false, a.SharesLog("d"))
		poll.Until(t, "d shares the log", func() bool { return a.SharesLog("d") })
	})
}

func TestDeadLearnerIsNotPromoted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := threeVoters(t)
		d := newPeer(t, "d", false)
		a.asLeader(func() error { return a.AddLearner("d", d.address) })
		d.awaitView(a)
		d.stop()
		time.Sleep(time.Millisecond)
		if err := a.AddVoter("d", d.address); err == nil || a.Servers()["d"] != state.Learner {
			t.Errorf("AddVoter returned %v, and d is a %s; want an error and a learner", err, a.Servers()["d"])
		}
	})
}

func TestTransferToVoterThatIsStillWriting(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const delay = 50 * time.Millisecond
		a, b, _ := threeVoters(t)
		b.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, delay} }
		b.restart()
		a.propose(joinCommand("d"))
		b.awaitView(a)
		a.propose(joinCommand("e"), joinCommand("f"))
		time.Sleep(delay * 3 / 2) // b is writing the second entry
		check(t, a.Transfer(t.Context(), "b"))
		poll.Until(t, "b leads", b.Leads)
	})
}
