package consensus

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// Raft sends each follower eight requests a second, whether or not it has anything to say. Each of them wakes both hosts, and a witness may
// be behind a line that is paid by volume. So a request that brings a follower nothing new waits here until the follower needs it.

// Intervals of the heartbeats to a follower that answers.
const (
	voterPause   = 4 * heartbeat / 10
	witnessPause = 8 * heartbeat / 10 // while the leader has a majority without it
	learnerPause = 12 * voterPause    // while it has a lease
)

// In a large cluster, a learner gets the entries of a busy time together: after an append, the next one waits for a time that grows with the
// members. Each append costs every learner two syncs, and no commit waits for a learner.
const (
	gatherPerMember = 4 * time.Millisecond
	maxGather       = 400 * time.Millisecond
	maxBatch        = 64 // entries in an append; after a full one, more are waiting
)

// follower is what a leader knows of another member.
type follower struct {
	wanted  loop.Topic    // its waiting requests may be needed now, see forget and hurry
	calling chan struct{} // capacity 1: full during a request to a learner
	hurries atomic.Int32  // see hurry

	mu       sync.Mutex
	progress progress
}

// progress is what the answers of a follower say.
type progress struct {
	term      uint64    // of this leader
	has       uint64    // its newest entry; 0: not known
	committed uint64    // the newest entry that it knows to be committed
	asked     time.Time // when the newest request was sent that it has answered
}

// follower returns what this node knows of another member.
func (t *transport) follower(id raft.ServerID) *follower {
	f, known := t.followers.Load(id)
	if !known {
		f, _ = t.followers.LoadOrStore(id, &follower{calling: make(chan struct{}, 1)})
	}
	return f.(*follower)
}

func (f *follower) known() progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.progress
}

// agreed records that a follower has accepted a request, which was sent at a time. Answers come in any order, and within a term a follower
// loses nothing.
func (f *follower) agreed(args *raft.AppendEntriesRequest, sent time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &f.progress
	if args.Term > p.term {
		*p = progress{term: args.Term}
	}
	if args.Term == p.term {
		p.has, p.committed, p.asked = max(p.has, args.PrevLogEntry+uint64(len(args.Entries))), max(p.committed, args.LeaderCommitIndex), sent
	}
}

// forget ends all waiting: nobody knows what the follower has now.
func (f *follower) forget() {
	f.mu.Lock()
	f.progress.has, f.progress.committed = 0, 0
	f.mu.Unlock()
	f.wanted.Notify()
}

// hurry lets no request wait until done is called. Raft passes the leadership on only after an answer, even if the request brings nothing.
// See also [Node.AddVoter].
func (f *follower) hurry() (done func()) {
	f.hurries.Add(1)
	f.wanted.Notify()
	return func() { f.hurries.Add(-1) }
}

// awaitNeed returns when a follower needs a request: at once if that has entries, a heartbeat when it is due, and one without entries unless the
// follower knows that the whole log is committed. Heartbeats are due at the same instants for all followers.
func (t *transport) awaitNeed(id raft.ServerID, args *raft.AppendEntriesRequest) {
	if len(args.Entries) > 0 {
		return
	}
	f, ctx, pause := t.follower(id), t.closing, t.pause(id)
	if isHeartbeat(args) {
		limited, cancel := context.WithDeadline(ctx, loop.NextBeat(f.known().asked, pause))
		defer cancel()
		ctx = limited
	}
	_ = loop.Await(ctx, func() (bool, error) {
		switch known := f.known(); {
		case known.has == 0 || f.hurries.Load() > 0 || !t.leadsIn(args.Term):
			return true, nil
		case isHeartbeat(args):
			return t.pause(id) < pause, nil
		default:
			return known.has != t.log.end().index || known.committed < known.has, nil
		}
	}, &f.wanted, &t.log.grown, &t.right.fsm.commits, &t.elections)
}

// pause returns the interval of the heartbeats to a follower.
func (t *transport) pause(id raft.ServerID) time.Duration {
	switch view := t.right.fsm.view.Load(); {
	case t.isLiveLearner(id):
		return learnerPause
	case view.Nodes[string(id)].IsWitness() && t.hasMajorityWithout(id):
		return witnessPause
	}
	return voterPause
}

func (t *transport) isLiveLearner(id raft.ServerID) bool {
	view := t.right.fsm.view.Load()
	return view.Nodes[string(id)].Live() && !view.Votes(string(id))
}

// hasMajorityWithout reports whether a majority has answered lately without a voter.
func (t *transport) hasMajorityWithout(id raft.ServerID) bool {
	voters, others := t.right.fsm.view.Load().Voters.Names, 1 // this node
	for _, voter := range voters {
		if voter != string(id) && time.Since(t.follower(raft.ServerID(voter)).known().asked) < witnessPause {
			others++
		}
	}
	return others > len(voters)/2
}

// send sends a request to a follower at once, and records the answer. A learner gets one at a time, so that one connection is enough:
// Raft has a buffer of 256 KiB for each.
func (t *transport) send(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	f := t.follower(id)
	if t.isLiveLearner(id) && f.hurries.Load() == 0 {
		f.calling <- struct{}{}
		defer func() { <-f.calling }()
	}
	proven, sent := *args, time.Now()
	t.log.addProof(&proven)
	err := t.NetworkTransport.AppendEntries(id, dialTarget(id, target), &proven, resp)
	if t.recordReach(id, err == nil); err == nil && resp.Success {
		f.agreed(args, sent)
	} else {
		f.forget()
	}
	return err
}

// gather waits after an append to a learner, see gatherPerMember. One that leaves has to hear of that before Raft drops it.
func (t *transport) gather(id raft.ServerID) {
	if !t.isLiveLearner(id) {
		return
	}
	f := t.follower(id)
	limited, cancel := context.WithTimeout(t.closing, min(gatherPerMember*time.Duration(len(t.right.fsm.view.Load().Nodes)), maxGather))
	defer cancel()
	_ = loop.Await(limited, func() (bool, error) {
		n := t.right.fsm.view.Load().Nodes[string(id)]
		return n == nil || n.Leaving || f.hurries.Load() > 0, nil
	}, &f.wanted, &t.right.fsm.commits)
}
