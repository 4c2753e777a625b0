package promise

import "time"

// VoterEvent is an input of [Voter.Step].
type VoterEvent interface{ voterEvent() }

// LogConfigured carries the index of the newest voter configuration in this voter's log, committed or not. Once the
// node has acknowledged that entry to the leader, the event must precede every request.
type LogConfigured struct{ Index uint64 }

// MaxLeaseStored confirms a [StoreMaxLease].
type MaxLeaseStored struct{ Lease time.Duration }

func (Tick) voterEvent()            {}
func (Batch[E]) voterEvent()        {}
func (Suspended) voterEvent()       {}
func (TimingChanged) voterEvent()   {}
func (LogConfigured) voterEvent()   {}
func (MaxLeaseStored) voterEvent()  {}
func (VotersCommitted) voterEvent() {}
func (RenewRequest) voterEvent()    {}

// VoterAction is an output of [Voter.Step], which the caller must perform.
type VoterAction interface{ voterAction() }

// Save stores [Voter.State] for the next process of the same boot, or else erases what is stored. It must complete before
// the following actions.
type Save struct{}

// StoreMaxLease writes the longest lease that this voter may grant to the disk. The caller may do that in the
// background, and confirms it with [MaxLeaseStored].
type StoreMaxLease struct{ Lease time.Duration }

// SendVoters tells a client that a newer voter configuration has been committed.
type SendVoters struct {
	To     LeaseID
	Voters VotersCommitted
}

func (Save) voterAction()          {}
func (StoreMaxLease) voterAction() {}
func (SendVoters) voterAction()    {}
func (RenewResponse) voterAction() {}
