package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// Replica is this node's copy of the Raft log and state.
type Replica interface {
	// View returns the newest state that is known to be committed.
	View() *state.State
	// Commits is notified when the view changes.
	Commits() *loop.Topic
	// CaughtUp reports whether the view includes every entry that the log had when this process started.
	CaughtUp() bool
	// NewestConfig returns the index of the newest voter configuration in the log, committed or not.
	NewestConfig() uint64
	// MayPromise reports whether this node is a member whose disk is not known to have been rolled back.
	MayPromise() bool
}

// Options configure a [Manager].
type Options struct {
	Self        state.Identity
	Clock       platform.Clock
	Log         *slog.Logger
	Replica     Replica
	Peers       Sender
	Gate        *Gate
	RestartHold *RestartHold
	// Unprivileged says that this process cannot remove what its predecessor may have left on the host.
	Unprivileged bool
	// ScriptAlarm kills the scripts that rely on the lease; see [platform.Alarms].
	ScriptAlarm platform.Alarm
	Disk        Disk
	// RuntimeStore carries the voter's grants to the next process of the same boot, which BootID identifies.
	RuntimeStore platform.RuntimeStore
	BootID       string
	Observer     Observer
	// Fatal receives errors after which the Manager cannot work.
	Fatal loop.Fatal
}

// Manager feeds this node's two sides of the lease protocol with time, messages and the Raft log. It decides nothing.
//
// Each input is handled in a step, which the goroutine that has the input runs itself:
//
//	beginStep   both sides learn of a suspension, and the Voter of a new view
//	the input   datagrams, the timer, claims, a release, or a write that has finished
//	endStep     the Lease learns of the new view, both sides do what is due, and the timer is set
//
// A step never waits for the disk or for an nftables transaction, because either can block for longer than a lease. Those run in
// goroutines of their own and report back with another step.
//
// All methods are safe for concurrent use. Before Run has started and after it has returned, inputs are dropped.
type Manager struct {
	Lease *Lease
	Voter *Voter

	options Options
	wake    chan struct{} // the log or the restart-hold has changed
	steps   *stepper

	// Only a step uses the following fields.
	outbox      *outbox
	timer       *timer
	suspensions *platform.Suspensions
	followed    logState
	newView     *promise.View // that the Lease has yet to follow, or nil
}

// sharedParts are what the Manager gives to both sides.
type sharedParts struct {
	steps   *stepper
	outbox  *outbox
	changed *loop.Topic // see Lease.Changes
}

// logState is everything on which the view of the two sides depends.
type logState struct {
	view        *state.State
	isReplayed  bool
	extendUntil uptime.Instant
}

// NewManager returns a Manager that does nothing until Run is called.
func NewManager(o Options) *Manager {
	m := &Manager{
		options:     o,
		wake:        loop.Subscribe(o.Replica.Commits(), &o.RestartHold.changed),
		outbox:      &outbox{self: o.Self.Node, peers: o.Peers},
		timer:       newTimer(o.Clock.Now()),
		suspensions: platform.SuspensionsOf(o.Clock),
	}
	m.steps = &stepper{begin: m.beginStep, end: m.endStep}
	shared := sharedParts{steps: m.steps, outbox: m.outbox, changed: new(loop.Topic)}
	id := newLeaseID(o.RestartHold)
	file := newStateFile(o, id, m.suspensions.Total)
	predecessor := file.load()
	m.Lease = newLease(o, shared, id, predecessor)
	m.Voter = newVoter(o, shared, id, file, predecessor)
	if adopted := o.RestartHold.Adopted; adopted != nil {
		m.suspensions.Backdate(adopted.Suspended) // The machine may have been suspended since OpenHost checked that.
	}
	return m
}

// Run renews and grants leases until ctx ends. It then shuts the fence, unless the fence is kept for a restart.
func (m *Manager) Run(ctx context.Context) error {
	timer, err := m.options.Clock.NewTimer()
	if err != nil {
		return fmt.Errorf("create the lease timer: %w", err)
	}
	// The ordinary timer may fire much too late after a suspension. This one fires on resume.
	resumeTimer, err := m.options.Clock.NewResumeTimer()
	if err != nil {
		return errors.Join(fmt.Errorf("create the resume timer: %w", err), timer.Close())
	}

	m.start(timer)
	var workers sync.WaitGroup
	workers.Go(func() { timer.Wait(m.tick) })
	workers.Go(func() { resumeTimer.Wait(m.tick) })
	workers.Go(func() { m.Lease.keepBlocking(ctx) })
	onEach(ctx, m.wake, m.catchUp)

	m.stop()
	err = errors.Join(timer.Close(), resumeTimer.Close())
	workers.Wait()
	m.Voter.awaitDisk()
	return err
}

