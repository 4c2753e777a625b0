package membership

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/storage"
)

const (
	askLimit = 500 * time.Millisecond
	// voteDoubt is how long a node does not vote for a leader unless enough others have answered.
	voteDoubt = 2 * time.Second
	// askEach and askAgainAfter are the pauses before members that did not answer are asked again: before this node votes, and then.
	askEach       = 100 * time.Millisecond
	askAgainAfter = 5 * time.Second
)

// AskBeforeVoting asks the voters and some other members about this node's disk and membership, until all have answered. Until enough have, or had
// time to, this node neither votes nor stands for election.
func (m *Verifier) AskBeforeVoting(ctx context.Context) error {
	began, voters := time.Now(), m.findMembersInLog()
	absent, silent := m.askAll(ctx, askLimit, votersAndSome(m.Peers.List(), voters))
	for !enoughAnswered(voters, m.Self.Node, silent) && time.Since(began) < voteDoubt && loop.Sleep(ctx, askEach) {
		var gone bool
		gone, silent = m.askAll(ctx, askLimit, silent)
		absent = absent || gone
	}
	m.Raft.DisableCampaign(absent)
	m.Reports.Resume(nil) // virtual routers need not wait for further answers
	for said := false; ; {
		m.Raft.SetVerified(enoughAnswered(voters, m.Self.Node, silent))
		m.Raft.Commits().Notify() // this node may promise addresses now
		if back := m.Raft.RolledBack(); back != nil && !said {
			m.Log.Error(back.Error())
			said = true
		}
		if len(silent) == 0 || !loop.Sleep(ctx, askAgainAfter) {
			return nil
		}
		_, silent = m.askAll(ctx, askLimit, silent) // a member that answers late may know of newer content of this disk
		voters = m.Raft.VoterNames()                // one that is lost for good is removed or replaced, and never answers
	}
}

// askedOthers is how many members a node asks about itself beside the voters. When a large cluster starts or loses its leader, all nodes ask. If
// each asked all others, a hundred hosts would make ten thousand connections at once, and have no time to elect a leader.
const askedOthers = 5

// votersAndSome returns the voters among some members, and a few of the others, chosen at random.
func votersAndSome(members []storage.Peer, voters []string) []storage.Peer {
	chosen := slices.Clone(voters)
	for _, i := range rand.Perm(len(members)) {
		if name := members[i].Name; len(chosen) < len(voters)+askedOthers && !slices.Contains(chosen, name) {
			chosen = append(chosen, name)
		}
	}
	return slices.DeleteFunc(members, func(p storage.Peer) bool { return !slices.Contains(chosen, p.Name) })
}

// enoughAnswered reports whether enough voters have answered: of every majority that this node was part of, one other member
// is among them.
func enoughAnswered(voters []string, self string, silent []storage.Peer) bool {
	mute := 0
	for _, voter := range voters {
		if voter != self && slices.ContainsFunc(silent, func(p storage.Peer) bool { return p.Name == voter }) {
			mute++
		}
	}
	return mute == 0 || mute < len(voters)/2
}

// findMembersInLog adds members that are in the log but were not written down before this node was killed. One of them may
// lead the cluster now. It returns the voters.
func (m *Verifier) findMembersInLog() (voters []string) {
	foreseen, _, err := m.Raft.StateAtLogEnd()
	if err != nil {
		m.Log.Warn("cannot look for members in the log", "error", err)
		return nil
	}
	var more []storage.Peer
	for name, n := range foreseen.Nodes {
		if name != m.Self.Node {
			more = append(more, storage.Peer{Name: name, Gossip: n.Gossip, Address: n.Address})
		}
	}
	m.Peers.Add(more)
	m.Raft.ObserveState(foreseen)
	return foreseen.Voters.Names
}

// askAll asks members about this node. It also finds out whether the cluster was recovered without this node, before the node
// takes part in anything. absent: a member says that this node was removed. silent: those that did not answer.
func (m *Verifier) askAll(ctx context.Context, limit time.Duration, peers []storage.Peer) (absent bool, silent []storage.Peer) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answered := map[string]bool{}
	for p, a := range loop.Parallel(peers, func(p storage.Peer) *presence {
		a := new(presence)
		if m.Calls.Call(ctx, p.Address, "presence", presenceCall{Node: m.Self.Node, Incarnation: m.Self.Incarnation}, a) != nil {
			return nil
		}
		return a
	}) {
		if a == nil {
			silent = append(silent, p)
			continue
		}
		answered[p.Name] = p.Name != ""
		m.Reports.Resume(a.Routers)
		absent = absent || !a.Present && a.Config >= m.Raft.NewestConfig() // an older configuration says nothing
		m.Raft.Compare(a.Disk.DataDirID, a.Disk.End, a.Committed)
		if err := m.Raft.ConfirmCommitted(a.Committed); err != nil {
			m.Log.Warn("cannot apply the committed entries", "error", err)
		}
	}
	silent = slices.DeleteFunc(silent, func(p storage.Peer) bool { return answered[p.Name] }) // it has moved
	return absent, silent
}
