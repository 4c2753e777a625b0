package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Command is one replicated change. Exactly one of the pointers is set; each is an operation.
type Command struct {
	Version int       `json:"v"`
	At      time.Time `json:"at"`           // the leader's wall clock; only history and preferences depend on it
	By      string    `json:"by,omitempty"` // the node that proposed it, or a user, see Who.Text

	Init          *Init          `json:"init,omitempty"`
	Join          *Join          `json:"join,omitempty"`
	Leave         *Leave         `json:"leave,omitempty"`
	Remove        *Remove        `json:"remove,omitempty"`
	Started       *Started       `json:"started,omitempty"`
	Ended         *Ended         `json:"ended,omitempty"`
	Assign        *Assign        `json:"assign,omitempty"`
	SetSuccessors *SetSuccessors `json:"set_successors,omitempty"`
	Explain       *Explain       `json:"explain,omitempty"`
	SetGroups     *SetGroups     `json:"set_groups,omitempty"`
	SetProfile    *Profile       `json:"set_profile,omitempty"`
	Drain         *Drain         `json:"drain,omitempty"`
	ExtendLease   *ExtendLease   `json:"extend_lease,omitempty"`
	Restore       *Restore       `json:"restore,omitempty"`
	SetRole       *SetRole       `json:"set_role,omitempty"`
	SetVoting     *Voting        `json:"set_voting,omitempty"`
	SetPause      *SetPause      `json:"set_pause,omitempty"`
	RecordEvents  *RecordEvents  `json:"record_events,omitempty"`
	SetVersion    *SetVersion    `json:"set_version,omitempty"`
	Rotate        *Rotate        `json:"rotate,omitempty"`
	SetToken      *SetToken      `json:"set_token,omitempty"`
	Recover       *Recover       `json:"recover,omitempty"`
}

// Init founds the cluster with its first node.
type Init struct {
	Cluster string  `json:"cluster"`
	Profile Profile `json:"profile"`
	Node    Node    `json:"node"`
}

// Join makes a node a member, or updates the addresses of one with the same instance.
type Join struct {
	Node Node `json:"node"`
}

// Leave begins the removal of a member. It stays a member, and votes, until Raft's configuration is without it. Then
// the leader removes it.
type Leave struct {
	Node string `json:"node"`
	// Instance is set if another data directory takes the member's place. Then it names the member's own, whose daemon must
	// not run.
	DataDirID string `json:"data_dir_id,omitempty"`
}

// Remove removes a member whose daemon does not run.
type Remove struct {
	Node string `json:"node"`
}

// Assign moves groups between nodes.
type Assign struct {
	Moves []Move `json:"moves"`
}

// Move assigns groups to a node. Groups that go to the same node for the same reason share one Move, so that an entry for a
// thousand of them is small.
type Move struct {
	Groups []Expected `json:"groups"`
	To     string     `json:"to,omitempty"` // empty: to no node
	Reason Reason     `json:"reason"`
	Pin    bool       `json:"pin,omitempty"` // an operator decided this; the groups stay until To gets worse
	// Deficit is how much To's priority lacks at present; see Assignment.
	Deficit int `json:"deficit,omitempty"`
	// Fault says that the former holder lost the groups by its own fault.
	Fault bool `json:"fault,omitempty"`
}

// Expected names a group and the serial that its assignment had when the move was decided. If the serial has changed
// since, the group is not moved.
type Expected struct {
	Group      string `json:"g"`
	Generation uint64 `json:"s"`
}

// SetGroups replaces all groups and checks.
type SetGroups struct {
	// Revision is the SpecIndex that the change is based on; nil: any.
	Revision *uint64 `json:"revision,omitempty"`
	Groups   []Group `json:"groups"`
	Checks   []Check `json:"checks,omitempty"`
}

// Drain makes a node release everything, or permits it to hold groups again.
type Drain struct {
	Node string `json:"node"`
	On   bool   `json:"on"`
}

// SetRole sets the role that an operator chose for a member.
type SetRole struct {
	Node string `json:"node"`
	Role Role   `json:"role,omitempty"` // Voter, Learner, Witness or Auto
}

// Encode returns the command as it is in the Raft log.
func (c Command) Encode() ([]byte, error) {
	c.Version = c.MinVersion()
	return json.Marshal(c)
}

// DecodeCommand reads a command from the Raft log. It fails if this build does not know all of it: applying a part
// would give this node another state than the others.
func DecodeCommand(data []byte) (Command, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var c Command
	err := dec.Decode(&c) // after an unknown field, c has the version nevertheless: that field is the first
	needs := c.Version
	if c.SetVersion != nil {
		needs = max(needs, c.SetVersion.Version)
	}
	switch {
	case needs > CommandVersion:
		return Command{}, &TooOldError{Needs: needs, MaxCommandVersion: CommandVersion, What: "command"}
	case err != nil:
		return Command{}, fmt.Errorf("decode command: %w", err)
	case c.Version < 1:
		return Command{}, fmt.Errorf("decode command: it says version %d", c.Version)
	}
	return c, nil
}

// operation is the change that a command makes. If apply returns an error, it changes nothing.
type operation interface{ apply(c *change) error }

// operation returns the command's operation with its name; nil if it has none.
func (c Command) operation() (string, operation) {
	v := reflect.ValueOf(c)
	for i := range v.NumField() {
		if f := v.Field(i); f.Kind() == reflect.Pointer && !f.IsNil() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			return strings.ReplaceAll(name, "_", " "), f.Interface().(operation)
		}
	}
	return "nothing", nil
}

// Name returns the name of the operation, for logs and errors.
func (c Command) Name() string {
	name, _ := c.operation()
	return name
}

// Subject returns the node that a command only records something about: that it has started or ended, what it has seen, or that it has
// taken over. A node repeats such a command until it has an answer. For other commands the result is empty.
func (c Command) Subject() string {
	_, op := c.operation() // of several, only this one would be applied
	switch op := op.(type) {
	case *Started:
		return op.Node
	case *Ended:
		if len(op.Processes) == 1 {
			return op.Processes[0].Node
		}
	case *Leave:
		return op.Node
	case *ExtendLease:
		return op.Node
	case *Explain:
		return op.Why.Node
	case *RecordEvents:
		return op.Node
	case *Assign:
		if len(op.Moves) > 0 && op.Moves[0].To == c.By {
			return c.By
		}
	}
	return ""
}

// IsOpenToWitness reports whether a witness may propose a command: it is about that witness, and moves no group.
func (c Command) IsOpenToWitness(witness string) bool {
	_, op := c.operation()
	if assign, is := op.(*Assign); is {
		return len(assign.Moves) == 0 // it only asks for the newest state
	}
	return c.Subject() == witness
}

// IsOutdatedIn reports whether a state has what a node repeats, or has overtaken it.
func (c Command) IsOutdatedIn(s *State) bool {
	_, op := c.operation()
	switch op := op.(type) {
	case *Started:
		n := s.Member(op.Node, op.DataDirID)
		return n != nil && (n.Incarnation == op.Incarnation || n.Incarnation != op.Previous)
	case *RecordEvents:
		return s.Nodes[op.Node] != nil && op.Seq <= s.Recorded[op.Node].Seq
	case *Explain:
		return !s.IsUnexplained(op.Why.Node)
	case *Assign:
		stands := func(e Expected) bool { a := s.Assignments[e.Group]; return a == nil || a.Generation <= e.Generation }
		return c.Subject() != "" && !slices.ContainsFunc(op.Moves, func(m Move) bool { return slices.ContainsFunc(m.Groups, stands) })
	}
	return false
}
