package control

import (
	"context"
	"time"

	"vipd/cluster/loop"
)

// pausedHandoverTimeout is how long a node that stops during a pause waits for the leader to move its groups.
const pausedHandoverTimeout = 2 * time.Second

// SetStopping makes the node hand over all its groups and tell the leader to give it no more, or ends that.
func (c *Control) SetStopping(stopping bool) {
	c.Addresses.SetStopping(stopping)
	c.reporter.SetStopping(stopping)
}

// HandOver is SetStopping for a node whose groups should stay up. During a pause no successor claims a group by itself, so the
// node first has the leader move them.
func (c *Control) HandOver(ctx context.Context) {
	if c.awaitsSuccessor() {
		c.reporter.SetStopping(true)
		ctx, cancel := context.WithTimeout(ctx, pausedHandoverTimeout)
		defer cancel()
		isDone := func() (bool, error) { return !c.awaitsSuccessor(), nil }
		// After a timeout, the leader assigns the groups once it has learned of the stop.
		_ = loop.Await(ctx, isDone, c.core.Raft.Commits(), c.core.Lease.Changes(), c.Addresses.ActiveChanged())
	}
	c.SetStopping(true)
}

// awaitsSuccessor reports whether, during a pause, another node has yet to claim a group that this one serves. The voters would take
// an address that is released before then for vacant, and its next holder would first probe it for a conflict.
func (c *Control) awaitsSuccessor() bool {
	view := c.core.Raft.View()
	for group := range c.Addresses.Active().Groups {
		if a := view.Assignments[group]; a != nil && (len(a.Next) > 0 || (a.Holder != "" && a.Holder != c.core.Self.Node)) {
			return view.Paused != nil && c.core.Lease.HasLease()
		}
	}
	return false
}
