package promise

import "time"

// MemberVoterEvent is an input of [MemberVoter.Step].
type MemberVoterEvent interface{ memberVoterEvent() }

// Renewals are the requests that have arrived together, with what the node knows at that moment.
type Renewals struct {
	List []Renewal
	// LogConfig is as in [LogConfigured].
	LogConfig uint64
	// MayPromise is false if the node's disk is damaged or was rolled back. It might then revive an old set of voters.
	MayPromise bool
	// HoldsWithoutLease is true while this host serves addresses that are not granted to it.
	HoldsWithoutLease bool
}

// SaveFailed says that a [Save] could neither store the state nor erase it. The next process would trust an outdated state.
type SaveFailed struct{}

func (Tick) memberVoterEvent()           {}
func (Suspended) memberVoterEvent()      {}
func (View) memberVoterEvent()           {}
func (Renewals) memberVoterEvent()       {}
func (MaxLeaseStored) memberVoterEvent() {}
func (SaveFailed) memberVoterEvent()     {}

// MemberRenewed says that a renewal of a member has arrived, whether or not it is granted.
type MemberRenewed struct {
	Node    string
	LeaseID LeaseID
	Lease   time.Duration // as requested
}

func (MemberRenewed) voterAction() {}
