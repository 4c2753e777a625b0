package script

import "errors"

// ExitInProgress is the status by which an attach script says that the provider has not finished. It is EX_TEMPFAIL of sysexits.h.
const ExitInProgress = 75

// ExitStatus returns the exit status in a script's error, or 0 unless the script has exited by itself.
func ExitStatus(err error) int {
	type exitError interface {
		error
		ExitCode() int
	}
	if exit, ok := errors.AsType[exitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}
