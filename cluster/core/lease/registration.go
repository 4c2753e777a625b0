package lease

import (
	"sync/atomic"
	"time"

	"vipd/cluster/core/state"
)

// Registration says what the log has to know about this process and its lease. A [consensus.Syncer] commits that.
//
// A voter grants nothing until the log names its process. Leaders and rebooted voters take the longest lease that may be
// in use from the log, so a node lowers that figure only when its own longer lease has ended.
type Registration struct {
	Self  state.Identity
	Lease RegisteredLease

	stopping atomic.Bool
}

// RegisteredLease is the part of [Manager] that a Registration reads.
type RegisteredLease interface {
	Status() Status
	HasLease() bool
	ExtensionOver() bool
	LongestGrant() time.Duration
}

// SetStopping suspends or resumes the registration, except that of a voter that is leaving. The caller suspends it before
// recording that the daemon stops; otherwise the daemon would be registered again.
func (r *Registration) SetStopping(stopping bool) { r.stopping.Store(stopping) }

// Due returns the next command to propose, or nil if the state is up to date.
func (r *Registration) Due(view *state.State) *state.Command {
	me := r.Self.EntryIn(view)
	status := r.Lease.Status()
	switch {
	case me == nil || status.Replaced || r.Self.MustBeAdmitted(me):
		return nil
	case me.Leaving:
		// The quorum may need this voter until it has left Raft's configuration, and the learner that is to replace it
		// is not promoted without a lease. One registration is enough for a process to grant leases.
		if view.Votes(me.Name) && !status.WasRegistered && !r.Self.IsRegisteredIn(view) {
			return r.started(me, status)
		}
		return nil
	case r.stopping.Load():
		return nil
	case !r.Self.IsRegisteredIn(view):
		if status.WasRegistered && !r.Lease.HasLease() {
			return nil // The leader has declared this process failed, and would do so again.
		}
		return r.started(me, status)
	case me.ExtendedLease != 0 && r.Lease.ExtensionOver():
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name}}
	case view.AwaitsProfileConfirmation(me) && r.Lease.ExtensionOver():
		return &state.Command{ConfirmProfile: &state.ConfirmProfile{Node: me.Name, ProfileIndex: view.ProfileIndex}}
	}

	// If this node's lease is longer than the log says, the log has to be corrected. That happens if the end of one
	// restart-hold was committed after the start of the next, or if initialTiming chose a longer lease than the profile has.
	if granted := r.Lease.LongestGrant(); granted > view.MaxLeaseOf(me.Name) {
		roundedUp := min(granted.Truncate(time.Second)+time.Second, state.MaxLease)
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name, Lease: roundedUp}}
	}
	return nil
}

// started returns the command that registers this process in place of the one that the node's entry names.
func (r *Registration) started(me *state.Node, status Status) *state.Command {
	return &state.Command{Started: &state.Started{
		Process:   state.Process{Node: me.Name, Incarnation: r.Self.Incarnation},
		DataDirID: r.Self.DataDirID,
		Previous:  me.Incarnation,
		Why:       status.LastLoss.Why,
	}}
}
