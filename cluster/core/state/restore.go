package state

import (
	"fmt"
	"maps"
	"slices"
)

// maxRestoredGeneration keeps a corrupt backup from overflowing the generation counter.
const maxRestoredGeneration = 1 << 62

// Restore loads a backup. Membership is unaffected, and groups that exist both before and after keep their holders.
type Restore struct {
	Groups  []Group `json:"groups"`
	Checks  []Check `json:"checks,omitempty"`
	Sign    Sign    `json:"sign,omitzero"`
	Summary string  `json:"summary,omitempty"` // see SetGroups.Summary
	Profile Profile `json:"profile"`
	// LastGeneration is State.LastGeneration at the time of the backup. Later generations exceed both this value and
	// the cluster's own counter.
	LastGeneration uint64 `json:"last_generation"`
	// Voting is nil to leave the voter settings unchanged.
	Voting *Voting `json:"voting,omitempty"`
}

func (r Restore) apply(c *change) error {
	if r.LastGeneration > maxRestoredGeneration {
		return fmt.Errorf("%w backup: generation %d is too large", ErrInvalid, r.LastGeneration)
	}
	backupIsAhead := r.LastGeneration > c.LastGeneration
	c.LastGeneration = max(c.LastGeneration, r.LastGeneration)
	if err := r.setGroups().apply(c); err != nil {
		return err
	}
	if backupIsAhead {
		r.renumber(c)
	}
	if r.Voting != nil {
		if err := r.Voting.apply(c); err != nil {
			return err
		}
	}
	return r.Profile.apply(c)
}

// setGroups returns the part of the command that replaces the specification.
func (r Restore) setGroups() SetGroups {
	return SetGroups{Groups: r.Groups, Checks: r.Checks, Sign: r.Sign, Summary: r.Summary}
}

// renumber raises every assignment's generation above that of the backup. Other systems may have seen the backup's
// generation as a fencing token, and would reject a lower one as stale.
func (r Restore) renumber(c *change) {
	for _, group := range slices.Sorted(maps.Keys(c.Assignments)) {
		if c.Assignments[group].Generation <= r.LastGeneration {
			c.assignment(group).Generation = c.nextGeneration()
		}
	}
}
