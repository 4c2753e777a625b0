package lease

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// WillOptions configure a [Will].
type WillOptions struct {
	Node        string
	Log         *slog.Logger
	Replica     Replica
	Lease       *Lease
	RestartHold *RestartHold
	Store       platform.Will
	// Seal returns the datagrams that would carry a message to a member. SealChanged is notified when their links change.
	Seal        func(to string, message wire.Message) []platform.Datagram
	SealChanged *loop.Topic
}

// Will lets a daemon that has died hand over like one that was stopped. It leaves a [promise.Will] for each voter, sealed in advance,
// and another process sends those. Four things make that safe:
//
//   - The other process acts only while no daemon is running; see [platform.WillFile].
//   - It first kills the units, shuts the fence and removes the addresses; see the sweeper in cmd/vipd.
//   - There is no will while a script runs under the lease, because nobody could tell when the last of its children is dead.
//   - There is none when a restart-hold is saved, because the next process would continue the same lease.
//
// Without a will, the lease runs out. A Will is safe for concurrent use.
type Will struct {
	options WillOptions
	wake    chan struct{}

	mu          loop.Mutex
	suspensions int
	isWithdrawn bool // the store is known to be empty
}

// NewWill returns a Will that leaves nothing until Run is called.
func NewWill(o WillOptions) *Will {
	wake := loop.Subscribe(o.Replica.Commits().Later(), o.Lease.gate.Changed.Later(), &o.RestartHold.changed, o.SealChanged)
	return &Will{options: o, wake: wake}
}

// Run keeps the will up to date until ctx ends, and then withdraws it.
func (w *Will) Run(ctx context.Context) error {
	loop.Run(ctx, w.wake, func() time.Duration {
		if holdLeft := w.options.RestartHold.Until().Sub(w.options.Lease.clock.Now()); holdLeft > 0 {
			w.update(nil)
			return holdLeft
		}
		w.update(w.draft())
		return loop.UntilWoken
	})
	w.update(nil)
	return nil
}

// Suspend withdraws the will until resume is called. After an error, it may still be there.
func (w *Will) Suspend() (resume func(), err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.store(nil); err != nil {
		return nil, err
	}
	w.suspensions++
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.suspensions--
		loop.Wake(w.wake)
	}, nil
}

func (w *Will) update(datagrams []platform.Datagram) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspensions > 0 {
		return
	}
	if err := w.store(datagrams); err != nil {
		w.options.Log.Warn("if this daemon crashes, the failover will take one lease", "error", err)
	}
}

// store replaces the will. The caller holds mu.
func (w *Will) store(datagrams []platform.Datagram) error {
	if w.isWithdrawn && len(datagrams) == 0 {
		return nil
	}
	err := w.options.Store.Leave(datagrams)
	w.isWithdrawn = err == nil && len(datagrams) == 0
	if err != nil {
		return fmt.Errorf("write the daemon's will: %w", err)
	}
	return nil
}

// draft returns the datagrams for the other voters, or nil if clients are better off without a will.
func (w *Will) draft() (datagrams []platform.Datagram) {
	o := w.options
	view := o.Replica.View()
	if !hasHeirs(view, o.Node, o.Lease.gate.Granted()) {
		return nil
	}
	renewal := wire.Renewal{Node: o.Node, Request: promise.Will(o.Lease.id, view.Voters.Index, view.Profile.Lease)}
	for _, voter := range view.Voters.Names {
		if voter != o.Node {
			datagrams = append(datagrams, o.Seal(voter, renewal)...)
		}
	}
	return datagrams
}

// hasHeirs reports whether other nodes would serve all of a node's addresses as soon as it released them. Otherwise its kernel had
// better go on for the rest of the lease. Routers, too, send their traffic to a dead daemon's host until then.
func hasHeirs(view *state.State, node string, granted map[netip.Addr]Grant) bool {
	isLivePeer := func(name string) bool { return name != node && view.Nodes[name].Live() }
	voters := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool { return !isLivePeer(name) })
	if len(granted) == 0 || view.Paused != nil || len(voters) < promise.Quorum(len(view.Voters.Names)) {
		return false
	}
	for ip := range granted {
		g := view.GroupOf(ip)
		if g == nil || g.Routed || g.WaitForToken || g.Failback == state.FailbackManual {
			return false
		}
		if a := view.Assignments[g.Name]; a == nil || !slices.ContainsFunc(a.Next, isLivePeer) {
			return false
		}
	}
	return true
}
