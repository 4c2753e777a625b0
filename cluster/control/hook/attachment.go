package hook

import (
	"fmt"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/script"
)

const (
	// The interval between two checks doubles from minAttachInterval to maxAttachInterval. A late request of the
	// previous holder is thus corrected quickly, and a provider's rate limit is respected afterwards.
	minAttachInterval = time.Second
	maxAttachInterval = time.Minute
	// maxMovingInterval applies while the provider moves the group, so that status follows soon after its end.
	maxMovingInterval = 4 * time.Second

	// attachAttempts is the number of consecutive failures of `attach` after which the node gives the group up. They
	// take 7 s plus the run time of the script.
	attachAttempts = 4

	// exitDetached is the exit status by which `check` says that the network routes the group elsewhere.
	exitDetached = 1
)

// attachment is a pure state machine that decides when a holder asks the network for one group, and what it reports.
//
//	attached ──check fails──> moving ──check passes──> attached
//	                            └──attach keeps failing, or the timeout expires──> given up
//
// A request that the provider has accepted is not repeated before the timeout, unless `check` has seen the move end.
type attachment struct {
	timeout    time.Duration
	isAttached bool // by the last conclusive check
	interval   time.Duration

	failingSince   time.Time // zero while `check` passes
	checkErr       error
	attachErr      error
	failedChecks   int
	failedAttempts int
	requestedAt    time.Time // zero unless `attach` has left a move in progress
	isBusy         bool      // `check` has seen a move, and not yet its end
	isOverdue      bool
}

// checked applies the result of `check`, and reports whether `attach` should run.
func (a *attachment) checked(err error, now time.Time) (shouldAttach bool) {
	a.interval = min(max(2*a.interval, minAttachInterval), maxAttachInterval)
	if err == nil {
		if !a.failingSince.IsZero() {
			a.interval = minAttachInterval
		}
		*a = attachment{timeout: a.timeout, isAttached: true, interval: a.interval}
		return false
	}
	a.checkErr = err
	a.failedChecks++
	status := script.ExitStatus(err)
	isConclusive := status == exitDetached || status == script.ExitInProgress
	if a.failingSince.IsZero() || (a.isAttached && isConclusive) {
		a.failingSince, a.interval = now, minAttachInterval
	}
	if (a.isBusy && status == exitDetached) || now.Sub(a.requestedAt) >= a.timeout {
		a.requestedAt = time.Time{}
	}
	if isConclusive {
		a.isAttached, a.isBusy = false, status == script.ExitInProgress
	}
	if a.isBusy {
		a.attachErr = nil // The provider has refused the request because it was not ready for it.
	}
	if !a.isAttached && !a.isOverdue && now.Sub(a.failingSince) >= a.timeout {
		a.isOverdue = true
		return false // A further request would only delay that of the next holder.
	}
	return status != script.ExitInProgress && a.requestedAt.IsZero()
}

// attempted applies the result of `attach`.
func (a *attachment) attempted(err error, now time.Time) {
	if script.ExitStatus(err) == script.ExitInProgress {
		a.requestedAt, err = now, nil
	}
	a.attachErr = err
	a.failedAttempts++
	if err == nil {
		a.failedAttempts = 0
	}
}

// pause returns the time until the next check.
func (a *attachment) pause() time.Duration {
	if !a.isOverdue && (a.isBusy || !a.requestedAt.IsZero()) {
		a.interval = min(a.interval, maxMovingInterval)
	}
	return a.interval
}

// report returns what is wrong, or the zero value. givesUp says that any other node should take the group.
func (a *attachment) report() (failure health.AttachFailure, givesUp bool) {
	// The first failure is normal after a takeover, and may be a single lost request otherwise.
	isRepeated := a.failedChecks > 1
	status := script.ExitStatus(a.checkErr)
	isUnsure := status != exitDetached && status != script.ExitInProgress
	isWaiting := !a.isAttached && (a.isBusy || !a.requestedAt.IsZero())
	failure.Since = a.failingSince
	switch {
	case isRepeated && a.attachErr != nil:
		failure.Why, failure.Unsure = a.attachErr.Error(), isUnsure
	case isRepeated && isUnsure && (a.isOverdue || !isWaiting):
		failure.Why, failure.Unsure = a.checkErr.Error(), true
	case a.isOverdue:
		failure.Why = fmt.Sprintf("the move has not finished within %v (%v)", a.timeout, a.checkErr)
	case a.isAttached:
		return health.AttachFailure{}, false
	default:
		failure.Why, failure.IsMoving = movingText, true
	}
	// An outage of the provider's API must not move a group that clients can still reach.
	return failure, a.isOverdue || (a.failedAttempts >= attachAttempts && !a.isAttached)
}

const movingText = "the move is in progress"
