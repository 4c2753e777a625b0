package promise

// View is what a committed state of the Raft log says about leases. It may be out of date: a node can lag behind, it passes through
// old states while it replays its log after a start, and its disk may have been rolled back.
type View struct {
	Voters  VotersCommitted
	Timing  Timing // of the profile
	Longest LongestLease
	Members map[string]Membership // by node

	// Entry and Process compare the log's entry under this node's name with the process that reads the view.
	Entry   Entry
	Process Process
	// IsReplayed is true if the view includes everything that the log had when that process started.
	IsReplayed bool
}

// Membership says whether a node belongs to the cluster.
type Membership int

// The values of Membership.
const (
	Stranger Membership = iota // it was removed, or the view does not have it yet
	Member
	Leaving
)

// Entry says whether the log's entry under a node's name describes that node.
type Entry int

// The values of Entry.
const (
	NoEntry        Entry = iota
	OtherDirectory       // another data directory has joined under the name
	OtherAddress         // the node has moved, or runs on a copy of the member's data
	OwnEntry
)

// Process says which daemon the log's entry names.
type Process int

// The values of Process.
const (
	NoProcess    Process = iota
	OtherProcess         // a predecessor, or a daemon on another host
	OwnProcess           // so the view was committed after this process started
)

// isCurrent reports whether the view is as new as any that this node's disk has held. Earlier views have profiles that are no
// longer in force, and lack members that have joined since.
func (v View) isCurrent() bool {
	return v.IsReplayed && (v.Entry == OwnEntry || v.Entry == OtherAddress)
}
