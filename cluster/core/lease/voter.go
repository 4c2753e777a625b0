package lease

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// CopyRemedy tells an operator what to do when two processes use one node's data.
const CopyRemedy = "a copy of this node's data directory is in use on another host; " +
	"stop the copy, remove its data directory, and restart vipd here"

// VoterStatus describes this node's voter.
type VoterStatus struct {
	// PastStartupWait is true while the voter may grant addresses, as far as its startup wait is concerned.
	PastStartupWait bool
	// WasRegistered is true once the log has named this process as the node's daemon.
	WasRegistered bool
	// Replaced is true once the cluster has registered another process under this node's name.
	Replaced bool
}

// Voter grants leases to all nodes. It performs the actions of a [promise.MemberVoter] in order, so a grant is saved before it is
// sent. Every node has one, but nobody sends requests to a learner.
type Voter struct {
	// Renewals records when each node last renewed its lease.
	Renewals *Renewals
	// Resumed is true if the voter has the grants of a predecessor from the same boot.
	Resumed bool

	log     *slog.Logger
	fatal   loop.Fatal
	changed *loop.Topic
	status  atomic.Pointer[VoterStatus]

	// Only a step uses the following fields.
	outbox  *outbox
	machine *promise.MemberVoter
	file    *stateFile
	disk    *maxLeaseWriter
	nodeOf  map[promise.LeaseID]string // where to send the responses to each client
}

// newVoter returns the voter of the process whose own client has the given ID.
func newVoter(o Options, shared sharedParts, own promise.LeaseID, file *stateFile, predecessor *savedState) *Voter {
	var saved *promise.VoterState
	if predecessor != nil {
		saved = &predecessor.Voter
	}
	v := &Voter{
		Renewals: newRenewals(o),
		Resumed:  saved != nil,
		log:      o.Log,
		fatal:    o.Fatal,
		changed:  shared.changed,
		outbox:   shared.outbox,
		machine:  promise.NewMemberVoter(o.Self.Node, o.Clock.Now(), rand.Uint64()>>1, saved),
		file:     file,
		nodeOf:   map[promise.LeaseID]string{own: o.Self.Node},
	}
	v.disk = &maxLeaseWriter{disk: o.Disk, log: o.Log, steps: shared.steps, confirm: v.step}
	v.status.Store(&VoterStatus{})
	return v
}

// Status returns the state of the voter. It is safe for concurrent use, and never waits for a step.
func (v *Voter) Status() VoterStatus { return *v.status.Load() }

// follow gives the state machine a new view.
func (v *Voter) follow(now uptime.Instant, view promise.View) {
	v.Renewals.setVoters(now, view.Voters.Names)
	v.step(now, view)
}

// step gives the state machine an event and performs the resulting actions.
func (v *Voter) step(now uptime.Instant, event promise.MemberVoterEvent) {
	for _, action := range v.machine.Step(now, event) {
		switch action := action.(type) {
		case promise.MemberRenewed:
			v.nodeOf[action.LeaseID] = action.Node
			v.Renewals.record(now, action.Node, action.Lease)
		case promise.Save:
			if !v.save(now) {
				return // No client may learn of a grant that the next process would not honor.
			}
		case promise.StoreMaxLease:
			v.disk.store(action.Lease)
		case promise.RenewResponse:
			v.outbox.send(v.nodeOf[action.LeaseID], wire.Response(action))
		case promise.SendVoters:
			v.outbox.send(v.nodeOf[action.To], wire.Voters(action))
		}
	}
}

// deadline returns when the next tick is due.
func (v *Voter) deadline() uptime.Instant { return v.machine.Deadline() }

// save saves the voter's state, or erases it while the file has no budget left. It reports whether either has worked.
func (v *Voter) save(now uptime.Instant) bool {
	err := v.file.saveOrErase(v.machine.Voter())
	if err != nil {
		v.fatal.Report(fmt.Errorf("save the voter's state: %w", err))
		v.machine.Step(now, promise.SaveFailed{})
	}
	return err == nil
}

// finishStep repeats the writes that earlier steps had to put off, and publishes the status.
func (v *Voter) finishStep(now uptime.Instant) {
	if v.machine.Voter() != nil && v.file.isErased {
		v.save(now)
	}
	v.disk.retry(now)
	v.publish()
}

// publish updates what Status returns.
func (v *Voter) publish() {
	voter, registration := v.machine.Voter(), v.machine.Registration()
	before, after := v.Status(), VoterStatus{
		PastStartupWait: voter != nil && !voter.InStartupWait(),
		WasRegistered:   registration != promise.Unregistered,
		Replaced:        registration == promise.Replaced,
	}
	if after == before {
		return
	}
	v.status.Store(new(after))
	if after.Replaced && !before.Replaced {
		v.log.Error("another process votes under this node's name; no longer granting leases: " + CopyRemedy)
	}
	if after.PastStartupWait != before.PastStartupWait {
		v.changed.Notify()
	}
}

// stop saves a state that was erased, whatever that costs, so that the next process need not wait.
func (v *Voter) stop() {
	if voter := v.machine.Voter(); voter != nil && v.file.isErased {
		if err := v.file.save(voter.State()); err != nil {
			v.fatal.Report(fmt.Errorf("save the voter's state: %w", err))
		}
	}
}

// awaitDisk waits for the writes in the background.
func (v *Voter) awaitDisk() { v.disk.writers.Wait() }