// start permits steps, and takes the first.
func (m *Manager) start(timer platform.Timer) {
	m.steps.start(func() { m.timer.host = timer })
	// The first step gives the voter a view, upon which it saves its state. The next process trusts only its immediate
	// predecessor's.
	m.catchUp()
}

// stop ends the steps. Nothing renews the lease afterwards.
func (m *Manager) stop() {
	m.steps.stop(func() {
		m.Voter.stop()
		if !m.options.RestartHold.Kept() {
			m.options.Gate.Shut()
		}
	})
}

// Receive handles messages from other nodes and ignores those that do not belong to the lease protocol. Passing all
// waiting messages in one call is much cheaper than one call for each.
func (m *Manager) Receive(messages ...wire.Message) {
	m.steps.take(func(now uptime.Instant) { m.deliver(now, messages) })
}

// tick is called when a timer fires.
func (m *Manager) tick() { m.steps.take(m.timer.fired) }

// catchUp takes a step without an input of its own.
func (m *Manager) catchUp() { m.steps.take(func(uptime.Instant) {}) }

// beginStep tells both sides what has happened since the previous step.
func (m *Manager) beginStep() uptime.Instant {
	slept := m.suspensions.Since()
	now := m.options.Clock.Now()
	m.options.Observer.Stepped(now, slept)
	if slept != 0 {
		m.options.Log.Warn("machine was suspended; abandoning all leases", "for", slept)
		m.Lease.step(now, promise.Suspended{})
		m.Voter.step(now, promise.Suspended{})
	}
	m.followLog(now)
	return now
}

// followLog gives the voter a view that has changed, so that no renewal is judged by an older one.
func (m *Manager) followLog(now uptime.Instant) {
	o := m.options
	isReplayed := o.Replica.CaughtUp() // This comes first, so that the view is at least as new.
	current := logState{view: o.Replica.View(), isReplayed: isReplayed, extendUntil: o.RestartHold.Until()}
	if current == m.followed {
		return
	}
	m.followed = current
	view := o.Self.LeaseView(current.view, isReplayed, o.Disk.MaxLease())
	m.Voter.follow(now, view)
	m.newView = &view
}

// endStep does whatever has become due. Any step of the Lease can find that it has expired, so that comes after the input: a
// response that has arrived still counts.
func (m *Manager) endStep(now uptime.Instant) {
	if view := m.newView; view != nil {
		m.newView = nil
		m.Lease.follow(now, *view, m.followed.extendUntil)
	}
	if !now.Before(m.Lease.deadline()) {
		m.Lease.step(now, promise.Tick{})
	}
	if !now.Before(m.Voter.deadline()) {
		m.Voter.step(now, promise.Tick{})
	}
	for messages := m.outbox.takeOwn(); len(messages) > 0; messages = m.outbox.takeOwn() {
		m.deliver(now, messages)
	}
	m.Lease.refreshTimeouts(now)
	m.Voter.finishStep(now)
	if err := m.timer.set(now, min(m.Lease.deadline(), m.Voter.deadline())); err != nil {
		m.options.Fatal.Report(fmt.Errorf("set the lease timer: %w", err))
	}
}

// deliver passes requests to the voter and responses to the client, each as one batch.
func (m *Manager) deliver(now uptime.Instant, messages []wire.Message) {
	var renewals []promise.Renewal
	var responses promise.Batch[promise.ClientEvent]
	for _, message := range messages {
		switch message := message.(type) {
		case wire.Renewal:
			renewals = append(renewals, promise.Renewal(message))
		case wire.Response:
			responses = append(responses, promise.RenewResponse(message))
		case wire.Voters:
			responses = append(responses, message.Voters)
		}
	}
	if len(renewals) > 0 {
		m.Voter.step(now, m.withCircumstances(renewals))
	}
	if len(responses) > 0 {
		m.Lease.step(now, responses)
	}
}

// withCircumstances adds what can change without a commit. It is read after the renewals have arrived: once this node has
// acknowledged a configuration to the leader, its voter must know of it.
func (m *Manager) withCircumstances(list []promise.Renewal) promise.Renewals {
	replica := m.options.Replica
	return promise.Renewals{
		List:              list,
		LogConfig:         replica.NewestConfig(),
		MayPromise:        replica.MayPromise(),
		HoldsWithoutLease: m.options.Gate.HoldsWithoutLease(),
	}
}

// LastTick returns when the timer last fired, which it does at least once a second unless the Manager is stuck.
func (m *Manager) LastTick() uptime.Instant { return m.timer.lastFired() }

// WasSuspended reports whether the machine was suspended after the last step. Call it only after Run has returned.
func (m *Manager) WasSuspended() bool { return m.suspensions.Since() != 0 }
