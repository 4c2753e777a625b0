package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Role is a member's role in Raft and in granting leases.
type Role string

// The roles.
const (
	Voter   Role = "voter"   // votes in Raft and grants leases
	Learner Role = "learner" // replicates the log without voting
	Witness Role = "witness" // a voter that never holds addresses
	Auto    Role = ""        // the leader chooses between Voter and Learner
)

// ParseRole parses a role as an operator writes it: voter, learner, witness or auto.
func ParseRole(name string) (Role, error) {
	switch r := Role(name); r {
	case Voter, Learner, Witness:
		return r, nil
	case "auto":
		return Auto, nil
	}
	return "", fmt.Errorf("%w role %q: use voter, learner, witness or auto", ErrInvalid, name)
}

// SetRole sets Node.Wanted. The leader then changes the voter configuration to match.
type SetRole struct {
	Node string `json:"node"`
	Role Role   `json:"role,omitempty"`
}

func (r SetRole) apply(c *change) error {
	n, err := c.node("set the role of", r.Node)
	if err != nil {
		return err
	}
	if n.Wanted != r.Role {
		c.record(Event{Kind: EventRole, Node: r.Node, Reason: string(r.Role)})
	}
	n.Wanted = r.Role
	return nil
}

// Voters is a committed voter configuration.
type Voters struct {
	Index uint64   `json:"index"`           // the Raft index of the configuration
	Names []string `json:"names,omitempty"` // sorted
}

// Voting holds the operator's settings for choosing voters.
type Voting struct {
	// Limit is the maximum number of voters unless roles require more: 1, 3 or 5. 0 selects the default of 5.
	Limit int `json:"limit,omitempty"`
	// ReplaceAfter is how long a voter must be down before a learner replaces it. 0 selects DefaultReplaceAfter.
	ReplaceAfter time.Duration `json:"replace_after,omitempty"`
}

// DefaultReplaceAfter is longer than most hosts take to reboot.
const DefaultReplaceAfter = 2 * time.Minute

// ReplaceDelay returns ReplaceAfter, or its default.
func (v Voting) ReplaceDelay() time.Duration { return cmp.Or(v.ReplaceAfter, DefaultReplaceAfter) }

func (v Voting) apply(c *change) error {
	switch {
	case !slices.Contains([]int{0, 1, 3, 5}, v.Limit):
		return fmt.Errorf("%w number of voters %d: use 1, 3 or 5; an even number tolerates no additional failures",
			ErrInvalid, v.Limit)
	case v.ReplaceAfter < 0 || v.ReplaceAfter > 24*time.Hour:
		return fmt.Errorf("%w delay %v before a voter is replaced: use 0s to 24h", ErrInvalid, v.ReplaceAfter)
	}
	if v != c.Voting {
		c.record(Event{
			Kind: EventVoters, Reason: fmt.Sprintf("limit %d (0: none), replaced after %v", v.Limit, v.ReplaceDelay()),
		})
	}
	c.Voting = v
	return nil
}
