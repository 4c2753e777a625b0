package serving

import (
	"time"

	"vipd/cluster/core/state"
)

// The only sure test of a standby's service is to give it the group, and clients pay for one that fails. So a standby also runs the
// service checks against its loopback address. A service need not listen there, so a failure counts only if the same checks have
// just passed there, or pass on the holder's loopback address.

// loopbackTest is what those runs have shown for one group. It is a pure state machine.
type loopbackTest struct {
	checks []state.Check // as they are run here
	nextAt time.Time

	// trust is for how long a run that has passed shows that the service listens on loopback.
	trust time.Duration

	runs         int
	failures     int // runs that have failed since the service last counted as working
	why          string
	passedAt     time.Time // when the service last counted as working
	passingSince time.Time // zero while the runs fail

	// holderCredit is above zero while the checks pass on the holder's loopback address. Each run that fails there uses one up.
	holderCredit int
	isBlind      bool // the service has worked with the address while the runs failed
}

// firstRuns is 2, because the holder may not know the checks yet during the first.
const firstRuns = 2

// failed records a run that has failed.
func (t *loopbackTest) failed(why string) {
	t.runs++
	t.failures++
	t.why, t.passingSince = why, time.Time{}
}

// ranOnHolder records a run on the loopback address of a holder whose service counts as working. It may just have broken, which
// the holder reports only after fall runs.
func (t *loopbackTest) ranOnHolder(passes bool, fall int) {
	if t.holderCredit--; passes {
		t.holderCredit = fall + 1
	}
}

// passed records a run that has passed, and reports whether that completes a repair. After a real failure that takes settle, so that
// a holder that was repaired at the same time has reported it by then.
func (t *loopbackTest) passed(now time.Time, fall int, settle time.Duration) (isRepaired bool) {
	t.runs++
	t.isBlind = false
	if t.passingSince.IsZero() {
		t.passingSince = now
	}
	isRepaired = t.failures >= fall && now.Sub(t.passingSince) > settle
	if t.failures < fall || isRepaired {
		t.failures, t.passedAt = 0, now
	}
	return isRepaired
}

// isPending reports whether it is too early to say anything.
func (t *loopbackTest) isPending() bool { return t.passedAt.IsZero() && t.runs < firstRuns }

// isBroken reports whether the service on this host would fail.
func (t *loopbackTest) isBroken(now time.Time) bool {
	return t.hasJustBroken(now) || (t.failures > 0 && !t.isBlind && t.holderCredit > 0)
}

// hasJustWorked reports whether the last test passed, and so recently that a failure now would make hasJustBroken true.
func (t *loopbackTest) hasJustWorked(now time.Time) bool {
	return t.failures == 0 && now.Sub(t.passedAt) < t.trust
}

// hasJustBroken reports whether a service that was seen to work here has stopped working.
func (t *loopbackTest) hasJustBroken(now time.Time) bool {
	return t.failures > 0 && now.Sub(t.passedAt) < t.trust
}
