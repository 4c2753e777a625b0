package state

import (
	"encoding/json"
	"fmt"
	"io"
)

// CommandVersion is the newest version of commands, and of snapshots, that this build writes and reads.
//
// Commands are read strictly: a member that applied a part of one would have another state than the rest. So raise
// CommandVersion with each new field or command, and let [Command.Needs] return it for commands that use what is new.
// The cluster refuses those until all members read them. The test of testdata/fields.txt fails otherwise.
const CommandVersion = 1

// Needs returns the oldest version that has everything in the command.
func (c Command) MinVersion() int { return 1 }

// SetVersion says that all members read commands up to a version, so that it may be used from now on. The version in
// use never falls: a node that reads less is not admitted.
type SetVersion struct {
	Version int `json:"version"`
}

func (v SetVersion) apply(c *change) error {
	if v.Version > c.Version && len(c.Nodes) > 1 { // a founder may use everything it reads
		c.record(Event{Kind: EventVersion, Reason: fmt.Sprintf("commands up to version %d, which all nodes read", v.Version)})
	}
	c.Version = max(c.Version, v.Version)
	return nil
}

// TooOldError says that this vipd cannot read what its cluster has written.
type TooOldError struct {
	Needs             int // version of commands
	MaxCommandVersion int
	What              string // what has that version: a command or a snapshot
}

func (e *TooOldError) Error() string {
	return fmt.Sprintf("this vipd is too old for its cluster: a %s of version %d has to be read, and it reads up to %d; "+
		"install the vipd of the other nodes (`vipctl status` there names its version) and start it again; nothing is lost", e.What, e.Needs, e.MaxCommandVersion)
}

// Encode writes the state for a snapshot.
func (s *State) Encode(w io.Writer) error {
	if err := json.NewEncoder(w).Encode(s); err != nil {
		return fmt.Errorf("encode state at index %d: %w", s.Index, err)
	}
	return nil
}

// Decode reads a state that Encode wrote. It returns a TooOldError, wrapped, if this build cannot read the version.
func Decode(r io.Reader) (*State, error) {
	s := New()
	s.Version = 0
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	switch {
	case s.Version < 1:
		return nil, fmt.Errorf("decode state: it says version %d", s.Version)
	case s.Version > CommandVersion:
		return nil, &TooOldError{Needs: s.Version, MaxCommandVersion: CommandVersion, What: "snapshot"}
	}
	s.Cataloged = catalogOf(s.Groups)
	return s, nil
}
