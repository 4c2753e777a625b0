package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// commitDelay lets a failover that a commit has started run first, and combines commits that follow each other.
const commitDelay = 5 * time.Millisecond

// notifyOfCommit tells a follower that has stored the entries of an append when they are committed. Raft itself tells the
// follower only with the next append, which is not sent before something else is proposed.
func (t *transport) notifyOfCommit(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest) {
	last := args.Entries[len(args.Entries)-1]
	if args.LeaderCommitIndex >= last.Index {
		return // the append has said that
	}
	notice := *args // without entries, it only has the index up to which the follower's log is committed
	notice.PrevLogEntry, notice.PrevLogTerm, notice.LeaderCommitIndex, notice.Entries = last.Index, last.Term, last.Index, nil
	t.notices.Go(func() {
		for committed := false; !committed; {
			if !loop.Sleep(t.closing, commitDelay) {
				return
			}
			if t.follower(id).known().has != last.Index || !t.leadsIn(args.Term) {
				return // the next append or notice covers these entries, or another leader may have replaced them
			}
			committed = isCommitted(last.Index, args.Term, t.log.raft.Load().CommitIndex, t.leadsIn)
		}
		// A failed one is not repeated, because Raft sends an append then, which has the same effect.
		_ = t.send(id, target, &notice, new(raft.AppendEntriesResponse))
	})
}

// isCommitted reports whether an entry that this leader sent in a term is committed. It asks last whether this node still
// leads: another leader may have committed a different entry in place of this one.
func isCommitted(index, term uint64, committed func() uint64, leadsIn func(term uint64) bool) bool {
	return committed() >= index && leadsIn(term)
}
