// Package state has the replicated state: the members, the groups of addresses, and which node should hold each group, with those
// that are next in line.
//
// A State never changes once it is published. Apply takes one and a Command, and returns the next. It reads no clock,
// no disk and nothing random, so all nodes that apply the same log agree.
package state

import (
	"time"
)

// State is the replicated state after the command at Index. Readers share it, so neither it nor anything it points to
// may be changed.
type State struct {
	// Version is the newest version of commands in use: in the log, or read by all members. Only a build that reads
	// it can read the snapshot.
	Version int `json:"version"`
	// Index is the Raft index of the newest command or committed voter configuration in this state. Raft's own
	// entries (elections, barriers) do not count, so that "the command after Index" means something to a reader that
	// sees only commands.
	Index   uint64  `json:"index"`
	Cluster string  `json:"cluster,omitempty"` // the cluster's id; empty until Init
	Profile Profile `json:"profile"`
	// MaxLease is the longest lease of any profile so far. A node that lags behind the log may still use it.
	MaxLease time.Duration `json:"max_lease"`

	Nodes  map[string]*Node  `json:"nodes,omitempty"`
	Groups map[string]*Group `json:"groups,omitempty"`
	Checks map[string]*Check `json:"checks,omitempty"`
	// Cataloged follows from Groups; see Catalog.
	Cataloged *Catalog `json:"-"`
	// Assignments has one entry for each group, held or not.
	Assignments map[string]*Assignment `json:"assignments,omitempty"`

	// SpecIndex is the index of the command that last set groups and checks; 0: none has.
	SpecIndex uint64 `json:"spec_index,omitempty"`

	LastGeneration uint64 `json:"last_generation"` // the newest serial of an assignment

	// Paused is set while groups stay where they are.
	Paused *Pause `json:"paused,omitempty"`

	// Voters is the newest committed voter configuration.
	Voters Voters `json:"voters"`
	// Voting says how many members should vote.
	Voting Voting `json:"voting,omitzero"`

	// Trust has the public parts of the cluster's secrets.
	Trust Trust `json:"trust,omitzero"`

	// History has the latest events, oldest first. Forgotten is the newest event that was dropped from it. Nothing is
	// decided by these and the fields below.
	History   []*Event `json:"history,omitempty"`
	Forgotten uint64   `json:"history_forgotten,omitempty"`
	// Recorded has what each node has recorded in the history. RecordedLeader and RecordedVoters are the newest
	// leader and voters there.
	Recorded       map[string]Recorded `json:"recorded,omitempty"`
	RecordedLeader string              `json:"recorded_leader,omitempty"`
	RecordedVoters []string            `json:"recorded_voters,omitempty"`
}

// New returns the state of a cluster before its first command.
func New() *State {
	s := &State{
		Version:     1,
		Profile:     LAN,
		Nodes:       map[string]*Node{},
		Groups:      map[string]*Group{},
		Checks:      map[string]*Check{},
		Assignments: map[string]*Assignment{},
		Recorded:    map[string]Recorded{},
	}
	s.Cataloged = catalogOf(s.Groups)
	return s
}
