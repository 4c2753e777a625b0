package lease

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/storage"
)

const (
	// minTimer is the shortest wait of the timer. Without it, a deadline that fails to advance would spin on a CPU,
	// which under real-time scheduling stalls the whole host.
	minTimer = 100 * time.Microsecond
	// maxTimer is the longest wait of the timer. The watchdog relies on it; see [Manager.LastTick].
	maxTimer = time.Second
	// writeRetry is the pause after a write that the disk has refused.
	writeRetry = time.Second
)

// CopyRemedy tells an operator what to do when two processes use one node's data.
const CopyRemedy = "a copy of this node's data directory is in use on another host; " +
	"stop the copy, remove its data directory, and restart vipd here"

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

// Sender sends datagrams to other nodes. It must not block, and it may lose messages.
type Sender interface {
	Send(to string, message wire.Message)
}

// Disk is what a voter remembers across reboots.
type Disk interface {
	// MaxLease returns the longest lease that this voter may have granted.
	MaxLease() time.Duration
	// SetMaxLease replaces that value and returns when it is durable.
	SetMaxLease(time.Duration) error
	// Opened counts the processes that have used the data directory, this one included.
	Opened() uint64
	// LastQuorum returns when this node last had a lease. It is used only to explain outages.
	LastQuorum() storage.LastQuorum
	// SetLastQuorum replaces that value without waiting for the disk.
	SetLastQuorum(storage.LastQuorum)
}

// Options configure a [Manager].
type Options struct {
	Self    state.Identity
	Clock   platform.Clock
	Log     *slog.Logger
	Replica Replica
	Peers   Sender
	Gate    *Gate
	Disk    Disk
	// RuntimeStore carries the voter's grants to the next process of the same boot, which BootID identifies.
	RuntimeStore platform.RuntimeStore
	BootID       string
	// Adopted is what the previous process left under a restart-hold, or nil.
	Adopted *Adopted
	// Fatal receives errors after which the Manager cannot work.
	Fatal loop.Fatal
	// Metrics may be nil.
	Metrics prometheus.Registerer
}

// Manager renews this node's lease and, on a voter, grants leases to other nodes. It drives a [promise.Client] and a
// [promise.Voter] and performs their actions.
//
// The goroutine that has an event runs the step itself, under a mutex. A step never waits for the disk or for an
// nftables transaction, because either can block for longer than a lease. Those run in goroutines of their own and
// report back with another step.
//
// All methods are safe for concurrent use. Before Run has started and after it has returned, inputs are dropped.
type Manager struct {
	changed   loop.Topic
	options   Options
	metrics   metrics
	stateFile stateFile
	committed chan struct{} // the view has changed
	revoked   chan struct{} // there are revoked addresses to block in the fence
	writers   sync.WaitGroup
	// linkProblem is the argument of ExplainLossesWith, or nil.
	linkProblem atomic.Pointer[func() string]

	stepMu      loop.Mutex // guards the following block
	running     bool
	now         uptime.Instant // when the current step began; its inputs had all arrived by then
	timer       platform.Timer
	timerAt     uptime.Instant // when the timer fires, or uptime.Never
	suspensions *platform.Suspensions
	loopback    []wire.Message // messages from this node to itself

	client         *promise.Client
	timing         promise.Timing                // of the client's renewals; zero until the view has caught up
	removing       []netip.Addr                  // revoked addresses that the host may still serve
	fenceArmedAt   uptime.Instant                // when refreshFence last acted
	configIndex    uint64                        // the voter configuration that the client used in the previous step
	carriedExpiry  uptime.Instant                // the expiry of the lease under the configuration before that
	contestedSince map[netip.Addr]uptime.Instant // see publishChallenged

	voter          *promise.Voter // nil until startVoter creates it
	amnesiaAt      uptime.Instant // when this voter lost track of earlier grants: at its start, or on resume
	nodeOf         map[promise.LeaseID]string
	caughtUp       bool           // the view has every entry that the log had when this process started
	registered     bool           // the view has named this process as the node's current one
	isFormerMember bool           // another data directory has joined under this node's name
	unstoredLease  time.Duration  // the maximum lease that the disk has refused, or 0
	refusedAt      uptime.Instant // when it did so

	// The queries read only what follows, so they never wait for a step.
	mu          sync.Mutex
	status      Status
	startedAt   uptime.Instant
	lastTick    uptime.Instant
	votingSince uptime.Instant // 0 if this node does not vote
	extendUntil uptime.Instant // the end of the restart-hold, or 0
	challenged  map[netip.Addr]bool
	renewals    map[string]renewal
	losses      lossTracker
}

