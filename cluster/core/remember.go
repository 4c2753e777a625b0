package core

import (
	"context"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/storage"
)

// aloneAfter is how long a starting node waits for a peer before it relies on what its own disk says is committed.
const aloneAfter = 2 * time.Second

// rememberSpec lets the VRRP fallback work on a host that restarts while no peer is running.
//
// Raft does not persist its commit index, so such a host would not know its specification. While some group has the
// fallback, the node therefore records how far it has applied the log. That gives it no lease and no vote: a voter
// still waits until a commit has recorded its new process.
func (c *Core) rememberSpec(ctx context.Context) error {
	commits := loop.Subscribe(c.Raft.Commits().Later())
	remembered := c.Stores.Voter.Applied()
	aloneAt := time.Now().Add(aloneAfter)
	var savedSpec uint64
	loop.Run(ctx, commits, func() time.Duration {
		if view := c.View(); view.Index >= remembered.Index {
			c.Stores.Voter.SetApplied(c.appliedEntry(view))
			if view.SpecIndex != savedSpec && (remembered.Index != 0 || hasFallback(view)) {
				c.Stores.CheckDisk() // Other commands can wait for the next write.
			}
			savedSpec = view.SpecIndex
			return loop.UntilWoken
		}
		if wait := time.Until(aloneAt); wait > 0 {
			return wait
		}
		position := consensus.LogPosition{Term: remembered.Term, Index: remembered.Index, Checksum: remembered.Checksum}
		if err := c.Raft.ConfirmCommitted(position); err != nil {
			c.Log.Warn("cannot load the last specification, so the VRRP fallback cannot start", "error", err)
		}
		return loop.UntilWoken
	})
	return nil
}

// appliedEntry returns the last entry of a view, or zero if no group needs it to be remembered.
func (c *Core) appliedEntry(view *state.State) storage.Entry {
	if !hasFallback(view) {
		return storage.Entry{}
	}
	position := c.Raft.PositionOf(view.Index)
	return storage.Entry{Term: position.Term, Index: position.Index, Checksum: position.Checksum}
}

func hasFallback(view *state.State) bool {
	for _, g := range view.Catalog().VRRP {
		if g.FallsBack() {
			return true
		}
	}
	return false
}
