package state

import (
	"time"

	"vipd/cluster/core/promise"
)

// This file translates the state for the lease protocol, which has all the rules.

// Timing returns the durations of the profile.
func (p Profile) Timing() promise.Timing {
	return promise.Timing{Renew: p.Renew, Lease: p.Lease, Margin: p.Margin}
}

// Quorum returns how many of the voters form a quorum.
func (v Voters) Quorum() int { return promise.Quorum(len(v.Names)) }

// LongestLease returns the state's records of the longest lease, together with that of a voter's disk, which may be 0.
func (s *State) LongestLease(disk time.Duration) promise.LongestLease {
	longest := promise.LongestLease{Profiles: max(s.MaxLease, s.Profile.Lease), Extensions: map[string]promise.Extension{}, Disk: disk}
	for name, n := range s.Nodes {
		if n.ExtendedLease != 0 {
			longest.Extensions[name] = promise.Extension{Lease: n.ExtendedLease, Index: n.ExtendedAt}
		}
	}
	return longest
}

// LeaseView returns the part of a view that does not depend on who reads it. disk is as for LongestLease.
func (s *State) LeaseView(disk time.Duration) promise.View {
	view := promise.View{
		Voters:  promise.VotersCommitted{Index: s.Voters.Index, Names: s.Voters.Names},
		Timing:  s.Profile.Timing(),
		Longest: s.LongestLease(disk),
		Members: make(map[string]promise.Membership, len(s.Nodes)),
	}
	for name, n := range s.Nodes {
		view.Members[name] = promise.Member
		if n.Leaving {
			view.Members[name] = promise.Leaving
		}
	}
	return view
}

// LeaseView returns this process's view of a state.
func (i Identity) LeaseView(s *State, isReplayed bool, disk time.Duration) promise.View {
	view := s.LeaseView(disk)
	view.IsReplayed = isReplayed
	entry := s.Nodes[i.Node]
	switch {
	case entry == nil:
		view.Entry = promise.NoEntry
	case i.EntryIn(s) == nil:
		view.Entry = promise.OtherDirectory
	case i.MustBeAdmitted(entry):
		view.Entry = promise.OtherAddress
	default:
		view.Entry = promise.OwnEntry
	}
	switch {
	case i.IsRegisteredIn(s):
		view.Process = promise.OwnProcess
	case entry.Live():
		view.Process = promise.OtherProcess
	}
	return view
}