// Status describes this node's lease.
type Status struct {
	// Expiry is when the lease ends unless it is renewed. It is in the past while the node has no quorum, and 0
	// before the first lease.
	Expiry uptime.Instant
	// AcquiredAt is when the node acquired its current lease. It is [uptime.Never] while the node has none.
	AcquiredAt uptime.Instant
	// Settled is true if the voters have acknowledged every claim and release of this node; see [promise.Client.Settled].
	Settled bool
	// AwaitsGrants is true while a voter has more grants for this node than its last response had room for.
	AwaitsGrants bool
	// PastStartupWait is true while this node's voter may grant addresses, as far as its startup wait is concerned.
	PastStartupWait bool
	// WasRegistered is true once the log has named this process as the node's daemon.
	WasRegistered bool
	// Replaced is true once the cluster has registered another process under this node's name.
	Replaced bool
	// LastLoss is the current or most recent loss of quorum.
	LastLoss QuorumLoss
}

// renewal is what this voter knows about another node's latest renewal.
type renewal struct {
	at    uptime.Instant // when it arrived
	lease time.Duration  // what it asked for
	since uptime.Instant // when the node began to renew without a gap of more than a lease
}

// NewManager returns a Manager that does nothing until Run is called.
func NewManager(o Options) *Manager {
	now := o.Clock.Now()
	m := &Manager{
		options:     o,
		metrics:     newMetrics(o.Metrics),
		stateFile:   newStateFile(o),
		committed:   loop.Subscribe(o.Replica.Commits()),
		revoked:     make(chan struct{}, 1),
		timerAt:     uptime.Never,
		suspensions: platform.SuspensionsOf(o.Clock),
		amnesiaAt:   now,
		nodeOf:      map[promise.LeaseID]string{},
		status:      Status{AcquiredAt: uptime.Never},
		startedAt:   now,
		lastTick:    now,
		renewals:    map[string]renewal{},
	}

	previous, found := m.stateFile.load()
	if found {
		m.voter = promise.ResumeVoter(o.Self.Node, now, previous.Voter)
	}
	m.losses = newLossTracker(o, now, found)

	id := promise.LeaseID(rand.Uint64() | 1) // never 0, which means "none"
	timing := initialTiming(o.Disk.MaxLease())
	if o.Adopted != nil {
		id = o.Adopted.Client.LeaseID
		m.client = promise.ResumeClient(timing, o.Adopted.Client)
		m.client.Keep(o.Adopted.has)
	} else {
		m.client = promise.NewClient(id, previous.LeaseID, timing)
	}
	m.stateFile.leaseID = id
	m.nodeOf[id] = o.Self.Node
	return m
}

// initialTiming returns the client's timing until the log has been replayed and the current profile is known. The default
// lease is safe, because the leader waits at least that long between two changes of the voters. storedLease is the longest
// lease that the disk records, or 0 on a new node. A shorter storedLease takes precedence, so that failovers stay fast.
func initialTiming(storedLease time.Duration) promise.Timing {
	timing := timingOf(state.LAN)
	if storedLease != 0 {
		timing.Lease = min(timing.Lease, storedLease)
	}
	return timing
}

func timingOf(profile state.Profile) promise.Timing {
	return promise.Timing{Renew: profile.Renew, Lease: profile.Lease, Margin: profile.Margin}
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
	workers.Go(func() { onEach(ctx, m.revoked, m.blockRevoked) })
	onEach(ctx, m.committed, func() { m.step(m.applyView) })

	m.stop()
	err = errors.Join(timer.Close(), resumeTimer.Close())
	workers.Wait()
	m.writers.Wait()
	return err
}

// onEach calls handle for every signal until ctx ends.
func onEach(ctx context.Context, signals <-chan struct{}, handle func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			handle()
		}
	}
}

