package state

import (
	"cmp"
	"time"
)

// Hook is a script that a handover waits for: a group's prepare or release script.
type Hook struct {
	Path    string        `json:"path" yaml:",alone"`
	Args    []string      `json:"args,omitempty"`
	Timeout time.Duration `json:"timeout"` // after which the script is killed and counts as failed
}

// Script returns the program that the hook runs.
func (h *Hook) Script() *ScriptCheck { return &ScriptCheck{Path: h.Path, Args: h.Args} }

// Attach is a script that directs the surrounding network, typically a cloud's, to a group's holder.
type Attach struct {
	Path string   `json:"path" yaml:",alone"`
	Args []string `json:"args,omitempty"`
	// Timeout is how long a move may take. 0 selects the default.
	Timeout time.Duration `json:"timeout,omitempty"`
}

// DefaultAttachTimeout allows for a provider that needs a minute, and has to finish the previous holder's move first.
const DefaultAttachTimeout = 3 * time.Minute

// Script returns the program that attaches the group.
func (a *Attach) Script() *ScriptCheck { return &ScriptCheck{Path: a.Path, Args: a.Args} }

// Limit returns how long a move may take, or 0 if a is nil.
func (a *Attach) Limit() time.Duration {
	if a == nil {
		return 0
	}
	return cmp.Or(a.Timeout, DefaultAttachTimeout)
}
