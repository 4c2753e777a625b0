package state

import "time"

// Hook is a script that a handover waits for: a group's prepare or release script.
type Hook struct {
	Path    string        `json:"path" yaml:",alone"`
	Args    []string      `json:"args,omitempty"`
	Timeout time.Duration `json:"timeout"` // after which the script is killed and counts as failed
}

// Script returns the program that the hook runs.
func (h *Hook) Script() *ScriptCheck { return &ScriptCheck{Path: h.Path, Args: h.Args} }
