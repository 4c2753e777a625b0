package wiring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// stop releases all addresses, which their successors acquire within milliseconds, and transfers leadership.
func (m *Member) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, m.handOverTimeout())
	defer cancel()
	if err := m.handOver(ctx, func(string) {}); err != nil {
		m.Log.Warn("stopped before everything was handed over", "error", err)
	}
	m.Gossip.Leave()
}

// stopDropped releases the addresses of a superseded node, which has no cluster to hand them to.
func (m *Member) stopDropped(context.Context) { m.Control.Addresses.SetStopping(true) }

func (m *Member) handOverTimeout() time.Duration {
	for _, g := range m.View().Groups {
		if g.Release != nil || g.Service != "" {
			return stopTimeout + releaseTimeout
		}
	}
	return stopTimeout
}

// ReleaseGroups hands all groups to their successors, and ends a restart-hold. The node claims no group afterwards, but
// keeps voting.
func (m *Member) ReleaseGroups(ctx context.Context, progress api.Progress) error {
	ctx, cancel := context.WithTimeout(ctx, m.handOverTimeout())
	defer cancel()
	if held := slices.Sorted(maps.Keys(m.ActiveGroups())); len(held) > 0 {
		progress("handing over " + strings.Join(held, ", "))
	}
	m.RestartHold.ExtendUntil(0)
	m.Control.HandOver(ctx)
	// Without a quorum no release is acknowledged, and the leases simply expire.
	for !m.Control.Addresses.HasReleasedAll() || (m.HasLease() && !m.Lease.Status().Settled) {
		if !loop.Sleep(ctx, time.Millisecond) {
			return fmt.Errorf("release the addresses: %w", ctx.Err())
		}
	}
	return nil
}

// handOver releases all addresses, tells the cluster that this daemon is stopping, and transfers leadership.
func (m *Member) handOver(ctx context.Context, progress api.Progress) error {
	m.Core.SetStopping(true)
	if err := m.ReleaseGroups(ctx, progress); err != nil {
		return err
	}
	m.handOverConnections(ctx)
	if leader, _ := m.Raft.Leader(); !m.HasLease() || leader == "" {
		return nil
	}
	err := m.announceStop(ctx, progress)
	if err != nil && !m.HasLease() {
		return nil // the other nodes are stopping too
	}
	return err
}

// handOverConnections gives the new holders a moment to learn which clients they have to reset.
func (m *Member) handOverConnections(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := m.Control.Connections.AwaitHandover(ctx); err != nil {
		m.Log.Debug("stopping before the TCP connections were closed", "error", err)
	}
}

// announceStop commits that this daemon is stopping, and transfers leadership. It gives up when quorum is lost.
func (m *Member) announceStop(ctx context.Context, progress api.Progress) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		_ = loop.Await(ctx, func() (bool, error) { return !m.HasLease(), nil }, m.Lease.Changes())
	}()
	if err := m.AnnounceStop(ctx); err != nil {
		return err
	}
	return m.Control.Transfer.StepDown(ctx, progress)
}

// stopTimeout limits a clean stop. A handover takes milliseconds if another node can take the groups.
const stopTimeout = 5 * time.Second

// releaseTimeout is the additional time that a stop allows for units and release scripts. It keeps the whole stop within the
// unit's TimeoutStopSec.
const releaseTimeout = 10 * time.Second

// stopForRestart stops a process whose addresses stay on the host. It only transfers leadership. It hands the groups
// over after all if the disk is full, or if the restart-hold is nearly over by then.
func (m *Member) stopForRestart(ctx context.Context) {
	if err := m.options.Dir.CheckHold(); err != nil {
		m.Log.Warn("cannot keep the addresses for the restart; handing them over", "error", err)
		m.stop(ctx)
		return
	}
	stepDownCtx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	if err := m.Control.Transfer.StepDown(stepDownCtx, func(string) {}); err != nil {
		m.Log.Warn("stopping without a new leader", "error", err)
	}
	if !m.AddressesMayStay() {
		m.stop(ctx)
		return
	}
	m.RestartHold.Keep(true)
}

// Leave hands everything over and removes this node from the state and from Raft's configuration. If that cannot be
// committed, the node resumes its work.
func (m *Member) Leave(ctx context.Context, progress api.Progress) error {
	err := m.handOver(ctx, progress)
	if err == nil {
		err = m.proposeLeave(ctx, progress)
	}
	if err != nil {
		m.Core.SetStopping(false)
		m.Control.SetStopping(false)
		return err
	}
	for {
		out, err := m.Membership.IsOut(ctx)
		if out {
			return nil
		}
		if !loop.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("wait until this node is out of Raft's configuration: %w", errors.Join(err, ctx.Err()))
		}
	}
}

func (m *Member) proposeLeave(ctx context.Context, progress api.Progress) error {
	m.Joiner.Stop()
	progress("leaving the cluster")
	m.ReportRestartHolds(m.Self.Node, progress)
	m.Membership.Removed.Store(true) // Keep the verifier from logging the removal as an error.
	if err := m.Proposer.Commit(ctx, state.Command{Leave: &state.Leave{Node: m.Self.Node}}); err != nil {
		m.Membership.Removed.Store(false)
		return fmt.Errorf("leave the cluster: %w", err)
	}
	return nil
}

// ReportRestartHolds reports any restart-hold that delays the removal of a voter.
func (m *Member) ReportRestartHolds(voter string, progress api.Progress) {
	view := m.View()
	if !slices.Contains(view.Voters.Names, voter) {
		return
	}
	for name, n := range view.Nodes {
		if n.ExtendedLease != 0 {
			progress(fmt.Sprintf("waiting up to %v for the end of the restart-hold of %s, which blocks voter changes",
				n.ExtendedLease, name))
		}
	}
}
