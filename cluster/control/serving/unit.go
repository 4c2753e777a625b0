package serving

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// unitJob is something that systemd is asked to do with a unit.
type unitJob uint8

const (
	noJob unitJob = iota
	reserveUnit
	startUnit
	stopUnit
	freeUnit
)

// A unit that does not run here is reserved again from time to time. That shows whether it is still installed.
const (
	reserveInterval = 10 * time.Second
	unitRetry       = 2 * time.Second // after a job has failed
)

// unitInput is what the next job of a unit depends on.
type unitInput struct {
	now uptime.Instant
	// group is nil if the specification does not name the unit. isFinal is set if that is not merely because the log has yet to be
	// replayed.
	group   *state.Group
	isFinal bool
	// shouldRun is set while the node serves the group and is not handing it over. mayStart is set if it also has all addresses,
	// and a lease that is being renewed.
	shouldRun, mayStart bool
	// hasFailed is set if the unit has failed, and vipd may start it again.
	hasFailed bool
	// isUrgent is set if the group's clients are without service already, and are waiting for the unit to stop.
	isUrgent bool
	permit   *lease.UnitPermit // nil if the unit has none
}

// unit is a pure state machine for a unit that a group has as its service. It runs one job at a time.
//
//	unknown ──reserve──> stopped ──start──> started ──stop──> unknown
//	   │                    └──free──> gone
//	   └──reserve──> running without a permit, which start adopts and stop ends
type unit struct {
	group     string // the last one that had the unit
	job       unitJob
	isKnown   bool // Reserve has succeeded since the last stop
	isRunning bool
	isStarted bool           // by this process; it may have failed since
	problem   string         // why Reserve has failed
	idleUntil uptime.Instant // when the unit is reserved again, or a job that has failed is repeated

	restartAt    uptime.Instant // 0 unless the unit has failed
	restartDelay time.Duration
}

// next returns the job that is due, and when it has to be asked again if there is none.
func (u *unit) next(in unitInput) (job unitJob, at uptime.Instant) {
	if u.job != noJob {
		return noJob, uptime.Never
	}
	u.scheduleRestart(in)
	isAlive := u.isRunning || in.permit != nil
	wasKilled := in.permit != nil && in.permit.HasExpired
	switch {
	case wasKilled, isAlive && !in.shouldRun, u.restartAt != 0 && !in.now.Before(u.restartAt):
		return stopUnit, 0
	case u.isStarted && u.restartAt != 0:
		return noJob, u.restartAt
	case u.isStarted, in.group == nil && !in.isFinal:
		return noJob, uptime.Never
	case u.isKnown && in.shouldRun && in.mayStart:
		return startUnit, 0
	case u.isKnown && in.shouldRun:
		return noJob, in.now.Add(minRetryInterval)
	case in.now.Before(u.idleUntil) && (in.group != nil || !u.isKnown):
		return noJob, u.idleUntil
	case in.group == nil:
		return freeUnit, 0
	}
	return reserveUnit, 0
}

// scheduleRestart lets a failed unit try again after a backoff. Normally the group has left by then.
func (u *unit) scheduleRestart(in unitInput) {
	switch {
	case !in.hasFailed || !u.isStarted:
		u.restartAt = 0
	case u.restartAt == 0:
		u.restartDelay = min(max(2*u.restartDelay, minBackoff), maxPrepareBackoff)
		u.restartAt = in.now.Add(u.restartDelay)
	}
	if !in.shouldRun {
		u.restartDelay = 0
	}
}

// unitResult is the outcome of a job.
type unitResult struct {
	isRunning bool // after reserveUnit and startUnit
	err       error
}

// finish records the end of the current job.
func (u *unit) finish(result unitResult, now uptime.Instant) {
	u.idleUntil = now
	switch u.job {
	case reserveUnit:
		u.isKnown, u.isRunning, u.problem = result.err == nil, result.isRunning, ""
		u.idleUntil = now.Add(reserveInterval)
		if result.err != nil {
			u.problem = result.err.Error()
		}
	case startUnit:
		u.isRunning, u.isStarted = u.isRunning || result.isRunning, result.isRunning
	default:
		u.isKnown, u.isRunning, u.isStarted, u.restartAt = false, false, false, 0
	}
	if result.err != nil {
		u.idleUntil = now.Add(unitRetry)
	}
	u.job = noJob
}

// handover returns what the unit's group is waiting for.
func (u *unit) handover(in unitInput) Handover {
	switch {
	case u.job == stopUnit && (in.shouldRun || in.permit != nil):
		return Stopping
	case !in.shouldRun || u.isStarted || u.problem != "":
		return NoHandover
	case !u.isKnown || u.isRunning:
		return Checking
	}
	return Starting
}

// needsNewPermit reports whether the addresses of a running unit's group have changed.
func (in unitInput) needsNewPermit() bool {
	isSame := func(a state.Address, ip netip.Addr) bool { return a.Prefix.Addr() == ip }
	return in.permit != nil && in.mayStart && !slices.EqualFunc(in.group.Addresses, in.permit.Addresses, isSame)
}
