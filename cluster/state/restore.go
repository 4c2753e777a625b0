package state

import (
	"fmt"
	"maps"
	"slices"
)

const maxRestored = 1 << 62 // bounds the serial of a backup

// Restore restores the contents of a backup. Members stay, and so do the holders of groups that stay.
type Restore struct {
	Groups  []Group `json:"groups"`
	Checks  []Check `json:"checks,omitempty"`
	Profile Profile `json:"profile"`
	// LastGeneration is the newest serial that had been given when the backup was made. Serials only grow: the next ones are
	// above this and above the cluster's own.
	LastGeneration uint64 `json:"last_generation"`
	// Voting says how many members should vote; nil: no change.
	Voting *Voting `json:"voting,omitempty"`
}

func (r Restore) apply(c *change) error {
	if r.LastGeneration > maxRestored {
		return fmt.Errorf("%w backup: it continues from serial %d", ErrInvalid, r.LastGeneration)
	}
	ahead := r.LastGeneration > c.LastGeneration
	c.LastGeneration = max(c.LastGeneration, r.LastGeneration)
	if err := (SetGroups{Groups: r.Groups, Checks: r.Checks}).apply(c); err != nil {
		return err
	}
	if ahead {
		c.renumber(r.LastGeneration)
	}
	if r.Voting != nil {
		if err := r.Voting.apply(c); err != nil {
			return err
		}
	}
	return r.Profile.apply(c)
}

// renumber gives new serials to assignments whose serial is not above seen. A client may have seen the serial seen as a
// fencing token of a former cluster, and would consider a lower one outdated. The holders stay.
func (c *change) renumber(seen uint64) {
	for _, name := range slices.Sorted(maps.Keys(c.Assignments)) {
		if a := *c.Assignments[name]; a.Generation <= seen {
			a.Generation = c.nextGeneration()
			c.assignments()[name] = &a
		}
	}
}
