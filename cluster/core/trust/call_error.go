package trust

import (
	"errors"

	"vipd/cluster/core/state"
)

// ErrBehind is returned for a command that some member's version of vipd cannot decode.
var ErrBehind = errors.New("members have to be upgraded first")

// ErrorCodes maps wire codes to the errors that errors.Is still recognizes after an RPC.
var ErrorCodes = map[string]error{
	"no_cluster":     state.ErrNoCluster,
	"exists":         state.ErrExists,
	"unknown_node":   state.ErrUnknownNode,
	"wrong_instance": state.ErrWrongDataDir,
	"running":        state.ErrRunning,
	"not_running":    state.ErrNotRunning,
	"invalid":        state.ErrInvalid,
	"spec_changed":   state.ErrSpecChanged,
	"signature":      state.ErrSignatureOutdated,
	"not_leader":     state.ErrNotLeader,
	"behind":         ErrBehind,
}

// CallError is the wire form of an error that an RPC handler returned.
type CallError struct {
	Code string `json:"code,omitempty"` // a key of ErrorCodes, or empty
	Text string `json:"text"`
}

// NewCallError returns the wire form of err, or nil if err is nil.
func NewCallError(err error) *CallError {
	if err == nil {
		return nil
	}
	e := &CallError{Text: err.Error()}
	for code, sentinel := range ErrorCodes {
		if errors.Is(err, sentinel) {
			e.Code = code
		}
	}
	return e
}

func (e *CallError) Error() string { return e.Text }

// Unwrap returns the error that the code stands for, or nil if there is no code.
func (e *CallError) Unwrap() error { return ErrorCodes[e.Code] }