func (m *Manager) start(timer platform.Timer) {
	m.stepMu.Lock()
	m.timer = timer
	m.running = true
	m.stepMu.Unlock()
	m.step(func() {
		// A resumed voter saves its state in its first step. The next process trusts only its immediate predecessor's.
		m.stepVoter(promise.Tick{})
		m.applyView()
	})
}

func (m *Manager) stop() {
	m.stepMu.Lock()
	defer m.stepMu.Unlock()
	m.running = false
	if m.voter != nil && m.stateFile.isErased {
		m.checkSaved(m.stateFile.save(m.voter.State()))
	}
	if !m.options.Gate.Kept() {
		m.options.Gate.Shut()
	}
}

// Inputs.

// Receive handles messages from other nodes and ignores those that do not belong to the lease protocol. Passing all
// waiting messages in one call is much cheaper than one call for each.
func (m *Manager) Receive(messages ...wire.Message) {
	m.step(func() { m.deliver(messages) })
}

// Claim tells the voters where this node stands in line for each address. Repeating a claim costs nothing.
func (m *Manager) Claim(wants []promise.Want) {
	events := make(promise.Batch[promise.ClientEvent], len(wants))
	for i, want := range wants {
		events[i] = want
	}
	m.step(func() { m.stepClient(events) })
}

// MarkUsed records that no host outside the cluster uses ips, so neither this holder nor a later one has to probe
// for a conflict.
func (m *Manager) MarkUsed(ips []netip.Addr) {
	m.options.Gate.markUsed(ips)
	m.step(func() { m.stepClient(promise.Used{Addresses: ips}) })
}

// ConfirmRemoved releases each revoked address that is no longer configured on the host. remaining lists those that
// still are. With `fence: none`, this is the only way in which a revoked address is released.
func (m *Manager) ConfirmRemoved(remaining []netip.Addr) {
	m.step(func() {
		m.release(func(ip netip.Addr) bool {
			return !slices.Contains(remaining, ip) && !m.options.Gate.leaks(ip)
		})
	})
}

// ExplainLossesWith sets the function that describes what is wrong with this host's links. Its result is only text for
// [QuorumLoss]. It is called after the lease has been lost and the fence has been shut, and must not block.
func (m *Manager) ExplainLossesWith(linkProblem func() string) { m.linkProblem.Store(&linkProblem) }

// unpin releases the addresses that were kept only for a script, which has ended.
func (m *Manager) unpin(pinned []netip.Addr) {
	m.options.Gate.unpin(pinned)
	loop.Wake(m.revoked)
	m.options.Gate.Changed.Notify() // Without a fence, the Server has to confirm the removal again.
}

// tick is called when a timer fires.
func (m *Manager) tick() {
	m.step(func() {
		m.timerAt = uptime.Never
		m.mu.Lock()
		defer m.mu.Unlock()
		m.lastTick = m.now
	})
}

// The step.

// step runs input with the state machines locked, and then does whatever has become due.
func (m *Manager) step(input func()) {
	m.stepMu.Lock()
	defer m.stepMu.Unlock()
	if !m.running {
		return
	}
	slept := m.suspensions.Since()
	m.now = m.options.Clock.Now()
	m.mu.Lock()
	m.losses.step(m.now, slept)
	m.mu.Unlock()
	if slept != 0 {
		m.resume(slept)
	}

	input()

	// Expiry comes after the input, so that a renewal that has arrived counts.
	if m.timing.Lease != 0 {
		m.updateTiming()
	}
	if !m.now.Before(m.client.Deadline()) {
		m.stepClient(promise.Tick{})
	}
	if !m.now.Before(m.voterDeadline()) {
		m.stepVoter(promise.Tick{})
	}
	for len(m.loopback) > 0 {
		messages := m.loopback
		m.loopback = nil
		m.deliver(messages)
	}
	if m.voter != nil && m.stateFile.isErased {
		m.saveVoter()
	}
	m.retryMaxLease()
	m.refreshFence()
	m.armTimer()
	m.publishStartupWait()
}

// resume abandons all leases and grants after the machine was suspended. The clock measures a suspension only to the
// second, so no instant from before it can be trusted.
func (m *Manager) resume(slept time.Duration) {
	m.options.Log.Warn("machine was suspended; abandoning all leases", "for", slept)
	m.amnesiaAt = m.now
	m.carriedExpiry = 0
	m.stepClient(promise.Suspended{})
	m.stepVoter(promise.Suspended{})
}

