package member

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// View returns the newest state that is known to be committed.
func (m *Member) View() *state.State { return m.Raft.View() }

// Me returns this node's entry in a state; nil if there is none, or if it belongs to another data directory.
func (m *Member) Me(view *state.State) *state.Node {
	return m.Self.EntryIn(view)
}

// await checks a condition now and after each change that this node notices, until it is met.
func (m *Member) await(ctx context.Context, met func() (bool, error)) error {
	return loop.Await(ctx, met, m.changes...)
}

// WaitFor waits until the view meets a condition.
func (m *Member) WaitFor(ctx context.Context, wanted func(*state.State) bool) error {
	if err := m.await(ctx, func() (bool, error) { return wanted(m.View()), nil }); err != nil {
		return fmt.Errorf("wait for the cluster's state: %w", err)
	}
	return nil
}

// ErrEnded ends all waits for a change when Run returns.
var ErrEnded = errors.New("this node's membership ended meanwhile; try again")

// IsCurrent reports whether a state is not older than this node's start: it names this process.
func (m *Member) IsCurrent(view *state.State) bool {
	me := m.Me(view)
	return me != nil && me.Incarnation == m.Self.Incarnation
}

// CatchUpAfterStart returns when the view is not older than this node's start. Before that it may be empty, or as old as the newest
// snapshot.
func (m *Member) CatchUpAfterStart(ctx context.Context) error {
	if m.IsCurrent(m.View()) {
		return nil
	}
	return m.Proposer.CatchUp(ctx)
}

// ActiveGroups returns the groups whose addresses this host has, with the serials of their assignments. The result must not be
// changed.
func (m *Member) ActiveGroups() map[string]uint64 { return m.addresses.Active().Groups }

// ForeignAddresses returns virtual addresses on this host that vipd did not put there.
func (m *Member) ForeignAddresses() []health.ForeignAddress {
	virtual, _ := m.addresses.ForeignAddresses()
	return virtual
}
