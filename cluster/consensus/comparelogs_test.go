package consensus

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"vipd/cluster/state"
	"vipd/storage"
)

// forked returns three stopped voters. Two leaders of one term have written to their logs, because a voter forgot its vote: a
// and c have the entries of one of them, b has those of the other, and more.
func forked(t *testing.T) (a, b, c *peer) {
	t.Helper()
	a, b, c = three(t)
	b.follows(a)
	c.follows(a)
	term, last := a.LogEnd()
	for _, p := range []*peer{a, b, c} {
		eventually(t, p.name+" has the whole log", func() bool { _, end := p.LogEnd(); return end == last })
	}
	for _, p := range []*peer{a, b, c} {
		p.stop()
	}
	a.write(term+1, last, joining("x"), joining("y"))
	b.write(term+1, last, joining("z"), joining("y"), joining("more"))
	c.write(term+1, last, joining("x"), joining("y"))
	return a, b, c
}

// write appends commands to the log of a stopped node, whose last entry is given.
func (p *peer) write(term, last uint64, commands ...state.Command) {
	p.t.Helper()
	dir, err := storage.Open(p.path)
	check(p.t, err)
	stores, err := dir.OpenRaft(Logger(quiet()))
	check(p.t, err)
	check(p.t, stores.Stable.SetUint64(keyTerm, term))
	for i, cmd := range commands {
		check(p.t, stores.Logs.StoreLog(&raft.Log{Index: last + 1 + uint64(i), Term: term, Type: raft.LogCommand, Data: encode(p.t, cmd)}))
	}
	check(p.t, errors.Join(stores.Close(), dir.Close()))
}

// onlyGivesUp waits until b gives up its log, and checks that the others go on with theirs.
func onlyGivesUp(t *testing.T, b, leader, follower *peer) {
	t.Helper()
	eventually(t, "b gives up its log", func() bool { return errors.Is(b.stores.Err(), storage.ErrDamaged) })
	leader.propose(joining("after"))
	follower.follows(leader)
	check(t, errors.Join(leader.stores.Err(), follower.stores.Err()))
	if n := leader.View().Nodes; n["x"] == nil || n["z"] != nil {
		t.Error("the leader has the state of the minority")
	}
}

// A node whose log differs from the majority's in contents only finds out. So no two nodes go on with different states.
func TestMinorityGivesUpItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := forked(t)
		for _, p := range []*peer{a, c, b} {
			p.start(false)
		}
		late := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(b.address)}}
		late.PrevLogTerm, late.PrevLogEntry = b.LogEnd()
		late.Term, late.PrevLogEntry = late.PrevLogTerm, late.PrevLogEntry-1 // which c has, too
		late.LeaderCommitIndex = late.PrevLogEntry
		b.log.addProof(late)
		a.lead(c)
		onlyGivesUp(t, b, a, c)
		// What b sent when it led arrives only now.
		check(t, b.transport.NetworkTransport.AppendEntries("c", dialTarget("c", raft.ServerAddress(c.address)), late, new(raft.AppendEntriesResponse)))
		check(t, c.stores.Err())
	})
}

// By Raft's rules, the minority's log is the newest, so the minority's node is elected. The majority keeps its own log
// nevertheless.
func TestMajorityKeepsItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := forked(t)
		b.start(false)
		end := b.LastPersisted()
		for _, p := range []*peer{a, c} {
			p.needs = &end // so b leads first
			p.start(false)
		}
		eventually(t, "b leads", b.Leads)
		for _, p := range []*peer{a, c} {
			p.VoteGuard.mu.Lock()
			p.back = nil
			p.VoteGuard.mu.Unlock()
		}
		eventually(t, "b resigns", func() bool { return !b.Leads() })
		ask := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(b.address)}, Term: b.Term() + 1}
		ask.LastLogTerm, ask.LastLogIndex = b.LogEnd()
		for _, p := range []*peer{a, c} {
			var answer raft.RequestVoteResponse
			if err := b.transport.RequestVote(raft.ServerID(p.name), raft.ServerAddress(p.address), ask, &answer); err == nil {
				t.Errorf("%s votes for b again: %+v", p.name, answer)
			}
		}
		a.DisableCampaign(false)
		c.DisableCampaign(false)
		eventually(t, "a or c leads", func() bool { return a.Leads() || c.Leads() })
		leader, follower := a, c
		if c.Leads() {
			leader, follower = c, a
		}
		onlyGivesUp(t, b, leader, follower)
	})
}