// deliver passes requests to the voter and responses to the client. Each machine takes one step for the whole batch:
// during a burst of changes, a step per message would be slow enough to let leases expire.
func (m *Manager) deliver(messages []wire.Message) {
	// The voter must learn of a new configuration in the log before it grants anything more.
	requests := promise.Batch[promise.VoterEvent]{promise.LogConfigured{Index: m.options.Replica.NewestConfig()}}
	var responses promise.Batch[promise.ClientEvent]
	for _, message := range messages {
		switch message := message.(type) {
		case wire.Renewal:
			if m.admit(message) {
				requests = append(requests, m.limitLease(message.Node, message.Request))
			}
		case wire.Response:
			responses = append(responses, promise.RenewResponse(message))
		case wire.Voters:
			responses = append(responses, message.Voters)
		}
	}
	if len(requests) > 1 {
		m.stepVoter(requests)
	}
	if len(responses) > 0 {
		m.stepClient(responses)
	}
}

// applyView gives both state machines the voters and the timing of the current view.
func (m *Manager) applyView() {
	self := m.options.Self
	view := m.options.Replica.View()
	if view.Index == 0 {
		return
	}
	m.noteRole(view)
	m.startVoter(view)

	// While the log is being replayed, the view passes through profiles that are no longer in force.
	if self.EntryIn(view) != nil && m.options.Replica.CaughtUp() {
		m.caughtUp = true
	}
	if m.caughtUp {
		m.updateTiming()
		m.stepVoter(promise.TimingChanged{Timing: timingOf(view.Profile)})
	}

	voters := promise.VotersCommitted{Index: view.Voters.Index, Names: view.Voters.Names}
	// A node that may be running on a copy of a member's data is not told the voters, so it requests nothing. One that was
	// restored from a backup may have learned them from an earlier view.
	entry := view.Nodes[self.Node]
	m.isFormerMember = entry != nil && entry.DataDirID != self.DataDirID && m.options.Replica.CaughtUp()
	if entry != nil && !self.MustBeAdmitted(entry) {
		m.stepClient(voters)
	}
	m.stepVoter(voters)
}

// noteRole records whether this node votes, and whether the view names this process or another one as the node.
func (m *Manager) noteRole(view *state.State) {
	self := m.options.Self
	entry := view.Nodes[self.Node]

	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !view.Votes(self.Node):
		m.votingSince = 0
	case m.votingSince == 0:
		m.votingSince = m.now
	}
	switch {
	case self.IsRegisteredIn(view):
		m.registered = true
		m.status.WasRegistered = true
	case m.registered && entry.Live() && !m.status.Replaced:
		// Two voters with one name could grant an address twice.
		m.status.Replaced = true
		m.options.Log.Error("another process votes under this node's name; no longer granting leases: " + CopyRemedy)
	}
}

// send sends message to a node. A message to this node itself is delivered at the end of the step.
func (m *Manager) send(to string, message wire.Message) {
	if to == m.options.Self.Node {
		m.loopback = append(m.loopback, message)
		return
	}
	m.options.Peers.Send(to, message)
}

func (m *Manager) armTimer() {
	at := min(m.LastTick().Add(maxTimer), m.client.Deadline(), m.voterDeadline())
	if at == m.timerAt {
		return
	}
	m.timerAt = at
	if err := m.timer.Set(int64(max(at, m.now.Add(minTimer)))); err != nil {
		m.options.Fatal.Report(fmt.Errorf("set the lease timer: %w", err))
	}
}

// The client: this node's own lease.

