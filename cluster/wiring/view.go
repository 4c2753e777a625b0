package wiring

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// View returns the newest state that is known to be committed.
func (m *Member) View() *state.State { return m.Raft.View() }

// Me returns this node's entry in a state. It returns nil if there is none, or if the entry has another data
// directory.
func (m *Member) Me(view *state.State) *state.Node {
	return m.Self.EntryIn(view)
}

// await waits until a condition holds. It is checked after each change that this node notices.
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

// ErrEnded is returned by every wait that is still in progress when Run returns.
var ErrEnded = errors.New("this node's membership ended meanwhile; try again")

// IsCurrent reports whether a state has registered this process, and is therefore newer than its start.
func (m *Member) IsCurrent(view *state.State) bool {
	me := m.Me(view)
	return me != nil && me.Incarnation == m.Self.Incarnation
}

// CatchUpAfterStart waits until the view is newer than this process's start. Before that it may be empty, or as old as
// the last snapshot.
func (m *Member) CatchUpAfterStart(ctx context.Context) error {
	if m.IsCurrent(m.View()) {
		return nil
	}
	return m.Proposer.CatchUp(ctx)
}

// ActiveGroups returns the generation of each group whose addresses are on this host. The caller must not modify the
// map.
func (m *Member) ActiveGroups() map[string]uint64 { return m.addresses.Active().Groups }

// ForeignAddresses returns the virtual IPs on this host that vipd did not add.
func (m *Member) ForeignAddresses() []serving.ForeignAddress {
	virtual, _ := m.addresses.ForeignAddresses()
	return virtual
}
