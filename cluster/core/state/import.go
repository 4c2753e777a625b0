package state

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Import begins a cluster with a given state, where [Init] begins it with an empty one. The voters are not imported,
// because they follow from Raft's own entries.
type Import struct {
	Snapshot json.RawMessage `json:"snapshot"` // written by [State.Encode]
}

func (i Import) apply(c *change) error {
	if c.Cluster != "" {
		return fmt.Errorf("%w: its ID is %s", ErrExists, c.Cluster)
	}
	imported, err := Decode(bytes.NewReader(i.Snapshot))
	if err != nil {
		return fmt.Errorf("%w import: %w", ErrInvalid, err)
	}
	imported.Voters = c.Voters
	c.State = *imported
	c.old = imported // The history must not record the imported holders as new ones.
	return nil
}