// stepClient gives the client an event and performs the resulting actions. Their order matters for safety: revoked
// addresses are reported to the Gate before the deadline moves, and are released only when the fence drops them.
func (m *Manager) stepClient(event promise.ClientEvent) {
	var (
		revoked  []netip.Addr
		deadline *uptime.Instant
		acquired []promise.Acquire
		requests []promise.SendRequest
	)
	for _, action := range m.client.Step(m.now, event) {
		switch action := action.(type) {
		case promise.Revoke:
			revoked = append(revoked, action.Address)
		case promise.SetDeadline:
			deadline = &action.At
		case promise.Acquire:
			acquired = append(acquired, action)
		case promise.SendRequest:
			if !m.isFormerMember { // Its renewals would keep the member alive.
				requests = append(requests, action)
			}
		}
	}

	gate := m.options.Gate
	if len(revoked) > 0 {
		gate.Revoke(revoked)
		m.removing = append(m.removing, revoked...)
		loop.Wake(m.revoked)
	}
	if len(m.removing) > 0 {
		gate.shortenPins(m.client.GrantedUntil)
	}
	if deadline != nil {
		gate.extendRevoked(m.client.GrantedUntil)
		gate.SetDeadline(*deadline)
	}
	if used := gate.Grant(acquired); len(used) > 0 {
		m.stepClient(promise.Used{Addresses: used})
	}
	for _, request := range requests {
		m.send(request.To, wire.Renewal{Node: m.options.Self.Node, Request: request.Request})
	}
	if len(revoked) > 0 || deadline != nil {
		m.release(gate.needsNoGrant)
	}
	m.publishChallenged()
	m.publishLease()
}

