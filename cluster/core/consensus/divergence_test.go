package consensus

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/e2e/poll"
	"vipd/storage"
)

// forked returns three stopped voters whose logs were written by two leaders of the same term. a and c have the
// entries of one leader; b has those of the other, and one more.
func forked(t *testing.T) (a, b, c *peer) {
	t.Helper()
	a, b, c = threeVoters(t)
	b.awaitView(a)
	c.awaitView(a)
	term, last := a.lastEntry()
	for _, p := range []*peer{a, b, c} {
		poll.Until(t, p.name+" has the whole log", func() bool {
			_, end := p.lastEntry()
			return end == last
		})
	}
	for _, p := range []*peer{a, b, c} {
		p.stop()
	}
	a.write(term+1, last, joinCommand("x"), joinCommand("y"))
	b.write(term+1, last, joinCommand("z"), joinCommand("y"), joinCommand("more"))
	c.write(term+1, last, joinCommand("x"), joinCommand("y"))
	return a, b, c
}

// write appends commands after entry last to the log of a stopped node.
func (p *peer) write(term, last uint64, commands ...state.Command) {
	p.t.Helper()
	dir, err := storage.Open(p.path)
	check(p.t, err)
	stores, err := dir.OpenRaft(Logger(quiet()))
	check(p.t, err)
	check(p.t, stores.Stable.SetUint64(keyTerm, term))
	for i, cmd := range commands {
		check(p.t,
			stores.Logs.StoreLog(&raft.Log{
				Index: last + 1 + uint64(i), Term: term, Type: raft.LogCommand, Data: encode(p.t, cmd),
			}))
	}
	check(p.t, errors.Join(stores.Close(), dir.Close()))
}

// expectOnlyMinorityDiverges waits until b marks its log as diverged, and checks that the others keep theirs.
func expectOnlyMinorityDiverges(t *testing.T, b, leader, follower *peer) {
	t.Helper()
	poll.Until(t, "b marks its log as diverged", func() bool { return errors.Is(b.stores.Err(), storage.ErrDamaged) })
	leader.propose(joinCommand("after"))
	follower.awaitView(leader)
	check(t, errors.Join(leader.stores.Err(), follower.stores.Err()))
	if n := leader.View().Nodes; n["x"] == nil || n["z"] != nil {
		t.Error("the leader has the state of the minority")
	}
}

// A node whose log differs from the majority's only in content must notice that.
func TestMinorityDiscardsItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := forked(t)
		for _, p := range []*peer{a, c, b} {
			p.start(false)
		}
		late := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(b.address)},
		}
		lastTerm, lastIndex := b.lastEntry()
		late.Term = lastTerm
		late.PrevLogTerm = lastTerm
		late.PrevLogEntry = lastIndex - 1 // an index that c also has
		late.LeaderCommitIndex = late.PrevLogEntry
		b.log.proofFor(late).attachTo(late)
		a.lead(c)
		expectOnlyMinorityDiverges(t, b, a, c)
		// A delayed append from b's term as leader must not harm c.
		check(t,
			a.transport.NetworkTransport.AppendEntries("c", dialTarget("c", raft.ServerAddress(c.address)), late,
				new(raft.AppendEntriesResponse)))
		check(t, c.stores.Err())
	})
}

// The minority's log is the newest by Raft's rules, so its node wins the election. The majority must still keep its
// log.
func TestMajorityKeepsItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := forked(t)
		b.start(false)
		end := b.LastPersisted()
		for _, p := range []*peer{a, c} {
			p.remembered = &end // so b leads first
			p.start(false)
		}
		poll.Until(t, "b leads", b.Leads)
		for _, p := range []*peer{a, c} {
			p.VoteGuard.mu.Lock()
			p.rollback = nil
			p.VoteGuard.mu.Unlock()
		}
		poll.Until(t, "b steps down", func() bool { return !b.Leads() })
		request := &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{
				ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(b.address),
			}, Term: b.Term() + 1,
		}
		request.LastLogTerm, request.LastLogIndex = b.lastEntry()
		for _, p := range []*peer{a, c} {
			var response raft.RequestVoteResponse
			err := b.transport.RequestVote(raft.ServerID(p.name), raft.ServerAddress(p.address), request, &response)
			if err == nil {
				t.Errorf("%s responded to b's vote request: %+v", p.name, response)
			}
		}
		a.DisableCampaign(false)
		c.DisableCampaign(false)
		poll.Until(t, "a or c leads", func() bool { return a.Leads() || c.Leads() })
		leader, follower := a, c
		if c.Leads() {
			leader = c
			follower = a
		}
		expectOnlyMinorityDiverges(t, b, leader, follower)
	})
}
