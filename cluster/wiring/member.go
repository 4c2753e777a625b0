// Package wiring puts the three tiers together into a running member of a cluster. It starts them, stops them in an order
// that hands the addresses over first, and gathers the input of package status from all of them.
package wiring

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"vipd/cluster/api"
	"vipd/cluster/control"
	"vipd/cluster/control/serving"
	"vipd/cluster/core"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/explain"
	"vipd/cluster/status/history"
	"vipd/cluster/status/metrics"
	"vipd/storage"
)

// Member is a node while it belongs to a cluster. It owns all components and their goroutines.
type Member struct {
	*core.Core
	Control *control.Control
	History *history.History
	Losses  *explain.Tracker

	options  Options
	services core.Services
	metrics  *metrics.Scope
	tiers    []func(context.Context) error // what Run runs
}

// Open opens everything that a member needs, but runs no component and changes no address. After an error nothing
// stays open. With a profile, the member creates a new cluster; with nil, it joins or rejoins one.
func Open(o Options, id storage.Identity, profile *state.Profile) (*Member, error) {
	m := &Member{options: o, metrics: o.Counters.NewScope()}
	m.Losses = explain.NewTracker(o.Name, m.metrics)
	o.Observer = m.Losses
	o.By = api.By
	var err error
	m.Core, err = core.Open(o.Options, id, profile, m.metrics)
	if err != nil {
		m.metrics.Close()
		return nil, err
	}
	m.services = m.Services()
	m.Control = control.New(control.Options{
		Core:            m.services,
		Clock:           m.Clock,
		Log:             m.Log,
		Metrics:         m.metrics,
		LastLoss:        m.Losses.LastLoss,
		Kernel:          o.Kernel,
		Links:           o.Links,
		IsWitness:       m.Keyring.IsWitness,
		RunsAsWitness:   o.Witness,
		IsBooting:       o.IsBooting,
		IsReplaced:      o.IsReplaced,
		ScriptDigest:    o.ScriptDigest,
		HasAddress:      o.Network.HasAddress,
		Dial:            m.Gossip.Links.Dial,
		RetestOn:        m.retestOn,
		SendConnections: m.sendConnections,
	})
	m.Losses.Begin(m.Clock.Now(), explain.Start{
		Disk:           m.Stores.Voter,
		BootID:         m.BootID,
		HasPredecessor: m.Voter.Resumed,
		HasAdopted:     m.services.Adopted,
		LinkProblem:    func() string { return m.Control.Health.Cluster().Own().LinkProblem() },
	})
	m.History = history.New(history.Options{
		Self:          m.Self,
		Replica:       m.Raft,
		Proposer:      m.services.Log,
		LeaseChanged:  m.Lease.Changes(),
		GateChanged:   &m.Gate.Changed,
		Losses:        m.Losses,
		Clock:         m.Clock,
		Log:           m.Log,
		Health:        m.Control.Health,
		Snapshot:      m.SnapshotInput,
		ActiveChanged: m.Control.Addresses.ActiveChanged(),
	})
	m.chooseTiers()
	m.ServeHosts("preflight", trust.HandleCall(m.Preflight))
	m.ServeHosts("drill-hooks", trust.HandleCall(m.drillHooks))
	m.ServeHosts("retest", trust.HandleCall(m.Control.Checks.Retest))
	m.ServeHosts("connections", trust.HandleCall(m.Control.Tickler.Receive))
	if err := m.Start(m.Control.Receive); err != nil {
		m.metrics.Close()
		return nil, errors.Join(err, m.Abandon())
	}
	return m, nil
}

func (m *Member) chooseTiers() {
	runControl := m.Control.Run
	if replace := m.options.ReplaceControl; replace != nil {
		runControl = func(ctx context.Context) error { return replace(ctx, m.services, m.Control.Run) }
	}
	m.tiers = append(m.tiers, m.Core.Run, runControl)
	if !m.options.WithoutStatus {
		m.Control.SetObserver(m.History)
		m.tiers = append(m.tiers, m.History.Run)
	}
}

// Run runs the tiers until ctx ends or one of them fails. It then hands over this node's groups and stops.
func (m *Member) Run(ctx context.Context) error {
	defer m.Raft.Commits().End(core.ErrEnded)
	// The tiers outlive ctx, because the handover needs them.
	runCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	tiers, runCtx := errgroup.WithContext(runCtx)
	stopNotifier := m.Control.Notifier.Start() // It stops last, so that it reports the release of every group.
	for _, run := range m.tiers {
		tiers.Go(func() error { return run(runCtx) })
	}
	var cause error
	stop := m.stop
	select {
	case <-ctx.Done():
		if m.AddressesMayStay() {
			stop = m.stopForRestart
		}
	case <-runCtx.Done():
	case cause = <-m.Fatal:
		m.Log.Error("stopping", "error", cause)
		if errors.As(cause, new(*core.SupersededError)) {
			stop = m.stopDropped
		}
	}
	stop(runCtx)
	cancel()
	if err := tiers.Wait(); !errors.Is(err, context.Canceled) {
		cause = errors.Join(cause, err)
	}
	if m.Kept() {
		cause = m.LeaveAddresses(cause)
	}
	if !m.Kept() {
		m.Control.Addresses.Clear()
	}
	stopNotifier(m.Kept())
	return cause
}

// Close closes what Open opened. Call it after Run has returned.
func (m *Member) Close() error {
	m.metrics.Close()
	return m.Core.Close()
}

// HasLease reports whether this node holds a lease, which requires a quorum. It returns false for a nil Member.
func (m *Member) HasLease() bool { return m != nil && m.Lease.HasLease() }

// WaitFor waits until the view meets a condition, which may also depend on the reports and on what this node serves.
func (m *Member) WaitFor(ctx context.Context, wanted func(*state.State) bool) error {
	return m.WaitForState(ctx, wanted,
		&m.Control.Health.Changed, &m.Control.Fallback.Changed, m.Control.Addresses.ActiveChanged().Later())
}

// ActiveGroups returns the generation of each group whose addresses are on this host. The caller must not modify the
// map.
func (m *Member) ActiveGroups() map[string]uint64 { return m.Control.Addresses.Active().Groups }

// ForeignAddresses returns the virtual IPs on this host that vipd did not add.
func (m *Member) ForeignAddresses() []serving.ForeignAddress {
	virtual, _ := m.Control.Addresses.ForeignAddresses()
	return virtual
}