// publishChallenged updates the result of Challenged.
//
// If the link between the holder and the challenger is cut, only the voter that reaches both can report the claim. A voter
// keeps the claims of a dead node for just one lease, so a report that lasts longer is as good as a quorum's.
func (m *Manager) publishChallenged() {
	challenged := m.client.Challenged()
	previous := m.contestedSince
	m.contestedSince = nil
	for ip, confirmedAt := range m.client.Contested() {
		if m.contestedSince == nil {
			m.contestedSince = map[netip.Addr]uptime.Instant{}
		}
		m.contestedSince[ip] = cmp.Or(previous[ip], m.now)
		if min(confirmedAt, m.now).Sub(m.contestedSince[ip]) <= m.timing.PromiseDuration(m.timing.Lease) {
			continue
		}
		if challenged == nil {
			challenged = map[netip.Addr]bool{}
		}
		challenged[ip] = true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !maps.Equal(challenged, m.challenged) {
		m.challenged = challenged
		m.options.Gate.Changed.Notify()
	}
}

// blockRevoked blocks revoked addresses in the fence and then releases them. It runs outside the step, because the
// transaction waits for a lock that any other user of nftables may hold for seconds.
func (m *Manager) blockRevoked() {
	m.options.Gate.blockRevoked()
	m.step(func() { m.release(m.options.Gate.needsNoGrant) })
}

// release gives up each revoked address for which isSafe returns true, unless a script of its group is still running.
// The voters may then grant it to another node.
func (m *Manager) release(isSafe func(netip.Addr) bool) {
	var events promise.Batch[promise.ClientEvent]
	var remaining []netip.Addr
	for _, ip := range m.removing {
		if isSafe(ip) && !m.options.Gate.isPinned(ip) {
			events = append(events, promise.Removed{Address: ip})
		} else {
			remaining = append(remaining, ip)
		}
	}
	m.removing = remaining
	if len(events) > 0 {
		m.stepClient(events)
	}
}

// publishLease updates the status after a step of the client, and reports a lease that was acquired or lost.
func (m *Manager) publishLease() {
	previous := m.Status()
	expiry := m.leaseExpiry(previous.Expiry)
	hadLease := previous.AcquiredAt != uptime.Never
	hasLease := m.now.Before(expiry)
	lease := m.options.Replica.View().Profile.Lease

	var linkProblem string
	if describe := m.linkProblem.Load(); hadLease && !hasLease && describe != nil {
		linkProblem = (*describe)()
	}

	m.mu.Lock()
	m.status.Expiry = expiry
	m.status.Settled = m.client.Settled(m.now)
	m.status.AwaitsGrants = m.client.AwaitsGrants(m.now)
	switch {
	case hasLease && !hadLease:
		m.status.AcquiredAt = m.now
		m.losses.end(m.now)
	case hadLease && !hasLease:
		m.status.AcquiredAt = uptime.Never
		m.losses.begin(m.now, previous.Expiry, lease, linkProblem)
	}
	m.mu.Unlock()

	if hasLease {
		m.options.Disk.SetLastQuorum(storage.LastQuorum{At: time.Now(), Boot: m.options.BootID})
	}
	if left := previous.Expiry.Sub(m.now); left > 0 && expiry.After(previous.Expiry) {
		m.metrics.leftAtRenewal.Observe(left.Seconds() / lease.Seconds())
	}
	if hasLease == hadLease {
		return
	}
	if hasLease {
		m.options.Log.Info("quorum reached; lease acquired")
	} else {
		m.options.Log.Warn("lost quorum; releasing all virtual IPs")
		m.metrics.losses.Inc()
	}
	m.changed.Notify()
}

// leaseExpiry returns the expiry to publish in place of previous. Right after the voters have changed, a new voter has
// not responded yet; the lease from the old voters then still counts.
func (m *Manager) leaseExpiry(previous uptime.Instant) uptime.Instant {
	if index := m.client.ConfigIndex(); index != m.configIndex {
		m.configIndex = index
		m.carriedExpiry = previous
	}
	if expiry := m.client.LeaseExpiry(); expiry != 0 {
		return expiry
	}
	return min(max(m.now, m.carriedExpiry), previous)
}

// The voter: the leases of all nodes.

// startVoter creates the voter, unless it was resumed from the previous process's state.
//
// A new voter waits until any grant that it may have forgotten has expired, so it has to know the longest lease in use
// and the current voters. Its own disk may have been rolled back and know neither. It therefore waits for a view that
// names this process, because such a view was committed after the process started.
func (m *Manager) startVoter(view *state.State) {
	if m.voter != nil || !m.registered {
		return
	}
	maxLease := max(m.options.Disk.MaxLease(), view.MaxLeaseInUse())
	m.voter = promise.NewVoter(m.options.Self.Node, m.amnesiaAt, rand.Uint64()>>1, timingOf(view.Profile), maxLease)
}

// publishStartupWait updates the status when the voter begins or ends its startup wait.
func (m *Manager) publishStartupWait() {
	isPast := m.voter != nil && !m.voter.InStartupWait()
	m.mu.Lock()
	hasChanged := m.status.PastStartupWait != isPast
	m.status.PastStartupWait = isPast
	m.mu.Unlock()
	if hasChanged {
		m.changed.Notify()
	}
}

// admit records the arrival of a renewal and reports whether the voter may handle it.
func (m *Manager) admit(message wire.Renewal) bool {
	view := m.options.Replica.View()
	entry := view.Nodes[message.Node]
	isRemoved := entry == nil && m.caughtUp
	isLeaving := entry != nil && entry.Leaving
	if isRemoved || isLeaving {
		return false // the lease of a removed node must expire even if that node never learns of its removal
	}
	m.nodeOf[message.Request.LeaseID] = message.Node

	m.mu.Lock()
	last := m.renewals[message.Node]
	current := renewal{at: m.now, lease: message.Request.Lease, since: last.since}
	if m.now.Sub(last.at) > view.Profile.Lease {
		current.since = m.now
	}
	m.renewals[message.Node] = current
	replaced := m.status.Replaced
	m.mu.Unlock()

	if m.voter == nil || replaced || !m.options.Replica.MayPromise() {
		return false
	}
	// While this host serves addresses without a lease, its own client gets the first chance to acquire them. The
	// delay is finite because two such hosts need each other for a quorum.
	if message.Node != m.options.Self.Node && m.options.Gate.HoldsWithoutLease() {
		return m.now.Sub(current.since) > FallbackDelay(view.Profile.Lease)
	}
	return true
}

// limitLease caps the requested lease at the maximum that the log records for node. The leader and rebooted voters may
// wait only that long, and a node whose disk was rolled back may request the lease of a profile from long ago.
func (m *Manager) limitLease(node string, request promise.RenewRequest) promise.RenewRequest {
	if !m.caughtUp || request.Lease <= m.options.Replica.View().Profile.Lease {
		return request
	}
	if excess := request.Lease - m.options.Replica.View().MaxLeaseOf(node); excess > 0 {
		request.Lease -= excess
		request.Expiry = request.Expiry.Add(-excess)
	}
	return request
}

// stepVoter gives the voter an event and performs the resulting actions in order.
func (m *Manager) stepVoter(event promise.VoterEvent) {
	if m.voter == nil {
		return
	}
	for _, action := range m.voter.Step(m.now, event) {
		switch action := action.(type) {
		case promise.Save:
			if !m.saveVoter() {
				return
			}
		case promise.StoreMaxLease:
			m.writers.Go(func() { m.storeMaxLease(action.Lease) })
		case promise.RenewResponse:
			m.send(m.nodeOf[action.LeaseID], wire.Response(action))
		case promise.SendVoters:
			m.send(m.nodeOf[action.To], wire.Voters(action))
		}
	}
}

// saveVoter saves the voter's state. If the state file has no budget left, saveVoter erases the file, and a later step
// saves the state. It returns false if an error of the file has ended the voter.
func (m *Manager) saveVoter() bool {
	if m.stateFile.hasBudget() {
		return m.checkSaved(m.stateFile.save(m.voter.State()))
	}
	return m.checkSaved(m.stateFile.erase())
}

// checkSaved ends the voter after an error of the state file, and reports whether there was none. The next process would
// load an outdated state, and not know of any grant made from now on.
func (m *Manager) checkSaved(err error) bool {
	if err != nil {
		m.options.Fatal.Report(fmt.Errorf("save the voter's state: %w", err))
		m.voter = nil
		m.amnesiaAt = m.now
	}
	return err == nil
}

// storeMaxLease writes the longest lease that the voter may grant to the disk. Until that has succeeded, the voter keeps
// granting leases up to the old limit, which is safe.
func (m *Manager) storeMaxLease(lease time.Duration) {
	err := m.options.Disk.SetMaxLease(lease)
	m.step(func() {
		if err == nil {
			m.refusedAt = 0
			m.stepVoter(promise.MaxLeaseStored{Lease: lease})
			return
		}
		if m.refusedAt == 0 {
			m.options.Log.Warn("cannot store the maximum lease; until that works, this voter does not grant longer leases", "error", err)
		}
		m.unstoredLease = lease
		m.refusedAt = m.now
	})
}

// retryMaxLease repeats a write of storeMaxLease that has failed. The voter asks for no other one in the meantime.
func (m *Manager) retryMaxLease() {
	if lease := m.unstoredLease; lease != 0 && m.now.Sub(m.refusedAt) >= writeRetry {
		m.unstoredLease = 0
		m.writers.Go(func() { m.storeMaxLease(lease) })
	}
}

func (m *Manager) voterDeadline() uptime.Instant {
	if m.voter != nil {
		if deadline, ok := m.voter.Deadline(); ok {
			return deadline
		}
	}
	return uptime.Never
}

// Restart-hold: a lease that outlasts a restart of the daemon.

// extensionStep is the granularity of an extended lease. Each change of the lease makes the client renew at once.
const extensionStep = 100 * time.Millisecond

// ExtendUntil makes the node request a lease that lasts until end, as soon as the log permits the node an extended
// lease. An end of 0 cancels the request; what has been granted stays granted.
func (m *Manager) ExtendUntil(end uptime.Instant) {
	m.mu.Lock()
	m.extendUntil = end
	m.mu.Unlock()
	loop.Wake(m.committed)
}

// ExtendedUntil returns the end that was passed to ExtendUntil, or 0 if that has passed or there is none.
func (m *Manager) ExtendedUntil() uptime.Instant {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.options.Clock.Now().Before(m.extendUntil) {
		return 0
	}
	return m.extendUntil
}

// ExtensionOver reports whether nothing that was granted to this node outlasts an ordinary lease.
func (m *Manager) ExtensionOver() bool {
	return m.ExtendedUntil() == 0 && m.LongestGrant() <= m.options.Replica.View().Profile.Lease
}

// LongestGrant returns how much longer any voter's grant to this node lasts. Grants of a minority count, because that
// minority may be a quorum after the voters have changed.
func (m *Manager) LongestGrant() time.Duration {
	m.stepMu.Lock()
	latest := m.client.LatestExpiry()
	m.stepMu.Unlock()
	return max(m.options.Gate.Deadline(), latest).Sub(m.options.Clock.Now())
}

// ClientState returns what the next process needs in order to continue this one's lease.
func (m *Manager) ClientState() promise.ClientState {
	m.stepMu.Lock()
	defer m.stepMu.Unlock()
	return m.client.State()
}

// AdoptionPending reports whether this process has adopted addresses under a restart-hold and has not caught up with
// the previous process's view yet.
func (m *Manager) AdoptionPending() bool {
	return m.options.Adopted.Pending(m.options.Replica.View(), m.options.Clock.Now())
}

// WasSuspended reports whether the machine was suspended after the last step. Call it only after Run has returned.
func (m *Manager) WasSuspended() bool { return m.suspensions.Since() != 0 }

// updateTiming gives the client the profile's timing, with a longer lease during a restart-hold.
func (m *Manager) updateTiming() {
	view := m.options.Replica.View()
	timing := timingOf(view.Profile)
	entry := view.Nodes[m.options.Self.Node]
	left := m.ExtendedUntil().Sub(m.now)
	if entry != nil && left > timing.Lease && left <= entry.ExtendedLease {
		timing.Lease = max(timing.Lease, left.Truncate(extensionStep))
	}
	if timing != m.timing {
		m.timing = timing
		m.stepClient(promise.TimingChanged{Timing: timing})
	}
}

// refreshFence rearms the fence during an extended lease. The kernel's timeout is an eighth shorter than the time that
// is left, and renewals do not rearm it, because they do not move the deadline.
func (m *Manager) refreshFence() {
	left := m.options.Gate.Deadline().Sub(m.now)
	isExtended := left > m.options.Replica.View().Profile.Lease
	if isExtended && m.now.Sub(m.fenceArmedAt) > left/4 {
		m.fenceArmedAt = m.now
		m.options.Gate.refresh()
	}
}

// Queries.

// Status returns the state of this node's lease.
func (m *Manager) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	status := m.status
	status.LastLoss = m.losses.last
	return status
}

