package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Why a command is refused. A refused command changes nothing but Index.
var (
	ErrNoCluster      = errors.New("the cluster is not initialised")
	ErrExists         = errors.New("the cluster is initialised already")
	ErrUnknownNode    = errors.New("no such node")
	ErrWrongDataDir   = errors.New("another host has this node name")
	ErrInvalid        = errors.New("invalid")
	ErrSpecChanged    = errors.New("the specification changed meanwhile")
	errUnknownCommand = errors.New("unknown command")
)

// Result is the result of a command for its proposer.
type Result struct {
	Err   error // why it was refused, or nil
	Moved int   // groups that changed holder
	// Index is that of a state which has the command. Apply leaves it to whoever has the command committed; 0: not known.
	Index uint64
}

// ErrNotLeader is returned for operations that only the leader can execute.
var ErrNotLeader = errors.New("this node does not lead")

// Apply returns the state after cmd at a Raft index. It does not change s.
func (s *State) Apply(index uint64, cmd Command) (*State, Result) {
	c := &change{State: *s, old: s, index: index, at: cmd.At, proposer: cmd.By, by: ParseActor(cmd.By), faults: map[string]bool{}}
	c.Nodes, c.Recorded = maps.Clone(s.Nodes), maps.Clone(s.Recorded)
	err := errUnknownCommand
	if _, op := cmd.operation(); cmd.Init == nil && c.Cluster == "" {
		err = ErrNoCluster
	} else if op != nil {
		err = op.apply(c)
	}
	if err != nil {
		refused := *s
		refused.Index = index
		return &refused, Result{Err: err}
	}
	c.Index = index
	c.Version = max(c.Version, cmd.Version)
	c.finishHistory()
	next := c.State
	return &next, c.result
}

// WithVoters returns the state after the commit of a voter configuration at a Raft index.
func (s *State) WithVoters(index uint64, names []string) *State {
	next := *s
	names = slices.Sorted(slices.Values(names))
	next.Voters = Voters{Index: index, Names: names}
	next.Index = index
	return &next
}

// change is a state under construction. Its maps of nodes and records are its own, but not what they point to.
// If the command is refused, the change is dropped.
type change struct {
	State
	old      *State
	index    uint64 // of the command
	at       time.Time
	proposer string // as in Command.By
	by       *Actor
	result   Result
	events   []*Event
	faults   map[string]bool // groups that their holder lost by its own fault
}

// node returns a copy of a member's entry that replaces it and may be changed. The error says what was attempted.
func (c *change) node(attempt, name string) (*Node, error) {
	if c.Nodes[name] == nil {
		return nil, fmt.Errorf("%s %s: %w", attempt, name, ErrUnknownNode)
	}
	next := *c.Nodes[name]
	c.Nodes[name] = &next
	return &next, nil
}

// assignments returns the assignments as a map that may be changed.
func (c *change) assignments() map[string]*Assignment {
	if isSameMap(c.Assignments, c.old.Assignments) {
		c.Assignments = maps.Clone(c.Assignments)
	}
	return c.Assignments
}

func (c *change) nextGeneration() uint64 {
	c.LastGeneration++
	return c.LastGeneration
}
