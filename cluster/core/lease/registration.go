package lease

import (
	"sync/atomic"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
)

// Registration says what the log has to know about this process and its lease. A [consensus.Syncer] commits that.
//
// A voter grants nothing until the log names its process. Leaders and rebooted voters take the longest lease that may be
// in use from the log, so a node lowers that figure only when its own longer lease has ended.
type Registration struct {
	Self        state.Identity
	Clock       platform.Clock
	Lease       RegisteredLease
	Voter       func() VoterStatus
	RestartHold *RestartHold
	Observer    Observer

	stopping atomic.Bool
}

// RegisteredLease is the part of [Lease] that a Registration reads.
type RegisteredLease interface {
	HasLease() bool
	LongestGrant() time.Duration
}

// SetStopping suspends or resumes the registration, except that of a voter that is leaving. The caller suspends it before
// recording that the daemon stops; otherwise the daemon would be registered again.
func (r *Registration) SetStopping(stopping bool) { r.stopping.Store(stopping) }

// Due returns the next command to propose, or nil if the state is up to date.
func (r *Registration) Due(view *state.State) *state.Command {
	me := r.Self.EntryIn(view)
	status := r.Voter()
	switch {
	case me == nil || status.Replaced || r.Self.MustBeAdmitted(me):
		return nil
	case me.Leaving:
		// The quorum may need this voter until it has left Raft's configuration, and the learner that is to replace it
		// is not promoted without a lease. One registration is enough for a process to grant leases.
		if view.Votes(me.Name) && !status.WasRegistered && !r.Self.IsRegisteredIn(view) {
			return r.started(me)
		}
		return nil
	case r.stopping.Load():
		return nil
	case !r.Self.IsRegisteredIn(view):
		if status.WasRegistered && !r.Lease.HasLease() {
			return nil // The leader has declared this process failed, and would do so again.
		}
		return r.started(me)
	}
	return r.dueForLease(view, me)
}

// dueForLease returns the command that brings the log's record of this node's longest lease up to date, or nil.
func (r *Registration) dueForLease(view *state.State, me *state.Node) *state.Command {
	isExtending := r.Clock.Now().Before(r.RestartHold.Until())
	granted := r.Lease.LongestGrant()
	switch view.LongestLease(0).Classify(me.Name, view.Profile.Timing(), granted, isExtending) {
	case promise.Ordinary:
		if me.ExtendedLease != 0 {
			return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name}}
		}
		if view.AwaitsProfileConfirmation(me) {
			return &state.Command{ConfirmProfile: &state.ConfirmProfile{Node: me.Name, ProfileIndex: view.ProfileIndex}}
		}
	case promise.Unrecorded:
		roundedUp := min(granted.Truncate(time.Second)+time.Second, state.MaxLease)
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name, Lease: roundedUp}}
	}
	return nil
}

// started returns the command that registers this process in place of the one that the node's entry names.
func (r *Registration) started(me *state.Node) *state.Command {
	return &state.Command{Started: &state.Started{
		Process:   state.Process{Node: me.Name, Incarnation: r.Self.Incarnation},
		DataDirID: r.Self.DataDirID,
		Previous:  me.Incarnation,
		Why:       r.Observer.Why(),
	}}
}