// Changes returns a topic that is notified when this node acquires or loses its lease, and when its startup wait begins or
// ends.
func (m *Manager) Changes() *loop.Topic { return &m.changed }

// HasLease reports whether a quorum of the voters has acknowledged a renewal that is still valid.
func (m *Manager) HasLease() bool { return m.SinceLeaseExpiry() < 0 }

// SinceLeaseExpiry returns how long ago this node's lease expired. It is negative while the lease is valid.
func (m *Manager) SinceLeaseExpiry() time.Duration {
	expiry := m.Status().Expiry
	return m.options.Clock.Now().Sub(expiry)
}

// Challenged returns the addresses that this node still has although another node is waiting for them. Either this node
// retains them (see [promise.Want.Retain]), or too few voters reach both nodes. Gate.Changed is notified when the result
// changes. The caller must not modify the result.
func (m *Manager) Challenged() map[netip.Addr]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.challenged
}

// LastTick returns when the timer last fired, which it does at least once a second unless the Manager is stuck.
func (m *Manager) LastTick() uptime.Instant {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lastTick
}

// RoundTrip returns the smoothed round-trip time to a voter, or 0 if that voter has not responded yet.
func (m *Manager) RoundTrip(voter string) time.Duration {
	m.stepMu.Lock()
	defer m.stepMu.Unlock()
	return m.client.RoundTrip(voter)
}

// VoterLongerThan reports whether this node has been a voter for longer than d. Only voters receive renewals, so
// SinceLastRenewal is meaningful only then.
func (m *Manager) VoterLongerThan(d time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.votingSince != 0 && m.options.Clock.Now().Sub(m.votingSince) > d
}

// SinceLastRenewal returns how long this voter has received no renewal from node, at most the age of this process.
// A node that has not learned of a shorter profile yet is credited with the difference between the two leases.
func (m *Manager) SinceLastRenewal(node string) time.Duration {
	view := m.options.Replica.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.renewals[node]
	credit := max(0, min(last.lease, view.MaxLease)-view.Profile.Lease)
	return max(0, m.options.Clock.Now().Sub(max(m.startedAt, last.at.Add(credit))))
}

// MaxDowntime returns an upper bound for the downtime of addresses that this node has just taken over from node.
func (m *Manager) MaxDowntime(node string) time.Duration {
	view := m.options.Replica.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	downtime := max(0, m.options.Clock.Now().Sub(max(m.startedAt, m.renewals[node].at)))
	if !view.Votes(m.options.Self.Node) { // a learner receives no renewals
		return min(downtime, timingOf(view.Profile).PromiseDuration(view.MaxLeaseInUse()))
	}
	return downtime
}
