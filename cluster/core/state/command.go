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

// Command is one entry of the Raft log. Exactly one of its pointer fields is set, and selects the operation.
type Command struct {
	// Version is set by Encode. It must remain the first field; see DecodeCommand.
	Version int `json:"v"`
	// At is the leader's wall clock. Leases never depend on it.
	At time.Time `json:"at"`
	// By is the name of the proposing node, or a user in the format of [Actor.Text].
	By string `json:"by,omitempty"`

	Init           *Init           `json:"init,omitempty"`
	Join           *Join           `json:"join,omitempty"`
	Leave          *Leave          `json:"leave,omitempty"`
	Remove         *Remove         `json:"remove,omitempty"`
	Started        *Started        `json:"started,omitempty"`
	Ended          *Ended          `json:"ended,omitempty"`
	Assign         *Assign         `json:"assign,omitempty"`
	SetSuccessors  *SetSuccessors  `json:"set_successors,omitempty"`
	Explain        *Explain        `json:"explain,omitempty"`
	SetGroups      *SetGroups      `json:"set_groups,omitempty"`
	Sign           *Sign           `json:"sign,omitempty"`
	SetProfile     *Profile        `json:"set_profile,omitempty"`
	Drain          *Drain          `json:"drain,omitempty"`
	ExtendLease    *ExtendLease    `json:"extend_lease,omitempty"`
	ConfirmProfile *ConfirmProfile `json:"confirm_profile,omitempty"`
	StartDrill     *StartDrill     `json:"start_drill,omitempty"`
	EndDrill       *EndDrill       `json:"end_drill,omitempty"`
	Restore        *Restore        `json:"restore,omitempty"`
	SetRole        *SetRole        `json:"set_role,omitempty"`
	SetVoting      *Voting         `json:"set_voting,omitempty"`
	SetPause       *SetPause       `json:"set_pause,omitempty"`
	RecordEvents   *RecordEvents   `json:"record_events,omitempty"`
	SetVersion     *SetVersion     `json:"set_version,omitempty"`
	Rotate         *Rotate         `json:"rotate,omitempty"`
	SetToken       *SetToken       `json:"set_token,omitempty"`
	Recover        *Recover        `json:"recover,omitempty"`
	Import         *Import         `json:"import,omitempty"`
	Take           *Take           `json:"take,omitempty"`
	Readmit        *Readmit        `json:"readmit,omitempty"`
}

// operation is the payload of a Command. If apply returns an error, the change is discarded.
type operation interface{ apply(c *change) error }

// DecodeCommand parses an entry of the Raft log. It rejects unknown fields, because a node that applied only part of a
// command would diverge from the others. It returns a [*TooOldError] if the command's version is unsupported.
func DecodeCommand(data []byte) (Command, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var c Command
	err := dec.Decode(&c) // Version comes first, so it is set even if a later field is unknown.
	version := c.Version
	if c.SetVersion != nil {
		version = max(version, c.SetVersion.Version)
	}
	switch {
	case version > CommandVersion:
		return Command{}, &TooOldError{Needs: version, MaxCommandVersion: CommandVersion, What: "command"}
	case err != nil:
		return Command{}, fmt.Errorf("decode command: %w", err)
	case c.Version < 1:
		return Command{}, fmt.Errorf("decode command: invalid version %d", c.Version)
	}
	return c, nil
}

// Encode serializes the command for the Raft log, using the lowest version that can represent it.
func (c Command) Encode() ([]byte, error) {
	c.Version = c.MinVersion()
	return json.Marshal(c)
}

// operation returns the first operation that is set, and its name. Any further ones are never applied, so every method
// that classifies a command must go through this one.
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

// Subject returns the node that a status command is about, and "" for any other command. A status command records a
// fact about one node, such as its start, its shutdown or a takeover. Nodes retry such commands until they are
// acknowledged.
func (c Command) Subject() string {
	_, op := c.operation()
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
	case *ConfirmProfile:
		return op.Node
	case *Explain:
		return op.Why.Node
	case *RecordEvents:
		return op.Node
	case *Take:
		return op.Node
	case *Assign:
		if len(op.Moves) > 0 && op.Moves[0].To == c.By {
			return c.By
		}
	}
	return ""
}

// IsOpenToWitness reports whether the named witness may propose c. A witness may only report on itself, and may not
// move groups.
func (c Command) IsOpenToWitness(witness string) bool {
	_, op := c.operation()
	if assign, ok := op.(*Assign); ok {
		return len(assign.Moves) == 0 // An empty Assign serves as a read barrier.
	}
	if leave, ok := op.(*Leave); (ok && leave.Evict) || c.Take != nil {
		return false
	}
	return c.Subject() == witness
}

// IsAdvisory reports whether c only says where groups should be, or explains what has happened. No such command can
// cause split brain, whatever its content, so the core accepts it from the other tiers.
//
// Declaring a node failed and removing one that is leaving are advisory too, once the leader has checked that they are
// not premature. The simulator's adversary proposes each of these commands; add any new one to it.
func (c Command) IsAdvisory() bool {
	_, op := c.operation()
	switch op := op.(type) {
	case *Assign, *Take, *SetSuccessors, *SetPause, *EndDrill, *Explain, *RecordEvents, *Remove:
		return true
	case *Ended:
		return op.Failed
	}
	return false
}

// IsOutdatedIn reports whether c is a status command that s already reflects or has superseded. The leader uses it to
// keep retries out of the log.
func (c Command) IsOutdatedIn(s *State) bool {
	_, op := c.operation()
	switch op := op.(type) {
	case *Started:
		n := s.Member(op.Node, op.DataDirID)
		return n != nil && (n.Incarnation == op.Incarnation || n.Incarnation != op.Previous)
	case *RecordEvents:
		return s.Nodes[op.Node] != nil && op.Seq <= s.Recorded[op.Node].Seq
	case *Take:
		return !slices.ContainsFunc(op.Groups, func(t Taking) bool { return op.appliesTo(s, t) })
	case *Explain:
		return !s.IsUnexplained(op.Why.Node)
	case *Assign:
		mayApply := func(e Expected) bool {
			a := s.Assignments[e.Group]
			return a == nil || a.Generation <= e.Generation
		}
		anyMayApply := slices.ContainsFunc(op.Moves, func(m Move) bool { return slices.ContainsFunc(m.Groups, mayApply) })
		return c.Subject() != "" && !anyMayApply
	}
	return false
}
