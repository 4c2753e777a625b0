package hook

import (
	"cmp"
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

	// attachAttempts is the number of consecutive failures of `attach`, or of its move, after which the node gives the group up. They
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
	acceptedAt     time.Time // of the first request since then; the provider may have had to finish another host's move first
	checkErr       error
	attachErr      error
	failedChecks   int
	failedAttempts int
	requestedAt    time.Time // zero unless `attach` has left a move in progress
	isBusy         bool      // `check` has seen a move, and not yet its end
	failedMoves    int       // the accepted requests that have ended without the group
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
		a.failingSince, a.acceptedAt, a.interval = now, time.Time{}, minAttachInterval
	}
	hadGivenUp := a.givesUp()
	hasEnded := a.isBusy && status == exitDetached && !a.requestedAt.IsZero()
	if hasEnded {
		a.failedMoves++
	}
	if hasEnded || now.Sub(a.requestedAt) >= a.timeout {
		a.requestedAt = time.Time{}
	}
	if isConclusive {
		a.isAttached, a.isBusy = false, status == script.ExitInProgress
	}
	if a.isBusy {
		a.attachErr = nil // The provider has refused the request because it was not ready for it.
	}
	a.isOverdue = a.isOverdue || (!a.isAttached && now.Sub(cmp.Or(a.acceptedAt, a.failingSince)) >= a.timeout)
	if a.givesUp() && !hadGivenUp {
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
		a.failedAttempts, a.acceptedAt = 0, cmp.Or(a.acceptedAt, now)
	}
}

// givesUp reports whether any other node should take the group. An outage of the provider's API must not move a group that clients can
// still reach.
func (a *attachment) givesUp() bool {
	return a.isOverdue || (a.failedAttempts+a.failedMoves >= attachAttempts && !a.isAttached)
}

// pause returns the time until the next check.
func (a *attachment) pause() time.Duration {
	if !a.isOverdue && (a.isBusy || !a.requestedAt.IsZero()) {
		a.interval = min(a.interval, maxMovingInterval)
	}
	return a.interval
}

// report returns what is wrong, or the zero value.
func (a *attachment) report() (failure health.AttachFailure) {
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
	case a.failedMoves > 0:
		failure.Why = "the provider has accepted a move, but has not carried it out"
	case a.isAttached:
		return health.AttachFailure{}
	default:
		failure.Why, failure.IsMoving = movingText, true
	}
	return failure
}

const movingText = "the move is in progress"
