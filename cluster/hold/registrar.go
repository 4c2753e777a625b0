package hold

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// RegistrarLease is the part of [lease.Manager] that a Registrar uses.
type RegistrarLease interface {
	Status() lease.Status
	Changes() *loop.Topic
	ExtensionOver() bool
	LongestGrant() time.Duration
}

// Registrar writes into the log what this node's daemon does: that it runs, and which groups it has taken over. No promise depends on
// that, so nobody waits for it.
type Registrar struct {
	health.Base
	proposer  consensus.Proposer
	keeper    RegistrarLease
	addresses *Reconciler
	wake      chan struct{}
	elected   chan struct{}

	stopping  atomic.Bool
	explained *state.State  // the last state whose history lacked no explanation from this node
	backoff   time.Duration // after the last refusal
}

// NewRegistrar returns a Registrar. It starts nothing.
func NewRegistrar(b health.Base, proposer consensus.Proposer, keeper RegistrarLease, addresses *Reconciler) *Registrar {
	return &Registrar{
		Base: b, proposer: proposer, keeper: keeper, addresses: addresses, elected: loop.Subscribe(b.Raft.Elections()),
		wake: loop.Subscribe(b.Raft.Commits().Later(), b.Raft.Elections(), addresses.ActiveChanged().Later(), keeper.Changes()),
	}
}

// Stop ends writing, or begins it again. The caller ends it before the daemon says that it stops: otherwise the Registrar
// would answer that the daemon has started.
func (r *Registrar) Stop(stopping bool) { r.stopping.Store(stopping) }

// Times of the registrar.
const (
	minRegistrationBackoff = 50 * time.Millisecond
	maxRegistrationBackoff = 5 * time.Second
)

// Run writes until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration {
		view := r.Raft.View()
		cmd := r.due(view)
		if cmd == nil {
			r.backoff = 0
			return loop.UntilTick()
		}
		if r.propose(ctx, *cmd) && r.Raft.View() != view { // a leader that is behind this node may take a command for outdated
			r.backoff = 0
			return 0
		}
		// A refused command is in the log, too, and wakes everyone who follows the log. Without a backoff a lasting refusal would fill
		// all disks.
		r.backoff = min(max(2*r.backoff, minRegistrationBackoff), maxRegistrationBackoff)
		select {
		case <-time.After(r.backoff):
		case <-r.elected: // after a boot, no address answers before a majority is registered
		case <-ctx.Done():
		}
		return 0
	})
	return nil
}

// due returns the command that has to be written next; nil: none.
func (r *Registrar) due(view *state.State) *state.Command {
	me := r.Self.EntryIn(view)
	switch {
	case me == nil || me.Leaving || r.stopping.Load() || r.keeper.Status().Replaced || r.Self.MustBeAdmitted(me):
		return nil
	case me.Incarnation != r.Self.Incarnation:
		return &state.Command{Started: &state.Started{Process: state.Process{Node: me.Name, Incarnation: r.Self.Incarnation}, DataDirID: r.Self.DataDirID, Previous: me.Incarnation, Why: r.keeper.Status().LastLoss.Why}}
	case me.ExtendedLease != 0 && r.keeper.ExtensionOver():
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name}}
	case view.AwaitsProfileConfirmation(me) && r.keeper.ExtensionOver():
		return &state.Command{ConfirmProfile: &state.ConfirmProfile{Node: me.Name, ProfileIndex: view.ProfileIndex}}
	}
	// The leader may have taken this node for dead during a restart-hold, and forgotten that. It has to wait for what was promised.
	if left := r.keeper.LongestGrant(); left > view.MaxLeaseInUse() {
		return &state.Command{ExtendLease: &state.ExtendLease{Node: me.Name, Lease: min(left.Truncate(time.Second)+time.Second, state.MaxLease)}}
	}
	if moves := r.addresses.Unrecorded(view); len(moves) > 0 {
		return &state.Command{Assign: &state.Assign{Moves: moves}}
	}
	if view == r.explained || !view.IsUnexplained(me.Name) {
		r.explained = view
	} else if why := r.whatHappened(); why.Cause != "" {
		return &state.Command{Explain: &state.Explain{Why: why}}
	}
	return nil
}

// whatHappened returns why others may have taken over groups of this node a moment ago; no cause: that is not known yet.
func (r *Registrar) whatHappened() state.Reason {
	back := r.keeper.Status().LastLoss
	switch {
	case back.Why.Cause != "" && back.Until == 0:
		return state.Reason{}
	case back.EndedWithin(r.Clock.Now(), time.Minute):
		return back.Why
	}
	own, _ := r.Reports.Of(r.Self.Node)
	return state.Reason{Cause: state.NodeUnhealthy, Node: r.Self.Node, Detail: cmp.Or(own.LinkProblem(), "it gave the group up")}
}

func (r *Registrar) propose(ctx context.Context, cmd state.Command) bool {
	r.Log.Debug("writes down", "command", cmd.Name(), "content", cmd.Assign)
	err := consensus.ProposeAndWait(ctx, r.Raft, r.proposer, r.Self.Node, cmd)
	if err != nil && ctx.Err() == nil {
		r.Log.Debug("the leader did not accept a command", "command", cmd.Name(), "error", err)
	}
	return err == nil
}
