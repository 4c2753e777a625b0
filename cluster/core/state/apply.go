package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Errors with which Apply rejects a command. A rejected command changes nothing except State.Index.
var (
	ErrNoCluster      = errors.New("the cluster is not initialised")
	ErrExists         = errors.New("the cluster is already initialised")
	ErrUnknownNode    = errors.New("no such node")
	ErrWrongDataDir   = errors.New("another host has this node name")
	ErrInvalid        = errors.New("invalid")
	ErrSpecChanged    = errors.New("the specification was changed concurrently")
	errUnknownCommand = errors.New("unknown command")
)

// ErrNotLeader is returned for operations that only the leader can perform.
var ErrNotLeader = errors.New("this node is not the leader")

// Result is what the proposer of a command learns about it.
type Result struct {
	// Err is the reason why the command was rejected, or nil.
	Err error
	// Moved counts the groups that changed their holder.
	Moved int
	// Index is that of a state that includes the command, or 0 if unknown. The code that commits the command sets it.
	Index uint64
}

// Apply returns the state that results from applying cmd at the given Raft index. It does not modify s.
func (s *State) Apply(index uint64, cmd Command) (*State, Result) {
	c := &change{
		State:    *s,
		old:      s,
		index:    index,
		at:       cmd.At,
		proposer: cmd.By,
		by:       ParseActor(cmd.By),
		faults:   map[string]bool{},
	}
	c.Nodes = maps.Clone(s.Nodes)
	c.Recorded = maps.Clone(s.Recorded)
	if err := c.run(cmd); err != nil {
		rejected := *s
		rejected.Index = index
		return &rejected, Result{Err: err}
	}
	c.Index = index
	c.Version = max(c.Version, cmd.Version)
	c.finishHistory()
	next := c.State
	return &next, c.result
}

// WithVoters returns the state after a voter configuration was committed at the given Raft index.
func (s *State) WithVoters(index uint64, names []string) *State {
	next := *s
	next.Voters = Voters{Index: index, Names: slices.Sorted(slices.Values(names))}
	next.Index = index
	return &next
}

// change is the next state while a command is being applied. It is discarded if the command is rejected.
//
// The Nodes and Recorded maps are private copies. Everything else is shared with the old state and must be copied
// before it is modified, which the node, assignment and assignments methods do.
type change struct {
	State
	old      *State
	index    uint64    // the command's Raft index
	at       time.Time // Command.At
	proposer string    // Command.By
	by       *Actor    // the user to whom events are attributed
	result   Result
	events   []*Event
	faults   map[string]bool // groups that their holders lost through a fault
}

func (c *change) run(cmd Command) error {
	if cmd.Init == nil && cmd.Import == nil && c.Cluster == "" {
		return ErrNoCluster
	}
	_, op := cmd.operation()
	if op == nil {
		return errUnknownCommand
	}
	return op.apply(c)
}

// node returns a member's entry for modification. action describes the command in the error for an unknown node.
func (c *change) node(action, name string) (*Node, error) {
	if c.Nodes[name] == nil {
		return nil, fmt.Errorf("%s %s: %w", action, name, ErrUnknownNode)
	}
	next := *c.Nodes[name]
	c.Nodes[name] = &next
	return &next, nil
}

// assignment returns the assignment of an existing group for modification.
func (c *change) assignment(group string) *Assignment {
	next := *c.Assignments[group]
	c.assignments()[group] = &next
	return &next
}

// assignments returns the map of assignments for modification. The map is copied on first use, so that readers can tell
// cheaply whether a command touched it; see [State.SharesAssignments].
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

// forgetLosses removes the matching losses from every assignment.
func (c *change) forgetLosses(match func(Loss) bool) {
	for group, a := range c.Assignments {
		if slices.ContainsFunc(a.Losses, match) {
			c.assignment(group).forgetLosses(match)
		}
	}
}
