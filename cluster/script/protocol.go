package script

import (
	"errors"
	"os/exec"
	"time"
)

// request is a message from the daemon to the helper process, or from that to the root helper. All run the same executable, so the
// format has no version.
type request struct {
	ID uint64
	// Cancel terminates the script of the earlier request with this ID. The remaining fields are then unused.
	Cancel bool
	// EndLease is like Cancel, but kills the script because its lease has ended. Only the root helper needs to be told.
	EndLease bool
	Command  Command
	Policy   Policy
	Timeout  *time.Duration // nil if the script has no deadline
}

// response reports the end of the script of the request with the same ID.
type response struct {
	ID        uint64
	Output    string
	Cancelled bool     // the script was terminated, after a timeout or on request
	Failure   *failure // nil if the script succeeded
}

// failure carries an error of [Runner.Exec] from the helper process to the daemon.
type failure struct {
	Message    string
	Status     int // the script's exit status, or -1 if it did not exit by itself
	CannotRun  bool
	LeaseEnded bool
}

// failureOf converts an error of [Runner.Exec]. It returns nil if err is nil.
func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	f := &failure{
		Message:    err.Error(),
		Status:     -1,
		CannotRun:  errors.Is(err, ErrCannotRun),
		LeaseEnded: errors.Is(err, ErrLeaseEnded),
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		f.Status = exit.ExitCode()
	}
	return f
}

// asError returns f as an error, which is nil if f is nil.
func (f *failure) asError() error {
	if f == nil {
		return nil
	}
	return f
}

func (f *failure) Error() string { return f.Message }

// ExitCode matches the method of [exec.ExitError].
func (f *failure) ExitCode() int { return f.Status }

// Is lets [errors.Is] recognize [ErrCannotRun] and [ErrLeaseEnded].
func (f *failure) Is(target error) bool {
	return (f.CannotRun && target == ErrCannotRun) || (f.LeaseEnded && target == ErrLeaseEnded)
}
