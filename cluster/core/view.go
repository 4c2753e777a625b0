package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// View returns the newest state that is known to be committed.
func (c *Core) View() *state.State { return c.Raft.View() }

// Me returns this node's entry in a state. It returns nil if there is none, or if the entry has another data
// directory.
func (c *Core) Me(view *state.State) *state.Node {
	return c.Self.EntryIn(view)
}

// WaitForState waits until the view meets a condition. The condition is checked after each change in the core, and when
// one of the given topics is notified.
func (c *Core) WaitForState(ctx context.Context, wanted func(*state.State) bool, also ...*loop.Topic) error {
	met := func() (bool, error) { return wanted(c.View()), nil }
	if err := loop.Await(ctx, met, slices.Concat(c.changes, also)...); err != nil {
		return fmt.Errorf("wait for the cluster's state: %w", err)
	}
	return nil
}

// ErrEnded is returned by every wait that is still in progress when the member has stopped.
var ErrEnded = errors.New("this node's membership ended meanwhile; try again")

// CatchUpAfterStart waits until the view is newer than this process's start. Before that it may be empty, or as old as
// the last snapshot.
func (c *Core) CatchUpAfterStart(ctx context.Context) error {
	if c.Self.IsRegisteredIn(c.View()) {
		return nil
	}
	return c.Proposer.CatchUp(ctx)
}
