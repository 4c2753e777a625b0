package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// At rest a voter gets less than three requests a second, and a learner next to none. Both hear of a command at once nevertheless.
func TestFollowersAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // not beside other tests, whose writes would count
		perMinute := func() int64 {
			time.Sleep(time.Minute)
			before := written.Load()
			time.Sleep(time.Minute)
			return (written.Load() - before) / 2 // each has an answer
		}
		a, b, _ := three(t)
		toVoters := perMinute()
		learner := newPeer(t, "d", false)
		a.propose(joining("d"), registering("d"))
		a.asLeader(func() error { return a.AddLearner("d", learner.address) })
		if toLearner := perMinute() - toVoters; toVoters > 2*160 || toLearner > 20 {
			t.Errorf("%d requests a minute to two voters, and %d to a learner", toVoters, toLearner)
		}
		a.propose(joining("e"))
		time.Sleep(4 * commitDelay)
		for _, p := range []*peer{b, learner} {
			leader, _ := p.Leader()
			diff(t, p.name+"'s leader", "a", leader)
			diff(t, p.name+"'s state", a.View().Index, p.View().Index)
		}
	})
}

// A learner's entries are gathered, but not if enough are waiting.
func TestLearnerCatchesUpWithoutPauses(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := three(t)
		learner := newPeer(t, "d", false)
		a.propose(joining("d"), registering("d"))
		for range 20 * maxBatch {
			a.propose(state.Command{SetPause: &state.SetPause{}})
		}
		a.asLeader(func() error { return a.AddLearner("d", learner.address) })
		time.Sleep(5 * gatherPerMember)
		diff(t, "its log", a.log.end().index, learner.log.end().index)
	})
}

// slowLogs takes a while to store entries.
type slowLogs struct {
	raft.LogStore
	takes time.Duration
}

func (s slowLogs) StoreLogs(logs []*raft.Log) error {
	time.Sleep(s.takes)
	return s.LogStore.StoreLogs(logs)
}

// A learner counts for the leader's majority as soon as its promotion is in the leader's log. With a dead voter, the leader needs it then, and
// must not take it for silent because it got so few heartbeats, or because it is writing.
func TestLearnerReplacesADeadVoter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, c := three(t)
		d := newPeer(t, "d", false)
		d.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, 2 * heartbeat} }
		d.restart()
		a.propose(joining("d"), registering("d"))
		a.asLeader(func() error { return a.AddLearner("d", d.address) })
		c.stop()
		time.Sleep(time.Until(loop.NextBeat(time.Now().Add(time.Minute), learnerPause)) + learnerPause/2)
		term := a.Term()
		check(t, a.AddVoter("d", d.address))
		time.Sleep(3 * heartbeat)
		diff(t, "the leader's term", term, a.Term())
	})
}

// Its promotion could cost the majority.
func TestSilentLearnerIsNotPromoted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := three(t)
		d := newPeer(t, "d", false)
		a.asLeader(func() error { return a.AddLearner("d", d.address) })
		d.follows(a)
		d.stop()
		if err := a.AddVoter("d", d.address); err == nil || a.Servers()["d"] != state.Learner {
			t.Errorf("it is a %s: %v", a.Servers()["d"], err)
		}
	})
}

// Raft then asks the follower once more what it has, although there is nothing new.
func TestTransferToWhoIsStillWriting(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, _ := three(t)
		b.wrapLogs = func(s raft.LogStore) raft.LogStore { return slowLogs{s, 10 * commitDelay} }
		b.restart()
		a.propose(joining("d"))
		b.follows(a)
		a.propose(joining("e"), joining("f"))
		time.Sleep(15 * commitDelay) // b writes the second entry, and knows that it is committed
		check(t, a.Transfer(t.Context(), "b"))
		eventually(t, "b leads", b.Leads)
	})
}

// A notice of a commit and the next append are on their way at once. If the notice's answer comes last, the append's notice is still due.
func TestAnswersOutOfOrder(t *testing.T) {
	f, now := &follower{}, time.Now()
	answer := func(term, has, committed uint64) {
		f.agreed(&raft.AppendEntriesRequest{Term: term, PrevLogEntry: has, LeaderCommitIndex: committed}, now)
	}
	known := func() []uint64 { return []uint64{f.known().has, f.known().committed} }
	answer(2, 8, 7)
	answer(2, 7, 6)
	diff(t, "after a late answer", []uint64{8, 7}, known())
	answer(4, 7, 7)
	diff(t, "after another leader has cut the log short", []uint64{7, 7}, known())
	answer(2, 9, 8)
	diff(t, "after an answer of the former term", []uint64{7, 7}, known())
}
